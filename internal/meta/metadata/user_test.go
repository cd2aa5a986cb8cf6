package metadata

import (
	"bytes"
	"errors"
	"strings"
	"testing"
)

// anna returns an event that gives the user anna a credential, which depends on the password.
func anna(password string) *UserChanged {
	s := CredentialSecret{Salt: []byte("salt"), StoredKey: bytes.Repeat([]byte(password), 32), ServerKey: make([]byte, 32)}
	return &UserChanged{Name: "anna", Credentials: []Credential{{ScramSHA256, 4096, s.Digest(), DigestDerived}}, Secrets: []CredentialSecret{s}}
}

func TestUserChanges(t *testing.T) {
	im := mustApply(t, Empty(), &ClusterFounded{ClusterID: "c", MetadataVersion: usersVersion, Founders: []Voter{{1, idA}}})
	founded := im.Hash()
	im = mustApply(t, im, anna("1"))
	first := im.Hash()
	im = mustApply(t, im, anna("2"))
	c, s, ok := im.User("anna").Credential(ScramSHA256)
	if !ok || c.Iterations != 4096 || string(s.StoredKey[:1]) != "2" || im.Hash() == first {
		t.Errorf("after a change of the password: %+v %+v %t", c, s, ok)
	}
	if _, _, ok := im.User("anna").Credential(ScramSHA512); ok {
		t.Error("the user has a credential that it was not given")
	}
	im = mustApply(t, im, &UserChanged{Name: "anna"})
	if im.User("anna") != nil || im.Hash() != founded {
		t.Errorf("the deleted user remains: %+v", im.User("anna"))
	}
	other := anna("2")
	other.Secrets = anna("1").Secrets
	weak := anna("1")
	weak.Credentials[0].Iterations = 1
	anonymous := anna("1")
	anonymous.Name = "ANONYMOUS"
	for name, ev := range map[string]Event{"no such user": &UserChanged{Name: "ben"}, "does not match the secret": other, "1 iterations": weak, "reserved": anonymous} {
		if _, _, err := Apply(im, Entry{im.Offset() + 1, ev}); !errors.Is(err, ErrInvalid) || !strings.Contains(err.Error(), name) {
			t.Errorf("%s: %v", name, err)
		}
	}
	early := mustApply(t, Empty(), &ClusterFounded{ClusterID: "c", MetadataVersion: usersVersion - 1, Founders: []Voter{{1, idA}}})
	if _, _, err := Apply(early, Entry{early.Offset() + 1, anna("1")}); !errors.Is(err, ErrVersion) {
		t.Errorf("in an earlier version: %v", err)
	}
}

// What leaves a node contains no secrets of users, and results in the same hash.
func TestUsersAreRedacted(t *testing.T) {
	im := mustApply(t, Empty(), &ClusterFounded{ClusterID: "c", MetadataVersion: usersVersion, Founders: []Voter{{1, idA}}})
	ev := anna("1")
	shown := RedactEvent(AppendEventAt(nil, ev, 7, &Author{Principal: "User:a", Reason: secretsField}))
	if bytes.Contains(shown, []byte("storedKey")) || EventAuthor(shown).Reason != secretsField {
		t.Errorf("shown as %s", shown)
	}
	back, err := DecodeEvent(shown)
	if err != nil {
		t.Fatal(err)
	}
	full, redacted := mustApply(t, im, ev), mustApply(t, im, back)
	if full.Hash() != redacted.Hash() || len(redacted.User("anna").Secrets) != 0 {
		t.Errorf("the redacted event results in %s, not %s", redacted.Hash(), full.Hash())
	}
	safe, n := full.Redacted()
	var b bytes.Buffer
	if err := safe.Encode(&b); err != nil {
		t.Fatal(err)
	}
	if n != 0 || safe.Hash() != full.Hash() || bytes.Contains(b.Bytes(), []byte("storedKey")) || !bytes.Contains(b.Bytes(), []byte("user/anna")) {
		t.Errorf("%d secrets, hash %s instead of %s, encoded as %q", n, safe.Hash(), full.Hash(), b.Bytes())
	}
	if _, err := Decode(&b); err != nil {
		t.Error(err)
	}
	for _, c := range Diff(im, full) {
		if bytes.Contains(c.After, []byte("storedKey")) {
			t.Errorf("a comparison shows %s", c.After)
		}
	}
	if len(full.User("anna").Secrets) != 1 {
		t.Error("the image itself was changed")
	}
}
