package metadata

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"iter"
	"slices"
	"unicode/utf8"
)

// usersVersion is the first metadata.version with users.
const usersVersion int32 = 3

// The mechanisms of SCRAM.
const (
	ScramSHA256 = "SCRAM-SHA-256"
	ScramSHA512 = "SCRAM-SHA-512"
)

// The bounds for iterations of SCRAM are those of Kafka.
const (
	MinScramIterations = 4096
	MaxScramIterations = 16384
)

// MaxUserName is the longest name of a user in bytes.
const MaxUserName = 255

// User is a principal that authenticates with a password. The password itself is not stored.
type User struct {
	Name string `json:"name"`
	// Credentials has one element for each mechanism, sorted by mechanism.
	Credentials []Credential `json:"credentials"`
	// Secrets is parallel to Credentials. It is omitted when the user is only displayed.
	Secrets []CredentialSecret `json:"secrets,omitempty"`

	hash Hash // does not cover Secrets, so images with and without them have equal hashes
}

// Credential describes how a user authenticates with one mechanism.
type Credential struct {
	Mechanism  string `json:"mechanism"`
	Iterations int32  `json:"iterations"`
	// Digest identifies the secret. See user_digest.go for what it reveals.
	Digest     []byte     `json:"digest"`
	DigestKind DigestKind `json:"digestKind,omitempty"`
}

// CredentialSecret is what a server needs to authenticate a user with SCRAM (RFC 5802).
type CredentialSecret struct {
	Salt      []byte `json:"salt"`
	StoredKey []byte `json:"storedKey"`
	ServerKey []byte `json:"serverKey"`
}

// Digest returns the digest of the kind DigestDerived.
func (s *CredentialSecret) Digest() []byte {
	h := sha256.New()
	for _, b := range [...][]byte{s.StoredKey, s.ServerKey, s.Salt} { // only the last one has a variable length
		h.Write(b)
	}
	return h.Sum(nil)
}

// Credential returns the user's credential for a mechanism with its secret. It returns false if there is none, or if the secret was omitted.
func (u *User) Credential(mechanism string) (Credential, CredentialSecret, bool) {
	i := slices.IndexFunc(u.Credentials, func(c Credential) bool { return c.Mechanism == mechanism })
	if i < 0 || i >= len(u.Secrets) {
		return Credential{}, CredentialSecret{}, false
	}
	return u.Credentials[i], u.Secrets[i], true
}

// UserChanged creates a user, replaces all of its credentials, or removes it if it has no credentials left.
type UserChanged struct {
	Name        string             `json:"name"`
	Credentials []Credential       `json:"credentials"`
	Secrets     []CredentialSecret `json:"secrets,omitempty"`
	// Nonce keeps the entry's hash from depending on the secrets alone. It is omitted with them.
	Nonce []byte `json:"nonce,omitempty"`
}

func (*UserChanged) Type() string  { return "UserChanged" }
func (*UserChanged) Version() int  { return 1 }
func (e *UserChanged) Key() string { return userKey(e.Name) }

func (e *UserChanged) since() int32 {
	if len(e.Nonce) > 0 || slices.ContainsFunc(e.Credentials, func(c Credential) bool { return c.DigestKind != DigestDerived }) {
		return RandomDigestsVersion
	}
	return usersVersion
}

const userPrefix = "user/"

func userKey(name string) string { return userPrefix + name }

func (e *UserChanged) appendFields(w *jsonWriter) {
	appendUser(w, e.Name, e.Credentials, e.Secrets)
	if len(e.Secrets) > 0 && len(e.Nonce) > 0 {
		w.bytes("nonce", e.Nonce)
	}
}

func (u *User) entity() record {
	return newRecord(userKey(u.Name), func(w *jsonWriter) { appendUser(w, u.Name, u.Credentials, u.Secrets) })
}

// secretsField precedes the secrets in the JSON of a user and of events. No public field follows them. A string cannot contain this text,
// because its quotes are escaped.
const secretsField = `,"secrets":`

func appendUser(w *jsonWriter, name string, credentials []Credential, secrets []CredentialSecret) {
	w.str("name", name)
	objects(w, "credentials", credentials, func(w *jsonWriter, c *Credential) {
		w.str("mechanism", c.Mechanism)
		w.int("iterations", int64(c.Iterations))
		w.bytes("digest", c.Digest)
		if c.DigestKind != DigestDerived {
			w.str("digestKind", string(c.DigestKind))
		}
	})
	if len(secrets) > 0 {
		objects(w, "secrets", secrets, func(w *jsonWriter, s *CredentialSecret) {
			w.bytes("salt", s.Salt)
			w.bytes("storedKey", s.StoredKey)
			w.bytes("serverKey", s.ServerKey)
		})
	}
}

// withoutSecrets returns the JSON of a user or of an event without the secrets. It does not modify b.
func withoutSecrets(b []byte) []byte {
	public, _, found := bytes.Cut(b, []byte(secretsField))
	if !found {
		return b
	}
	return append(slices.Clip(public), '}')
}

// RedactEvent returns the JSON of an event without secrets of users. It does not modify b.
func RedactEvent(b []byte) []byte {
	if !bytes.HasPrefix(b, []byte(`{"type":"UserChanged"`)) && !bytes.HasPrefix(b, []byte(`{"type":"DigestsReplaced"`)) {
		return b
	}
	return withoutSecrets(b)
}

// CheckUserName returns an error unless a user can have the name.
func CheckUserName(name string) error {
	switch {
	case name == "":
		return errors.New("the name is empty")
	case len(name) > MaxUserName:
		return fmt.Errorf("the name is longer than %d bytes", MaxUserName)
	case !utf8.ValidString(name):
		return errors.New("the name is not UTF-8")
	case "User:"+name == Anonymous:
		return errors.New("the name is reserved for clients that have not authenticated")
	}
	return nil
}

func (e *UserChanged) apply(b *Batch) error {
	if err := CheckUserName(e.Name); err != nil {
		return err
	}
	if len(e.Secrets) > 0 && len(e.Secrets) != len(e.Credentials) {
		return fmt.Errorf("%d secrets for %d credentials", len(e.Secrets), len(e.Credentials))
	}
	for i, c := range e.Credentials {
		switch {
		case c.Mechanism != ScramSHA256 && c.Mechanism != ScramSHA512:
			return fmt.Errorf("%w: mechanism %q", ErrUnknownEvent, c.Mechanism)
		case i > 0 && cmp.Compare(e.Credentials[i-1].Mechanism, c.Mechanism) >= 0:
			return errors.New("the credentials are not sorted by mechanism")
		case c.Iterations < MinScramIterations || c.Iterations > MaxScramIterations:
			return fmt.Errorf("%d iterations", c.Iterations)
		case c.DigestKind != DigestDerived && c.DigestKind != DigestReplaced && c.DigestKind != DigestRandom:
			return fmt.Errorf("%w: digest of the kind %q", ErrUnknownEvent, c.DigestKind)
		case c.DigestKind == DigestDerived && len(e.Secrets) > 0 && !bytes.Equal(e.Secrets[i].Digest(), c.Digest):
			return errors.New("the digest does not match the secret")
		}
	}
	if _, ok := b.users.get([]byte(e.Name)); !ok && len(e.Credentials) == 0 {
		return errors.New("no such user")
	}
	b.setUser(&User{Name: e.Name, Credentials: e.Credentials, Secrets: e.Secrets})
	return nil
}

// setUser adds or replaces a user, or removes it if it has no credentials.
func (b *Batch) setUser(u *User) {
	key := []byte(u.Name)
	if old, had := b.users.get(key); had {
		b.exchange(old.hash, Hash{})
		b.tally.bytes.Access -= old.Bytes()
	}
	b.tally.bytes.Access += u.Bytes()
	if len(u.Credentials) == 0 {
		b.users.remove(key)
	} else {
		u.hash = u.entity().hash()
		b.exchange(Hash{}, u.hash)
		b.users.put(key, u)
	}
	if b.userNames == nil {
		b.userNames = map[string]bool{}
	}
	b.userNames[u.Name] = true
}

// User returns the user with the given name, or nil.
func (im *Image) User(name string) *User {
	u, _ := im.users.Get([]byte(name))
	return u
}

// SameUsers reports whether no user has changed between the images. False negatives are possible.
func (im *Image) SameUsers(o *Image) bool { return im.users == o.users }

// Users returns all users sorted by name.
func (im *Image) Users() iter.Seq[*User] { return walk(im.users) }

// shown returns the user's record without secrets, or nil if there is no user.
func (u *User) shown() *record {
	if u == nil {
		return nil
	}
	r := u.entity()
	r.value = withoutSecrets(r.value)
	return &r
}
