package security

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// CreateFirstUser makes the requests of `user create NAME --superuser` on a node's admin socket. A user that exists keeps its password.
// The user becomes a super user last, so a cluster stays closed after an interrupted call, and a second call completes it.
func CreateFirstUser(ctx context.Context, socket, name, passwordFile string) error {
	c, err := metaclient.OpenTarget("chronik-server", metaclient.Target{Bootstrap: []string{"unix:" + socket}, Source: "the admin socket"})
	if err != nil {
		return err
	}
	defer c.Close()
	credentials, err := credentialsOf(ctx, c, name)
	if err != nil {
		return err
	}
	if len(credentials) == 0 {
		password, err := cli.ReadPasswordFile(passwordFile)
		if err != nil {
			return err
		}
		if password == "" {
			return errors.New("the password is empty")
		}
		change := userChange{name: name, mechanisms: []kadm.ScramMechanism{kadm.ScramSha256, kadm.ScramSha512}, password: &password}
		result, err := change.apply(ctx, c)
		if err != nil {
			return err
		}
		if result.Error != "" {
			return errors.New(result.Error)
		}
	}
	return c.ChangeSecurity(ctx, &chronikapi.ChangeSecurityRequest{Add: []string{"User:" + name}})
}
