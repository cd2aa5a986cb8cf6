package authn

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// watched is an authenticator whose provider is under the control of a test in virtual time.
type watched struct {
	*Authenticator
	t *testing.T

	mu       sync.Mutex // guards the rest
	answer   published
	down     bool
	requests int
	log      strings.Builder
}

// watch starts an authenticator. Without keys, the provider is down.
func watch(t *testing.T, address string, keys ...*provider) *watched {
	w := &watched{t: t, Authenticator: New(metadata.Empty, &Tokens{KeysURL: address, Issuer: "https://id", Audiences: []string{"kafka"},
		UserClaim: "sub", Refresh: time.Hour, Backoff: 100 * time.Millisecond, MaxBackoff: 10 * time.Second})}
	w.tokens.read = func(context.Context) (published, error) {
		w.mu.Lock()
		answer, down := w.answer, w.down
		w.requests++
		w.mu.Unlock()
		time.Sleep(50 * time.Millisecond)
		if down {
			return published{}, errors.New("maintenance")
		}
		return answer, nil
	}
	w.publish(0, keys...)
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { w.WatchKeys(ctx, slog.New(slog.NewTextHandler(w, nil))) })
	t.Cleanup(func() { cancel(); running.Wait() })
	return w
}

func (w *watched) Write(b []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.log.Write(b)
}

func (w *watched) seen() (requests int, log string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.requests, w.log.String()
}

func (w *watched) publish(maxAge time.Duration, keys ...*provider) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.answer, w.down = published{maxAge: maxAge}, len(keys) == 0
	for _, p := range keys {
		parsed, err := parseKeys(p.keys)
		if err != nil {
			w.t.Fatal(err)
		}
		w.answer.keys = append(w.answer.keys, parsed...)
	}
}

// logIn logs in with a token of p, and expects an outcome within a time.
func (w *watched) logIn(what string, p *provider, want error, within time.Duration) *Login {
	w.t.Helper()
	began := time.Now()
	l, err := step(w.t, w.Authenticator, "n,,\x01auth=Bearer "+p.token(nil)+"\x01\x01")
	if !errors.Is(err, want) || time.Since(began) > within {
		w.t.Fatalf("%s: %v after %v, expected %v within %v", what, err, time.Since(began), want, within)
	}
	return l
}

const oneAttempt = keysEvery + time.Second

func TestWithdrawnKey(t *testing.T) {
	for _, tt := range []struct{ maxAge, due time.Duration }{{0, time.Hour}, {time.Minute, time.Minute}, {time.Second, keysEvery}, {48 * time.Hour, time.Hour}} {
		synctest.Test(t, func(t *testing.T) {
			old, kept := newProvider(t), newProvider(t)
			w := watch(t, "https://id/keys", old, kept)
			time.Sleep(time.Second)
			w.publish(tt.maxAge, old, kept)
			time.Sleep(time.Hour)
			ends, stays := w.logIn("old key", old, nil, 0), w.logIn("other key", kept, nil, 0)
			if w.KeyWithdrawn() {
				t.Error("reading the same keys again has withdrawn one")
			}
			w.publish(tt.maxAge, kept)
			time.Sleep(tt.due - 2*time.Second)
			if !ends.Valid(nil) {
				t.Errorf("%+v: the keys were read too early", tt)
			}
			time.Sleep(3 * time.Second)
			if !w.KeyWithdrawn() || w.KeyWithdrawn() || ends.Valid(nil) || !stays.Valid(nil) {
				t.Errorf("%+v: valid with the withdrawn key: %t, with the other: %t", tt, ends.Valid(nil), stays.Valid(nil))
			}
			w.logIn("withdrawn key", old, ErrToken, oneAttempt)
		})
	}
}

// A valid token is never refused, whatever the provider does.
func TestProviderDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first, second := newProvider(t), newProvider(t)
		w := watch(t, "https://id/keys")
		time.Sleep(5 * time.Minute)
		if n, log := w.seen(); n < 30 || n > 40 || strings.Count(log, "cannot read") != 5 {
			t.Errorf("%d attempts in five minutes; the log:\n%s", n, log)
		}
		w.logIn("never any keys", first, ErrNoKeys, oneAttempt)
		w.publish(0, first)
		l := w.logIn("just back", first, nil, oneAttempt)

		w.publish(0)
		time.Sleep(3 * time.Hour)
		w.logIn("known key", first, nil, 0)
		w.logIn("unknown key", second, ErrNoKeys, oneAttempt)
		if !l.Valid(nil) {
			t.Error("the failure has ended a session")
		}
	})
}

func TestNewKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first, second, third := newProvider(t), newProvider(t), newProvider(t)
		w := watch(t, "https://id/keys", first)
		synctest.Wait() // the first request is in flight, and its answer lacks the second key
		w.publish(0, first, second)
		w.logIn("during the first request", first, nil, time.Second)
		w.logIn("just after a request", second, nil, oneAttempt)
		time.Sleep(time.Hour + 10*time.Millisecond) // the same for a refresh
		w.publish(0, first, second, third)
		w.logIn("during a refresh", third, nil, oneAttempt)
	})
}

// Tokens of unknown keys do not make the node request the provider's keys all the time, and do not delay others.
func TestKeysAreSeldomRequested(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, stranger := newProvider(t), newProvider(t)
		w := watch(t, "https://id/keys", p)
		time.Sleep(time.Minute)
		message := "n,,\x01auth=Bearer " + stranger.token(nil) + "\x01\x01"
		var logins sync.WaitGroup
		for range 100 {
			logins.Go(func() {
				if _, err := step(t, w.Authenticator, message); !errors.Is(err, ErrToken) {
					t.Error(err)
				}
			})
			time.Sleep(90 * time.Millisecond)
		}
		w.logIn("a good token among bad ones", p, nil, 0)
		logins.Wait()
		time.Sleep(time.Minute)
		if n, _ := w.seen(); n != 4 { // at the start, and after 0, 5 and 10 s
			t.Errorf("the keys were requested %d times", n)
		}
	})
}

func TestWarningWithoutTLS(t *testing.T) {
	for address, warns := range map[string]bool{"http://anna:secret@id/keys": true, "http://10.0.0.1/keys": true, "http://127.0.0.1.example/keys": true,
		"https://id/keys": false, "http://localhost:8080/keys": false, "http://[::1]/keys": false, "file:///keys": false} {
		synctest.Test(t, func(t *testing.T) {
			w := watch(t, address)
			time.Sleep(time.Second)
			if _, log := w.seen(); strings.Contains(log, "without TLS") != warns || strings.Contains(log, "secret") {
				t.Errorf("%s: %s", address, log)
			}
		})
	}
}
