package security

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

func NewUserCommand(app *cli.App) *cobra.Command {
	cmd := &cobra.Command{Use: "user", Aliases: []string{"users"}, Short: "List, create and delete users, and change their passwords"}
	cmd.AddCommand(userListCommand(app), userCreateCommand(app), userPasswdCommand(app), userDeleteCommand(app))
	return cmd
}

// userDoc is a user as the commands show it.
type userDoc struct {
	Name        string          `json:"user"`
	Credentials []credentialDoc `json:"credentials"`
}

type credentialDoc struct {
	Mechanism  string `json:"mechanism"`
	Iterations int32  `json:"iterations"`
}

func userListCommand(app *cli.App) *cobra.Command {
	var out cli.Output
	cmd := &cobra.Command{
		Use: "list", Aliases: []string{"ls"}, Short: "List users", Example: "  chronikctl user list\n  chronikctl user list -o json", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return command.WithCluster(cmd.Context(), app, func(ctx context.Context, c *metaclient.Client) error {
				all, err := c.Admin().DescribeUserSCRAMs(ctx)
				if err != nil {
					return metaclient.Explain("list users", err)
				}
				docs := []userDoc{}
				g := &cli.Grid{Empty: "no users", Columns: []cli.Column{{Title: "USER"}, {Title: "MECHANISMS"}}}
				v := cli.View{Kind: "UserList", Table: g}
				for _, u := range all.Sorted() {
					d := userDoc{Name: u.User, Credentials: []credentialDoc{}}
					var mechanisms []string
					for _, i := range u.CredInfos {
						d.Credentials = append(d.Credentials, credentialDoc{i.Mechanism.String(), i.Iterations})
						mechanisms = append(mechanisms, i.Mechanism.String())
					}
					docs = append(docs, d)
					g.Add(u.User, strings.Join(mechanisms, ", "))
					v.Names = append(v.Names, "user/"+u.User)
				}
				v.Doc = docs
				return app.Print(&out, v)
			})
		},
	}
	out.Register(cmd)
	return cmd
}

func userCreateCommand(app *cli.App) *cobra.Command {
	var out cli.Output
	var password cli.NewPassword
	var super bool
	cmd := &cobra.Command{
		Use: "create NAME", Short: "Create a user, who authenticates with a password",
		Long: `Create a user, who authenticates with a password: with SCRAM-SHA-512, SCRAM-SHA-256, or PLAIN over TLS.

` + cli.NewPasswordHelp + ` The cluster does not store it, only what is needed to check it.`,
		Example: "  chronikctl user create anna\n  chronikctl --socket /var/lib/chronik/admin.sock user create admin --superuser\n  chronikctl user create billing --password-file billing.secret",
		Args:    cobra.ExactArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			return setPassword(cmd.Context(), app, &out, password, args[0], true, super)
		},
	}
	out.Register(cmd)
	password.Register(cmd)
	cmd.Flags().BoolVar(&super, "superuser", false, "make the user a super user")
	return cmd
}

func userPasswdCommand(app *cli.App) *cobra.Command {
	var out cli.Output
	var password cli.NewPassword
	cmd := &cobra.Command{
		Use: "passwd NAME", Short: "Change the password of a user",
		Long: `Change the password of a user, for all mechanisms. Connections with the old password are closed immediately.

` + cli.NewPasswordHelp,
		Example: "  chronikctl user passwd anna\n  chronikctl user passwd billing --password-file billing.secret",
		Args:    cobra.ExactArgs(1), ValidArgsFunction: command.CompleteFirst(command.CompleteUsers(app)),
		RunE: func(cmd *cobra.Command, args []string) error {
			return setPassword(cmd.Context(), app, &out, password, args[0], false, false)
		},
	}
	out.Register(cmd)
	password.Register(cmd)
	return cmd
}

// setPassword creates a user, who may do everything if super is set, or changes the password of one that exists.
func setPassword(parent context.Context, app *cli.App, out *cli.Output, source cli.NewPassword, name string, create, super bool) error {
	c, err := command.Connect(parent, app)
	if err != nil {
		return err
	}
	defer c.Close()
	ctx, cancel := app.WithTimeout(parent)
	defer cancel()
	credentials, err := credentialsOf(ctx, c, name)
	switch {
	case err != nil:
		return err
	case create && len(credentials) > 0:
		return cli.Failf("user %s exists", name).WithNext("%s", cli.Ctl("user passwd", name))
	case !create && len(credentials) == 0:
		return cli.Failf("user %s does not exist", name).WithNext("%s", cli.Ctl("user create", name))
	}
	password, err := app.NewPassword(parent, source, name)
	if err != nil {
		return err
	}
	change := userChange{name: name, mechanisms: []kadm.ScramMechanism{kadm.ScramSha256, kadm.ScramSha512}, password: &password, done: "created"}
	if !create {
		change.done = "password changed"
	}
	ctx, cancel = app.WithTimeout(parent) // the timeout does not include the time at the prompt
	defer cancel()
	if super { // first, so that there is no user without it if this fails
		if err := c.ChangeSecurity(ctx, &chronikapi.ChangeSecurityRequest{Add: []string{principalOf(name)}}); err != nil {
			return err
		}
		change.done = "created, super user"
	}
	return alterUsers(ctx, app, c, out, change)
}

// credentialsOf returns the mechanisms for which a user has a password; none if the user does not exist.
func credentialsOf(ctx context.Context, c *metaclient.Client, name string) ([]kadm.ScramMechanism, error) {
	found, err := c.Admin().DescribeUserSCRAMs(ctx, name)
	if err == nil {
		err = found[name].Err
	}
	if err != nil && !errors.Is(err, kerr.ResourceNotFound) {
		return nil, metaclient.Explain("read user "+name, err)
	}
	var all []kadm.ScramMechanism
	for _, i := range found[name].CredInfos {
		all = append(all, i.Mechanism)
	}
	return all, nil
}

func userDeleteCommand(app *cli.App) *cobra.Command {
	var out cli.Output
	var change cli.Change
	cmd := &cobra.Command{
		Use: "delete NAME...", Aliases: []string{"rm"}, Short: "Delete users and end their connections",
		Example: "  chronikctl user delete billing --dry-run\n  chronikctl user delete billing --yes",
		Args:    cobra.MinimumNArgs(1), ValidArgsFunction: command.CompleteUsers(app),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := command.Connect(cmd.Context(), app)
			if err != nil {
				return err
			}
			defer c.Close()
			return deleteUsers(cmd.Context(), app, c, &out, change, slices.Compact(slices.Sorted(slices.Values(args))))
		},
	}
	out.Register(cmd)
	change.Register(cmd)
	return cmd
}

func deleteUsers(parent context.Context, app *cli.App, c *metaclient.Client, out *cli.Output, change cli.Change, names []string) error {
	ctx, cancel := app.WithTimeout(parent)
	defer cancel()
	var del []userChange
	var results []command.ItemResult
	for _, n := range names {
		credentials, err := credentialsOf(ctx, c, n)
		if err != nil {
			return err
		}
		if len(credentials) == 0 {
			return cli.Failf("user %s does not exist", n).WithNext("chronikctl user list")
		}
		del = append(del, userChange{name: n, mechanisms: credentials, done: "deleted"})
		results = append(results, command.ItemResult{Name: n, Result: "would be deleted"})
	}
	proceed, err := app.Confirm(change, fmt.Sprintf("Delete %s?", strings.Join(names, ", ")), "")
	if err != nil {
		return err
	}
	if !proceed {
		return command.FinishNamed(app, out, "UserChangeResult", "user", results)
	}
	ctx, cancel = app.WithTimeout(parent) // the timeout does not include the time at the prompt
	defer cancel()
	return alterUsers(ctx, app, c, out, del...)
}
