package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/datadir"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/server/node"
	"github.com/chronik-io/chronik/internal/tools/ctl/servertool"
)

// firstUserWithin bounds the creation of the first user.
const firstUserWithin = time.Minute

// firstUser is the super user that start creates in a cluster that is closed to all clients. The controller refuses to remove the last
// super user, so a cluster is in that state only once, and a deleted user or an old password never returns.
type firstUser struct{ name, passwordFile string }

func (u *firstUser) register(flags *pflag.FlagSet) {
	flags.StringVar(&u.name, "first-user", "", "super user to create if the cluster has none yet; give it to all founders")
	flags.StringVar(&u.passwordFile, "first-user-password-file", "", "file with the password of --first-user; read only to create the user")
}

// check refuses flags that could have no effect. It also refuses super.users, which would allow the last super user to be deleted.
func (u *firstUser) check(c *config.Config) error {
	switch {
	case *u == firstUser{}:
		return nil
	case u.name == "" || u.passwordFile == "":
		return errors.New("--first-user and --first-user-password-file need each other")
	case metadata.CheckUserName(u.name) != nil || strings.Contains(u.name, ";"):
		return fmt.Errorf("--first-user: %q cannot be the name of a super user", u.name)
	case !c.BeginsClosed() && c.Kafka[config.AuthorizerClass] == "":
		return errors.New("--first-user needs a cluster that begins closed: configure [tls], and no empty authorizer.class.name")
	case c.Kafka[config.SuperUsers] != "":
		return errors.New("--first-user and super.users both name the first super user: remove one of them")
	}
	return nil
}

// create creates the user if the cluster needs it. Only the founder with the lowest id does, because a slower one could overwrite a
// password that has been changed in the meantime.
func (u *firstUser) create(ctx context.Context, c *config.Config, n *node.Node, logger *slog.Logger) error {
	if u.name == "" || n.FirstStep() == "" {
		return nil
	}
	if c.Joins() || slices.ContainsFunc(c.Peers, func(p config.Peer) bool { return p.ID < c.NodeID }) {
		logger.Info("the founder with the lowest id creates the first user", "user", u.name)
		return nil
	}
	within, cancel := context.WithTimeout(ctx, firstUserWithin)
	defer cancel()
	if err := servertool.CreateFirstUser(within, filepath.Join(c.DataDir, datadir.AdminSocket), u.name, u.passwordFile); err != nil {
		return fmt.Errorf("cannot create the first user: %s", err.Error()) // not wrapped: after exit code 1, the next start tries again
	}
	logger.Info("created the first user", "user", u.name)
	return nil
}
