package authn

import (
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/subtle"
	"encoding/base64"
	"fmt"
	"hash"
	"strings"

	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// hashOf returns the hash function of a mechanism of SCRAM.
func hashOf(mechanism string) func() hash.Hash {
	if mechanism == metadata.ScramSHA256 {
		return sha256.New
	}
	return sha512.New
}

// NewSecret returns what a server keeps for a user (RFC 5802, section 3). saltedPassword is the result of PBKDF2.
func NewSecret(mechanism string, salt, saltedPassword []byte) *metadata.CredentialSecret {
	h := hashOf(mechanism)
	sum := h()
	sum.Write(mac(h, saltedPassword, "Client Key"))
	return &metadata.CredentialSecret{Salt: salt, StoredKey: sum.Sum(nil), ServerKey: mac(h, saltedPassword, "Server Key")}
}

func mac(h func() hash.Hash, key []byte, text string) []byte {
	m := hmac.New(h, key)
	m.Write([]byte(text))
	return m.Sum(nil)
}

// matches reports whether a password belongs to a credential. It takes milliseconds.
func matches(c metadata.Credential, s *metadata.CredentialSecret, password string) bool {
	h := hashOf(c.Mechanism)
	salted, err := pbkdf2.Key(h, password, s.Salt, int(c.Iterations), h().Size())
	return err == nil && hmac.Equal(NewSecret(c.Mechanism, s.Salt, salted).StoredKey, s.StoredKey)
}

// conversation is the server's side of SCRAM (RFC 5802), without channel binding. Existing SCRAM libraries reject
// librdkafka's messages; see final.
type conversation struct {
	secret metadata.CredentialSecret
	header string // of the client's first message, in base64
	nonce  string // of both sides
	signed string // the messages so far that both sides sign; "" before the first one
}

// stepScram processes a message of the client.
func (e *Exchange) stepScram(message string) ([]byte, *Login, error) {
	if e.scram.signed == "" {
		answer, err := e.firstScram(message)
		return []byte(answer), nil, err
	}
	answer, ok := e.scram.final(hashOf(e.Mechanism), message)
	if !ok {
		return nil, nil, fmt.Errorf("%w: user %q with %s", ErrRefused, e.login.User, e.Mechanism)
	}
	return []byte(answer), &e.login, nil
}

// firstScram processes a message such as n,,n=anna,r=NONCE, and returns the salt and the iterations for the password.
func (e *Exchange) firstScram(message string) (string, error) {
	parts := strings.SplitN(message, ",", 3)
	if len(parts) < 3 || parts[0] != "n" && parts[0] != "y" {
		return "", fmt.Errorf("%w of %s", ErrMalformed, e.Mechanism)
	}
	fields := strings.Split(parts[2], ",")
	name, named := strings.CutPrefix(fields[0], "n=")
	user, valid := decodeName(name)
	if !named || !valid || user == "" || len(fields) < 2 || !strings.HasPrefix(fields[1], "r=") {
		return "", fmt.Errorf("%w of %s", ErrMalformed, e.Mechanism)
	}
	if actAs, _ := decodeName(strings.TrimPrefix(parts[1], "a=")); parts[1] != "" && actAs != user {
		return "", fmt.Errorf("%w: user %q cannot act as %q", ErrRefused, user, actAs)
	}
	im := e.a.image()
	c, s, ok := credentialOf(im, user, e.Mechanism)
	if !ok {
		c, s = decoy(im, user, e.Mechanism)
	}
	e.login = Login{User: user, Credential: c}
	nonce := fields[1][len("r="):] + rand.Text()
	answer := fmt.Sprintf("r=%s,s=%s,i=%d", nonce, base64.StdEncoding.EncodeToString(s.Salt), c.Iterations)
	e.scram = conversation{secret: s, header: base64.StdEncoding.EncodeToString([]byte(parts[0] + "," + parts[1] + ",")), nonce: nonce, signed: parts[2] + "," + answer}
	return answer, nil
}

// final checks the proof in a message such as c=HEADER,r=NONCE,p=PROOF. It returns the server's signature, which proves that the server
// knows the user.
func (c *conversation) final(h func() hash.Hash, message string) (answer string, ok bool) {
	claim, encoded, _ := strings.Cut(message, ",p=")
	fields := strings.Split(claim, ",")
	proof, err := base64.StdEncoding.DecodeString(encoded)
	if err != nil || len(proof) != len(c.secret.StoredKey) || len(fields) < 2 || fields[0] != "c="+c.header {
		return "", false
	}
	// librdkafka repeats its own nonce before that of both sides. Kafka accepts that, too.
	if !strings.HasPrefix(fields[1], "r=") || !strings.HasSuffix(fields[1], c.nonce) {
		return "", false
	}
	signed := c.signed + "," + claim
	key := make([]byte, len(proof))
	subtle.XORBytes(key, proof, mac(h, c.secret.StoredKey, signed))
	sum := h()
	sum.Write(key)
	return "v=" + base64.StdEncoding.EncodeToString(mac(h, c.secret.ServerKey, signed)), hmac.Equal(sum.Sum(nil), c.secret.StoredKey)
}

// decodeName unescapes commas and equals signs in a name. It returns false for other uses of the equals sign.
func decodeName(s string) (string, bool) {
	left := strings.NewReplacer("=2C", "", "=3D", "").Replace(s)
	return strings.NewReplacer("=2C", ",", "=3D", "=").Replace(s), !strings.Contains(left, "=")
}

func credentialOf(im *metadata.Image, user, mechanism string) (metadata.Credential, metadata.CredentialSecret, bool) {
	if u := im.User(user); u != nil {
		return u.Credential(mechanism)
	}
	return metadata.Credential{}, metadata.CredentialSecret{}, false
}

// decoy returns a credential that no password matches, for a user that has none. It looks like those of other users, and is the same on every
// node and at every attempt. Its salt depends on the disk ids of the founders, which only authenticated clients can find out.
func decoy(im *metadata.Image, user, mechanism string) (metadata.Credential, metadata.CredentialSecret) {
	iterations, size := int32(metadata.MinScramIterations), 24
	for u := range im.Users() {
		if c, s, ok := u.Credential(mechanism); ok {
			iterations, size = c.Iterations, min(len(s.Salt), sha512.Size)
			break
		}
	}
	salt := hmac.New(sha512.New, []byte(im.Cluster().ID))
	for _, f := range im.Cluster().Founders {
		salt.Write(f.DiskID[:])
	}
	salt.Write([]byte(mechanism + user))
	n := hashOf(mechanism)().Size()
	return metadata.Credential{Mechanism: mechanism, Iterations: iterations},
		metadata.CredentialSecret{Salt: salt.Sum(nil)[:size], StoredKey: make([]byte, n), ServerKey: make([]byte, n)}
}
