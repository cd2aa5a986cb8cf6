package metadata

import (
	"bytes"
	"errors"
	"testing"
)

// upgraded returns what clients see of a cluster that got a user before its upgrade: the entries, and the image after each.
func upgraded(t *testing.T, password string) (shown [][]byte, last *Image) {
	t.Helper()
	im := Empty()
	events := []Event{&ClusterFounded{ClusterID: "c", MetadataVersion: usersVersion, Founders: []Voter{{1, idA}}}, anna(password),
		&VersionFinalized{RandomDigestsVersion}, &DigestsReplaced{Nonce: []byte(password)}}
	folded := Empty()
	for i, ev := range events {
		im = mustApply(t, im, ev)
		entry, image := RedactOldEvent(AppendEventAt(nil, ev, 7, &Author{Principal: "User:a"})), im.WithoutDigests()
		if i == len(events)-1 {
			entry = RedactEvent(AppendEventAt(nil, ev, 7, nil))
			image, _ = im.Redacted()
		}
		back, err := DecodeEvent(entry)
		if err != nil {
			t.Fatal(err)
		}
		if folded = mustApply(t, folded, back); folded.Hash() != image.Hash() {
			t.Fatalf("%s results in another image than the one that clients get", entry)
		}
		var b bytes.Buffer
		if err := image.Encode(&b); err != nil {
			t.Fatal(err)
		}
		if decoded, err := Decode(bytes.NewReader(b.Bytes())); err != nil || decoded.Cluster().HiddenBefore != im.Cluster().HiddenBefore {
			t.Fatalf("after %s: %v", entry, err)
		}
		shown = append(shown, entry, b.Bytes(), []byte(userIn(im.User("anna")).text))
	}
	if folded.Hash() != im.Hash() {
		t.Error("readers of the log do not arrive at the node's hash")
	}
	return shown, im
}

func TestReplacedDigestsRevealNothing(t *testing.T) {
	one, im := upgraded(t, "1")
	other, _ := upgraded(t, "2")
	for i := range one {
		if !bytes.Equal(one[i], other[i]) {
			t.Errorf("depends on the password:\n%q\n%q", one[i], other[i])
		}
	}
	u := im.User("anna")
	if im.Cluster().HiddenBefore != im.Offset() || u.Credentials[0].DigestKind != DigestReplaced || len(u.Secrets) != 1 {
		t.Errorf("%+v, %+v", im.Cluster(), u)
	}
	if !u.Has(u.Credentials[0]) || !u.Has(anna("1").Credentials[0]) || u.Has(anna("2").Credentials[0]) {
		t.Error("logins must last as long as their password")
	}
	if _, _, err := Apply(im, Entry{im.Offset() + 1, &DigestsReplaced{}}); !errors.Is(err, ErrInvalid) {
		t.Errorf("a second replacement: %v", err)
	}
}

// Earlier builds refuse the fields of random digests.
func TestRandomDigestsNeedTheirVersion(t *testing.T) {
	im := mustApply(t, Empty(), &ClusterFounded{ClusterID: "c", MetadataVersion: usersVersion, Founders: []Voter{{1, idA}}})
	random, nonce := anna("1"), anna("1")
	random.Credentials[0].DigestKind, nonce.Nonce = DigestRandom, []byte{1}
	for _, ev := range []Event{random, nonce, &DigestsReplaced{}} {
		if _, _, err := Apply(im, Entry{im.Offset() + 1, ev}); !errors.Is(err, ErrVersion) {
			t.Errorf("%s: %v", AppendEvent(nil, ev), err)
		}
	}
	if b := RedactEvent(AppendEvent(nil, nonce)); bytes.Contains(b, []byte("nonce")) {
		t.Errorf("shown as %s", b)
	}
}
