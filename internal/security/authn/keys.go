package authn

import (
	"cmp"
	"context"
	"crypto"
	"errors"
	"log/slog"
	"net/url"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-jose/go-jose/v4"
)

// keysEvery is the shortest interval at which logins, or the provider's max-age, make the node read the keys. Without it, any client could
// trigger requests by sending tokens with unknown keys.
const keysEvery = 5 * time.Second

// ErrNoKeys is returned if a token can be neither accepted nor refused. The client must not get an answer, because clients take a refusal
// as final, and retry after a closed connection.
var ErrNoKeys = errors.New("cannot check the token: no known key has signed it, and the provider's keys could not be read")

// signingKey is a key of the provider.
type signingKey struct {
	public    crypto.PublicKey
	withdrawn atomic.Bool // the provider no longer publishes it
}

// namedKey is an entry of the JWK set. A key keeps its signingKey for as long as it is published under any id.
type namedKey struct {
	id string
	*signingKey
}

// attempt is one attempt to read the keys.
type attempt struct {
	done chan struct{} // closed at its end
	ok   bool          // set before
}

// keySet holds the provider's keys, which run keeps current.
type keySet struct {
	*Tokens
	read func(context.Context) (published, error)

	wanted     chan struct{} // bound 1: a login waits for next. Further logins need not say so
	withdrawal atomic.Bool   // see Authenticator.KeyWithdrawn

	mu      sync.Mutex // guards the rest
	keys    []namedKey // replaced, never changed
	current *attempt   // the last one that has begun; nil before the first
	next    *attempt
}

func newKeySet(t *Tokens) *keySet {
	return &keySet{Tokens: t, read: t.read, wanted: make(chan struct{}, 1), next: &attempt{done: make(chan struct{})}}
}

// signer returns the key that has signed a token. The token is refused only by keys that were requested after it arrived, since the
// provider may just have added one.
func (s *keySet) signer(ctx context.Context, token *jose.JSONWebSignature) (*signingKey, error) {
	s.mu.Lock()
	current, next := s.current, s.next
	s.mu.Unlock()
	if current != nil {
		select {
		case <-current.done:
			current = nil // it brings nothing new
		default:
		}
	}
	if k := s.find(token); k != nil {
		return k, nil
	}
	for _, a := range [...]*attempt{current, next} {
		if a == nil {
			continue
		}
		s.want(a)
		select {
		case <-a.done:
		case <-ctx.Done():
			return nil, ErrNoKeys
		}
		if k := s.find(token); k != nil {
			return k, nil
		}
	}
	if !next.ok {
		return nil, ErrNoKeys
	}
	return nil, refusal("none of the provider's keys has signed it")
}

// want makes an attempt begin soon, unless it has begun.
func (s *keySet) want(a *attempt) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if a == s.next && len(s.wanted) == 0 {
		s.wanted <- struct{}{}
	}
}

// find returns the known key that has signed a token, or nil.
func (s *keySet) find(token *jose.JSONWebSignature) *signingKey {
	s.mu.Lock()
	keys := s.keys
	s.mu.Unlock()
	id := token.Signatures[0].Header.KeyID // a compact token has exactly one
	for _, k := range keys {
		if id != "" && id != k.id {
			continue
		}
		if _, err := token.Verify(k.public); err == nil {
			return k.signingKey
		}
	}
	return nil
}

// run reads the keys now and whenever they are due, until ctx is done. After a failure, the last keys stay in use.
func (s *keySet) run(ctx context.Context, log *slog.Logger) {
	warn := sync.OnceFunc(func() {
		log.Warn("the provider's keys are read without TLS: whoever can change that traffic can log in as any user; use an address with https")
	})
	if u, err := url.Parse(s.KeysURL); err == nil {
		if log = log.With("url", u.Redacted()); exposed(u) {
			warn()
		}
	}
	var backoff time.Duration // 0 unless the last attempt has failed
	var logged time.Time      // when a failure was last logged
	for first := true; ctx.Err() == nil; first = false {
		a, began := s.begin(), time.Now()
		p, err := s.read(ctx)
		pause := s.Refresh
		if a.ok = err == nil; a.ok {
			if p.exposed {
				warn()
			}
			if added, withdrawn := s.replace(p.keys); first || backoff > 0 || added+withdrawn > 0 {
				log.Log(ctx, levelFor(len(p.keys)), "loaded the provider's keys for tokens", "usable", len(p.keys), "added", added, "withdrawn", withdrawn)
			}
			if backoff = 0; p.maxAge > 0 {
				pause = min(pause, max(p.maxAge, keysEvery))
			}
		} else {
			if ctx.Err() == nil && (backoff == 0 || time.Since(logged) >= time.Minute) {
				logged = time.Now()
				log.Warn("cannot read the provider's keys for tokens: retrying, and keeping those that are known", "error", err)
			}
			backoff = min(cmp.Or(2*backoff, s.Backoff), s.MaxBackoff)
			pause = backoff
		}
		close(a.done)
		s.sleep(ctx, time.Now().Add(pause), began.Add(keysEvery))
	}
}

// levelFor returns the level of the log line for a number of keys. Without any, all tokens are refused.
func levelFor(keys int) slog.Level {
	if keys == 0 {
		return slog.LevelWarn
	}
	return slog.LevelInfo
}

// begin begins the attempt that logins wait for.
func (s *keySet) begin() *attempt {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.current, s.next = s.next, &attempt{done: make(chan struct{})}
	select {
	case <-s.wanted:
	default:
	}
	return s.current
}

// sleep waits until due, or only until earliest if a login waits.
func (s *keySet) sleep(ctx context.Context, due, earliest time.Time) {
	t := time.NewTimer(time.Until(due))
	defer t.Stop()
	for {
		select {
		case <-s.wanted:
			t.Reset(min(time.Until(due), time.Until(earliest)))
		case <-t.C:
			return
		case <-ctx.Done():
			return
		}
	}
}

// replace replaces the keys, and marks those that are gone as withdrawn. Only run calls it.
func (s *keySet) replace(with []jose.JSONWebKey) (added, withdrawn int) {
	before, after := s.keys, make([]namedKey, 0, len(with))
	for _, jwk := range with {
		public, ok := jwk.Key.(interface{ Equal(crypto.PublicKey) bool })
		same := func(k namedKey) bool { return ok && public.Equal(k.public) }
		k := &signingKey{public: jwk.Key}
		if i := slices.IndexFunc(before, same); i >= 0 {
			k = before[i].signingKey
		} else if i := slices.IndexFunc(after, same); i >= 0 {
			k = after[i].signingKey
		} else {
			added++
		}
		after = append(after, namedKey{jwk.KeyID, k})
	}
	s.mu.Lock()
	s.keys = after
	s.mu.Unlock()
	for _, old := range before {
		kept := slices.ContainsFunc(after, func(k namedKey) bool { return k.signingKey == old.signingKey })
		if !kept && !old.withdrawn.Swap(true) {
			withdrawn++
		}
	}
	if withdrawn > 0 {
		s.withdrawal.Store(true)
	}
	return added, withdrawn
}
