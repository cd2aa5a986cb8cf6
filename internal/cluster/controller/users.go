package controller

import (
	"cmp"
	"context"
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

// AlterCredentials changes at most one credential per user. It returns one result for each distinct user, in the order of the request. A
// user without credentials no longer exists, and is no longer a super user.
func (c *Controller) AlterCredentials(ctx context.Context, changes []CredentialChange) ([]ItemResult, error) {
	var results []ItemResult
	err := c.propose(ctx, "alter credentials", func(d *draft) error {
		results = make([]ItemResult, 0, len(changes))
		times := make(map[string]int, len(changes))
		for _, ch := range changes {
			times[ch.User]++
		}
		for _, ch := range changes {
			switch {
			case times[ch.User] == 1:
				results = append(results, ItemResult{ch.User, c.alterUser(d, ch)})
			case times[ch.User] > 1:
				results = append(results, ItemResult{ch.User, refuse(ErrDuplicateCredential, "A user credential cannot be altered twice in the same request")})
			}
			times[ch.User] = 0
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return results, nil
}

func (c *Controller) alterUser(d *draft, ch CredentialChange) error {
	if err := checkCredential(ch); err != nil {
		return err
	}
	ev := &metadata.UserChanged{Name: ch.User}
	if u := d.image().User(ch.User); u != nil {
		ev.Credentials, ev.Secrets = slices.Clone(u.Credentials), slices.Clone(u.Secrets)
	}
	at, found := slices.BinarySearchFunc(ev.Credentials, ch.Mechanism, func(c metadata.Credential, m string) int { return cmp.Compare(c.Mechanism, m) })
	if found {
		ev.Credentials, ev.Secrets = slices.Delete(ev.Credentials, at, at+1), slices.Delete(ev.Secrets, at, at+1)
	}
	if ch.Secret != nil {
		ev.Credentials = slices.Insert(ev.Credentials, at, metadata.Credential{Mechanism: ch.Mechanism, Iterations: ch.Iterations, Digest: ch.Secret.Digest()})
		ev.Secrets = slices.Insert(ev.Secrets, at, *ch.Secret)
	} else if !found {
		return refuse(ErrUnknownCredential, "Attempt to delete a user credential that does not exist")
	}
	settings, principal := d.image().Config(metadata.ResourceBroker, ""), "User:"+ch.User
	if len(ev.Credentials) == 0 && slices.Contains(config.SplitPrincipals(settings[config.SuperUsers]), principal) {
		if err := c.setSuperUsers(d, maps.Clone(settings), nil, []string{principal}); err != nil {
			return err
		}
	}
	return d.add(ev)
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
