package security

import (
	"context"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/sha512"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// passwordIterations slows down offline password guessing from a node's files. Kafka allows 4,096 to 16,384.
const passwordIterations = 8192

// userChange sets the password of a user for some mechanisms, or deletes their credentials.
type userChange struct {
	name       string
	mechanisms []kadm.ScramMechanism
	password   *string // nil deletes
	done       string  // the result of a success
}

// request returns the request for some of the mechanisms.
func (u *userChange) request(mechanisms ...kadm.ScramMechanism) (*kmsg.AlterUserSCRAMCredentialsRequest, error) {
	req := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
	if len(mechanisms) > 1 {
		req.UnknownTags.Set(chronikapi.AllMechanismsTag, []byte{})
	}
	for _, m := range mechanisms {
		if u.password == nil {
			req.Deletions = append(req.Deletions, kmsg.AlterUserSCRAMCredentialsRequestDeletion{Name: u.name, Mechanism: int8(m)})
			continue
		}
		hash, salt := sha512.New, make([]byte, 24)
		if m == kadm.ScramSha256 {
			hash = sha256.New
		}
		_, _ = rand.Read(salt) // never fails
		salted, err := pbkdf2.Key(hash, *u.password, salt, passwordIterations, hash().Size())
		if err != nil {
			return nil, err
		}
		req.Upsertions = append(req.Upsertions, kmsg.AlterUserSCRAMCredentialsRequestUpsertion{Name: u.name, Mechanism: int8(m),
			Iterations: passwordIterations, Salt: salt, SaltedPassword: salted})
	}
	return req, nil
}

// send changes some of the mechanisms. It returns the cluster's answer for the user, or an error if there is none or the client is denied.
func (u *userChange) send(ctx context.Context, c *metaclient.Client, mechanisms ...kadm.ScramMechanism) (a kadm.AlteredUserSCRAM, err error) {
	req, err := u.request(mechanisms...)
	if err != nil {
		return a, err
	}
	resp, err := req.RequestWith(ctx, c.Kafka())
	if err != nil {
		return a, err
	}
	if len(resp.Results) == 0 {
		return a, errors.New("missing from the cluster's response")
	}
	for _, r := range resp.Results {
		if r.ErrorCode != 0 {
			if a.Err = kerr.ErrorForCode(r.ErrorCode); r.ErrorMessage != nil {
				a.ErrMessage = *r.ErrorMessage
			}
		}
	}
	if errors.Is(a.Err, kerr.ClusterAuthorizationFailed) {
		return a, a.Err
	}
	return a, nil
}

// apply changes all mechanisms at once. Kafka and earlier releases take one per request. The mechanism of this client's login then comes
// last, because its change ends the connection of users who change themselves.
func (u *userChange) apply(ctx context.Context, c *metaclient.Client) (command.ItemResult, error) {
	a, err := u.send(ctx, c, u.mechanisms...)
	if errors.Is(a.Err, kerr.DuplicateResource) {
		order := slices.Sorted(slices.Values(u.mechanisms))
		if strings.EqualFold(c.Target.Settings["sasl.mechanism"], kadm.ScramSha256.String()) {
			slices.Reverse(order)
		}
		for i, m := range order {
			if a, err = u.send(ctx, c, m); err == nil && a.Err == nil {
				continue
			}
			if i > 0 {
				if err != nil {
					a.Err, a.ErrMessage, err = err, metaclient.Cause(err), nil
				}
				a.ErrMessage = fmt.Sprintf("changed for %s, but not for %s: %s", order[0], m, a.ErrMessage)
			}
			break
		}
	}
	switch {
	case err != nil:
		return command.ItemResult{}, metaclient.Explain("change users", err)
	case a.Err != nil:
		return command.FailedItem(u.name, a.Err, a.ErrMessage), nil
	}
	return command.ItemResult{Name: u.name, Result: u.done}, nil
}

// alterUsers changes users and prints the results.
func alterUsers(ctx context.Context, app *cli.App, c *metaclient.Client, out *cli.Output, changes ...userChange) error {
	if i := slices.IndexFunc(changes, func(u userChange) bool { return u.name == c.Target.Settings["sasl.username"] }); i >= 0 {
		changes = append(slices.Concat(changes[:i], changes[i+1:]), changes[i]) // this ends the client's own connection
	}
	var results []command.ItemResult
	for i := range changes {
		r, err := changes[i].apply(ctx, c)
		if err != nil && i == 0 {
			return err
		}
		if err != nil {
			r = command.FailedItem(changes[i].name, err, "")
		}
		results = append(results, r)
	}
	slices.SortFunc(results, func(a, b command.ItemResult) int { return strings.Compare(a.Name, b.Name) })
	return command.FinishNamed(app, out, "UserChangeResult", "user", results)
}
