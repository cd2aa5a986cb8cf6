package metadata

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"slices"
)

// SCRAM sends a user's salt to anyone who asks. So whatever depends on password and salt alone lets its readers test guesses offline: a
// digest of the secret, the hash of an image with that digest, and the hash of the entry with the secret and of all later entries.
//
// From RandomDigestsVersion on, digests are independent of secrets, and each entry with secrets has a nonce that no client sees.
// DigestsReplaced converts the users of an earlier version. Nodes then show the log before it without digests and hashes.

// RandomDigestsVersion is the first metadata.version in which no digest or hash helps to guess a password.
const RandomDigestsVersion int32 = 4

// DigestKind is how the digest of a credential was made.
type DigestKind string

// The kinds of digests.
const (
	DigestDerived  DigestKind = ""         // from the secret; it exposes the password to guessing
	DigestReplaced DigestKind = "replaced" // by DigestsReplaced; the password was exposed until then
	DigestRandom   DigestKind = "random"
)

// DigestsReplaced replaces all derived digests, and sets Cluster.HiddenBefore to its own offset.
type DigestsReplaced struct {
	// Nonce makes the hashes of this and all later entries unpredictable. It is omitted when the event is only displayed.
	Nonce []byte `json:"secrets,omitempty"`
}

func (*DigestsReplaced) Type() string { return "DigestsReplaced" }
func (*DigestsReplaced) Version() int { return 1 }
func (*DigestsReplaced) Key() string  { return keyCluster }
func (*DigestsReplaced) since() int32 { return RandomDigestsVersion }

func (e *DigestsReplaced) appendFields(w *jsonWriter) {
	if len(e.Nonce) > 0 {
		w.bytes("secrets", e.Nonce)
	}
}

func (e *DigestsReplaced) apply(b *Batch) error {
	old := b.next.cluster
	if old.HiddenBefore != 0 {
		return errors.New("the digests were replaced before")
	}
	c := *old
	c.HiddenBefore = b.offset
	c.hash = c.entity().hash()
	b.exchange(old.hash, c.hash)
	b.next.cluster, b.cluster = &c, true
	for _, u := range slices.Collect(walk(b.users.commit())) {
		credentials := slices.Clone(u.Credentials)
		for i := range credentials {
			// Readers of the log have no secrets and must get the same digest. It only has to differ from the user's other one, and from
			// the random ones that follow.
			if c := &credentials[i]; c.DigestKind == DigestDerived {
				sum := sha256.Sum256([]byte(c.Mechanism))
				c.Digest, c.DigestKind = sum[:], DigestReplaced
			}
		}
		b.setUser(&User{Name: u.Name, Credentials: credentials, Secrets: u.Secrets})
	}
	return nil
}

// Has reports whether the user still has a credential of an earlier image, even if its digest was replaced since.
func (u *User) Has(earlier Credential) bool {
	for i, c := range u.Credentials {
		if c.Mechanism != earlier.Mechanism {
			continue
		}
		if c.DigestKind == DigestReplaced && earlier.DigestKind == DigestDerived && i < len(u.Secrets) {
			return bytes.Equal(u.Secrets[i].Digest(), earlier.Digest)
		}
		return bytes.Equal(c.Digest, earlier.Digest)
	}
	return false
}

// harmless returns credentials with a hash of the salt in place of each digest that is not random. That still changes with the password.
func harmless(credentials []Credential, secrets []CredentialSecret) []Credential {
	shown := slices.Clone(credentials)
	for i := range min(len(shown), len(secrets)) {
		if c := &shown[i]; c.DigestKind != DigestRandom {
			sum := sha256.Sum256(secrets[i].Salt)
			c.Digest, c.DigestKind = sum[:], DigestDerived
		}
	}
	return shown
}

// RedactOldEvent is RedactEvent for an entry before Cluster.HiddenBefore: it also replaces the digests.
func RedactOldEvent(b []byte) []byte {
	shown := RedactEvent(b)
	if len(shown) == len(b) {
		return shown
	}
	ev, _ := DecodeEvent(b)
	u, ok := ev.(*UserChanged)
	if !ok {
		return nil // no image has such an entry, and nothing in it is known to be harmless
	}
	for i, c := range harmless(u.Credentials, u.Secrets) {
		shown = bytes.ReplaceAll(shown, base64.StdEncoding.AppendEncode(nil, u.Credentials[i].Digest), base64.StdEncoding.AppendEncode(nil, c.Digest))
	}
	return shown
}

// WithoutDigests returns an image before Cluster.HiddenBefore as it results from RedactOldEvent, and so with another hash.
func (im *Image) WithoutDigests() *Image {
	b := NewBatch(im)
	for u := range im.Users() {
		b.setUser(&User{Name: u.Name, Credentials: harmless(u.Credentials, u.Secrets)})
	}
	next, _ := b.Done()
	return next
}
