package authn

import (
	"context"
	"crypto/pbkdf2"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// apply returns the image after an event.
func apply(t testing.TB, im *metadata.Image, ev metadata.Event) *metadata.Image {
	t.Helper()
	next, _, err := metadata.Apply(im, metadata.Entry{Offset: im.Offset() + 1, Event: ev})
	if err != nil {
		t.Fatal(err)
	}
	return next
}

// withPassword returns the event that gives a user a password for a mechanism.
func withPassword(t testing.TB, user, mechanism, password string) metadata.Event {
	t.Helper()
	salt := []byte("salt of " + user)
	salted, err := pbkdf2.Key(hashOf(mechanism), password, salt, metadata.MinScramIterations, hashOf(mechanism)().Size())
	if err != nil {
		t.Fatal(err)
	}
	s := NewSecret(mechanism, salt, salted)
	return &metadata.UserChanged{Name: user, Secrets: []metadata.CredentialSecret{*s},
		Credentials: []metadata.Credential{{Mechanism: mechanism, Iterations: metadata.MinScramIterations, Digest: s.Digest()}}}
}

// newAuthenticator returns an authenticator that knows anna, and sets the image that it uses.
func newAuthenticator(t testing.TB, mechanism string) (*Authenticator, **metadata.Image) {
	t.Helper()
	im := apply(t, metadata.Empty(), &metadata.ClusterFounded{ClusterID: "c", MetadataVersion: metadata.LatestVersion, Founders: []metadata.Voter{{NodeID: 1, DiskID: uuid.UUID{1}}}})
	im = apply(t, im, withPassword(t, "anna", mechanism, "right"))
	return New(func() *metadata.Image { return im }, nil), &im
}

// login runs the client's side of an exchange. It returns the salt and the iterations that the server sent.
func login(t *testing.T, a *Authenticator, mechanism, user, password string) (*Login, string, error) {
	t.Helper()
	e := a.Begin(mechanism, "10.0.0.1")
	if mechanism == Plain {
		_, l, err := e.Step(t.Context(), []byte("\x00"+user+"\x00"+password))
		return l, "", err
	}
	auth := scram.Auth{User: user, Pass: password}
	client := auth.AsSha512Mechanism()
	if mechanism == metadata.ScramSHA256 {
		client = auth.AsSha256Mechanism()
	}
	session, message, err := client.Authenticate(t.Context(), "")
	if err != nil {
		t.Fatal(err)
	}
	factors := ""
	for {
		answer, l, err := e.Step(t.Context(), message)
		if err != nil {
			return nil, factors, err
		}
		if _, f, ok := strings.Cut(string(answer), ",s="); ok {
			factors = f
		}
		done, next, err := session.Challenge(answer) // checks the server's signature at the end
		if err != nil || done != (l != nil) {
			t.Fatalf("the client has authenticated: %t, the server says %+v; %v", done, l, err)
		}
		if message = next; done {
			return l, factors, nil
		}
	}
}

func TestLogin(t *testing.T) {
	for _, stored := range []string{metadata.ScramSHA256, metadata.ScramSHA512} {
		for _, mechanism := range []string{stored, Plain} {
			t.Run(stored+" "+mechanism, func(t *testing.T) {
				a, im := newAuthenticator(t, stored)
				for range 2 { // PLAIN remembers the first login
					l, _, err := login(t, a, mechanism, "anna", "right")
					if err != nil || l.User != "anna" || !l.Valid(*im) {
						t.Fatalf("right password: %+v, %v", l, err)
					}
				}
				_, known, wrong := login(t, a, mechanism, "anna", "wrong")
				_, first, unknown := login(t, a, mechanism, "ben", "right")
				if !errors.Is(wrong, ErrRefused) || !errors.Is(unknown, ErrRefused) {
					t.Errorf("wrong password: %v; unknown user: %v", wrong, unknown)
				}
				if _, second, _ := login(t, a, mechanism, "ben", "right"); first != second || len(first) != len(known) {
					t.Errorf("an unknown user can be recognized: it gets %s and %s, a known one %s", first, second, known)
				}
			})
		}
	}
}

// A new password and the deletion of the user end earlier logins. The old password is refused, also if it is remembered.
func TestChangedPassword(t *testing.T) {
	a, im := newAuthenticator(t, metadata.ScramSHA512)
	old, _, err := login(t, a, Plain, "anna", "right")
	if err != nil {
		t.Fatal(err)
	}
	*im = apply(t, *im, withPassword(t, "anna", metadata.ScramSHA512, "new"))
	if old.Valid(*im) {
		t.Error("the login is valid after a change of the password")
	}
	if _, _, err := login(t, a, Plain, "anna", "right"); !errors.Is(err, ErrRefused) {
		t.Errorf("old password: %v", err)
	}
	l, _, err := login(t, a, Plain, "anna", "new")
	if err != nil {
		t.Fatal(err)
	}
	*im = apply(t, *im, &metadata.UserChanged{Name: "anna"})
	if l.Valid(*im) {
		t.Error("the login is valid after the user was deleted")
	}
	if _, _, err := login(t, a, Plain, "anna", "new"); !errors.Is(err, ErrRefused) {
		t.Errorf("deleted user: %v", err)
	}
}

func TestMalformed(t *testing.T) {
	a, _ := newAuthenticator(t, metadata.ScramSHA256)
	for _, mechanism := range []string{Plain, metadata.ScramSHA256} {
		for _, message := range []string{"", "x", "\x00\x00\x00\x00", "n,,n=,r=", ",,,"} {
			if _, l, err := a.Begin(mechanism, "h").Step(t.Context(), []byte(message)); err == nil || l != nil {
				t.Errorf("%s accepts %q", mechanism, message)
			}
		}
	}
	for _, e := range []struct{ mechanism, message string }{{Plain, "ben\x00anna\x00right"}, {metadata.ScramSHA256, "n,a=ben,n=anna,r=x"}} {
		if _, _, err := a.Begin(e.mechanism, "h").Step(t.Context(), []byte(e.message)); !errors.Is(err, ErrRefused) {
			t.Errorf("anna acts as ben with %s: %v", e.mechanism, err)
		}
	}
}

// librdkafka sends its own nonce twice. Nonces of other conversations are refused.
func TestNonces(t *testing.T) {
	a, _ := newAuthenticator(t, metadata.ScramSHA256)
	for _, prefix := range []string{"", "abc"} {
		for _, suffix := range []string{"", "x"} {
			e := a.Begin(metadata.ScramSHA256, "h")
			first, _, err := e.Step(t.Context(), []byte("n,,n=anna,r=abc"))
			if err != nil {
				t.Fatal(err)
			}
			nonce, _, _ := strings.Cut(string(first), ",")
			claim := "c=biws,r=" + prefix + strings.TrimPrefix(nonce, "r=") + suffix
			salted, err := pbkdf2.Key(sha256.New, "right", []byte("salt of anna"), metadata.MinScramIterations, sha256.Size)
			if err != nil {
				t.Fatal(err)
			}
			key := mac(sha256.New, salted, "Client Key")
			stored := sha256.Sum256(key)
			proof := make([]byte, len(key))
			subtle.XORBytes(proof, key, mac(sha256.New, stored[:], "n=anna,r=abc,"+string(first)+","+claim))
			_, l, err := e.Step(t.Context(), []byte(claim+",p="+base64.StdEncoding.EncodeToString(proof)))
			if (l != nil) != (suffix == "") {
				t.Errorf("nonce with %q before and %q after it: %+v, %v", prefix, suffix, l, err)
			}
		}
	}
}

func TestNames(t *testing.T) {
	for in, want := range map[string]string{"anna": "anna", "a=2Cb=3D=3D2C": "a,b==2C", "a=b": "", "=2c": "", "a=": ""} {
		if got, ok := decodeName(in); ok != (want != "") || ok && got != want {
			t.Errorf("%s: %q, %t", in, got, ok)
		}
	}
}

// One password after the other is checked for each address; others do not wait.
func TestTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := New(metadata.Empty, nil)
		done, err := a.turn(t.Context(), "1")
		if err != nil {
			t.Fatal(err)
		}
		second := make(chan error, 1)
		go func() {
			d, err := a.turn(t.Context(), "1")
			if err == nil {
				d()
			}
			second <- err
		}()
		synctest.Wait()
		other, err := a.turn(t.Context(), "2")
		if err != nil || len(second) > 0 {
			t.Fatalf("another address: %v; the second password from the same one was checked: %d", err, len(second))
		}
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if _, err := a.turn(ctx, "1"); !errors.Is(err, context.Canceled) {
			t.Errorf("a client that has gone: %v", err)
		}
		done()
		other()
		if err := <-second; err != nil || len(a.checks) > 0 {
			t.Errorf("second password: %v, %d addresses remain", err, len(a.checks))
		}
	})
}
