package controller

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"maps"
	"slices"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// The reasons for refusing a change of credentials.
var (
	ErrUnacceptableCredential = errors.New("unacceptable credential")
	ErrUnknownCredential      = errors.New("unknown credential")
	ErrDuplicateCredential    = errors.New("duplicate credential")
	ErrUnknownMechanism       = errors.New("unknown mechanism")
)

// CredentialChange sets the credential of a user for a mechanism of SCRAM, or deletes it.
type CredentialChange struct {
	User, Mechanism string
	Iterations      int32
	Secret          *metadata.CredentialSecret // nil deletes the credential
}

// AlterCredentials changes at most one credential per user, as Kafka does. It returns one result for each distinct user, in the order of
// the request. A user without credentials no longer exists, and is no longer a super user.
func (c *Controller) AlterCredentials(ctx context.Context, changes []CredentialChange) ([]ItemResult, error) {
	return c.alterUsers(ctx, changes, false)
}

// AlterUsers is AlterCredentials with one change per user and mechanism. It makes all changes of a user, or none.
func (c *Controller) AlterUsers(ctx context.Context, changes []CredentialChange) ([]ItemResult, error) {
	return c.alterUsers(ctx, changes, true)
}

func (c *Controller) alterUsers(ctx context.Context, changes []CredentialChange, several bool) ([]ItemResult, error) {
	var users []string
	byUser := make(map[string][]CredentialChange, len(changes))
	for _, ch := range changes {
		if byUser[ch.User] == nil {
			users = append(users, ch.User)
		}
		byUser[ch.User] = append(byUser[ch.User], ch)
	}
	results := make([]ItemResult, len(users))
	err := c.propose(ctx, "alter credentials", func(d *draft) error {
		for i, user := range users {
			if own := byUser[user]; len(own) == 1 || several && len(own) == 2 && own[0].Mechanism != own[1].Mechanism {
				results[i] = ItemResult{user, c.alterUser(d, user, own)}
			} else {
				results[i] = ItemResult{user, refuse(ErrDuplicateCredential, "A user credential cannot be altered twice in the same request")}
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return results, nil
}

func (c *Controller) alterUser(d *draft, name string, changes []CredentialChange) error {
	ev := &metadata.UserChanged{Name: name}
	if u := d.image().User(name); u != nil {
		ev.Credentials, ev.Secrets = slices.Clone(u.Credentials), slices.Clone(u.Secrets)
	}
	random := d.image().Cluster().MetadataVersion >= metadata.RandomDigestsVersion
	for _, ch := range changes {
		if err := changeCredential(ev, ch, random); err != nil {
			return err
		}
	}
	if random && len(ev.Secrets) > 0 {
		ev.Nonce = nonce()
	}
	old := d.image().User(name)
	next := metadata.User{Name: name, Credentials: ev.Credentials, Secrets: ev.Secrets}
	g := memoryGrowth{owner: "User:" + name, metadata: metadata.Footprint{Access: next.Bytes() - old.Bytes()}, existing: old != nil}
	if err := d.admit(g); err != nil {
		return err
	}
	settings, principal := d.image().Config(metadata.ResourceBroker, ""), "User:"+name
	if len(ev.Credentials) == 0 && slices.Contains(config.SplitPrincipals(settings[config.SuperUsers]), principal) {
		if err := c.settings.setSuperUsers(d, maps.Clone(settings), nil, []string{principal}); err != nil {
			return err
		}
	}
	return d.add(ev)
}

// changeCredential makes one change to the credentials in an event. random selects the kind of a new digest.
func changeCredential(ev *metadata.UserChanged, ch CredentialChange, random bool) error {
	if err := checkCredential(ch); err != nil {
		return err
	}
	at, found := slices.BinarySearchFunc(ev.Credentials, ch.Mechanism, func(c metadata.Credential, m string) int { return cmp.Compare(c.Mechanism, m) })
	if found {
		ev.Credentials, ev.Secrets = slices.Delete(ev.Credentials, at, at+1), slices.Delete(ev.Secrets, at, at+1)
	}
	if ch.Secret == nil {
		if !found {
			return refuse(ErrUnknownCredential, "Attempt to delete a user credential that does not exist")
		}
		return nil
	}
	credential := metadata.Credential{Mechanism: ch.Mechanism, Iterations: ch.Iterations, Digest: nonce(), DigestKind: metadata.DigestRandom}
	if !random {
		credential.Digest, credential.DigestKind = ch.Secret.Digest(), metadata.DigestDerived
	}
	ev.Credentials, ev.Secrets = slices.Insert(ev.Credentials, at, credential), slices.Insert(ev.Secrets, at, *ch.Secret)
	return nil
}

// replaceDigests returns the events that hide the digests of existing users when a version is finalized.
func replaceDigests(im *metadata.Image, version int32) []metadata.Event {
	if im.Cluster().MetadataVersion < metadata.RandomDigestsVersion && version >= metadata.RandomDigestsVersion {
		for range im.Users() {
			return []metadata.Event{&metadata.DigestsReplaced{Nonce: nonce()}}
		}
	}
	return nil
}

// nonce returns as many random bytes as a digest has.
func nonce() []byte {
	b := make([]byte, sha256.Size)
	_, _ = rand.Read(b) // never fails
	return b
}

func checkCredential(ch CredentialChange) error {
	if err := metadata.CheckUserName(ch.User); err != nil {
		return refuse(ErrUnacceptableCredential, "Invalid user name %q: %v.", ch.User, err)
	}
	switch {
	case ch.Mechanism != metadata.ScramSHA256 && ch.Mechanism != metadata.ScramSHA512:
		return refuse(ErrUnknownMechanism, "Unknown SCRAM mechanism")
	case ch.Secret == nil:
		return nil
	case ch.Iterations < metadata.MinScramIterations:
		return refuse(ErrUnacceptableCredential, "Too few iterations")
	case ch.Iterations > metadata.MaxScramIterations:
		return refuse(ErrUnacceptableCredential, "Too many iterations")
	case len(ch.Secret.Salt) == 0:
		return refuse(ErrUnacceptableCredential, "The salt is empty")
	}
	return nil
}
