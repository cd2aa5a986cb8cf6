package security

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

func NewCommand(app *cli.App) *cobra.Command {
	cmd := &cobra.Command{Use: "security", Short: "Manage authorization and super users"}
	cmd.AddCommand(securityStatusCommand(app), securityEnableCommand(app), securityDisableCommand(app), superUserCommand(app, true), superUserCommand(app, false))
	return cmd
}

func securityStatusCommand(app *cli.App) *cobra.Command {
	var out cli.Output
	cmd := &cobra.Command{
		Use: "status", Short: "Show the authorization mode and the super users", Args: cobra.NoArgs,
		Example: "  chronikctl cluster security status\n  chronikctl cluster security status -o json",
		RunE: func(cmd *cobra.Command, _ []string) error {
			return showSecurity(cmd.Context(), app, &out)
		},
	}
	out.Register(cmd)
	return cmd
}

func showSecurity(ctx context.Context, app *cli.App, out *cli.Output) error {
	return command.WithCluster(ctx, app, func(ctx context.Context, c *metaclient.Client) error {
		d, err := readSecurity(ctx, c)
		if err != nil {
			return err
		}
		return app.Print(out, securityView(d))
	})
}

func securityView(d securityDoc) cli.View {
	return cli.View{Kind: "Security", Doc: d, Names: []string{d.Mode}, Text: func(w io.Writer, st cli.Style) error {
		line := map[string]string{
			modeEnabled:  st.Mark(cli.LevelGood, "enabled: clients may do what an ACL allows"),
			modeAudit:    st.Mark(cli.LevelWarn, "audit: clients may do everything; the logs of the nodes say what would be denied"),
			modeDisabled: st.Mark(cli.LevelWarn, "disabled: every client has full access"),
		}[d.Mode]
		users := strings.Join(d.SuperUsers, ", ")
		if users == "" {
			users = "none"
		}
		text := fmt.Sprintf("%s\nsuper users: %s\n", line, cli.Printable(users))
		for _, remark := range d.remarks() {
			text += cli.Printable(remark) + "\n"
		}
		_, err := io.WriteString(w, text)
		return err
	}}
}

func securityEnableCommand(app *cli.App) *cobra.Command {
	var out cli.Output
	var audit bool
	cmd := &cobra.Command{
		Use: "enable", Short: "Enforce ACLs", Args: cobra.NoArgs,
		Long: `Enforce ACLs, on all nodes at once and without restarts.

With --audit, everything stays allowed, and the logs of the nodes say "access would be denied" for what needs an ACL.

Run it as a super user who has logged in: that proves that somebody can still manage the cluster afterwards.`,
		Example: "  chronikctl cluster security enable --audit\n  chronikctl --user admin cluster security enable",
		RunE: func(cmd *cobra.Command, _ []string) error {
			mode := modeEnabled
			if audit {
				mode = modeAudit
			}
			return changeSecurity(cmd.Context(), app, &out, &chronikapi.ChangeSecurityRequest{Mode: mode})
		},
	}
	out.Register(cmd)
	cmd.Flags().BoolVar(&audit, "audit", false, "only log what would be denied")
	return cmd
}

func securityDisableCommand(app *cli.App) *cobra.Command {
	var out cli.Output
	var change cli.Change
	cmd := &cobra.Command{
		Use: "disable", Short: "Stop enforcing ACLs", Args: cobra.NoArgs,
		Long:    "Stop enforcing ACLs, which gives every client full access. ACLs, users and super users are kept.",
		Example: "  chronikctl cluster security disable --yes",
		RunE: func(cmd *cobra.Command, _ []string) error {
			proceed, err := app.Confirm(change, "Disable authorization and give every client full access?", "")
			if err != nil {
				return err
			}
			if !proceed {
				return showSecurity(cmd.Context(), app, &out)
			}
			return changeSecurity(cmd.Context(), app, &out, &chronikapi.ChangeSecurityRequest{Mode: modeDisabled})
		},
	}
	out.Register(cmd)
	change.Register(cmd)
	return cmd
}

func superUserCommand(app *cli.App, add bool) *cobra.Command {
	var out cli.Output
	cmd := &cobra.Command{
		Use: "add-superuser USER...", Short: "Add super users", Args: cobra.MinimumNArgs(1), ValidArgsFunction: command.CompleteUsers(app),
		Long: `Add super users, who bypass all ACLs. Clients with a certificate are named like CN=anna, clients with a password like anna.

chronikctl user create --superuser does it for a new user.`,
		Example: "  chronikctl cluster security add-superuser anna\n  chronikctl cluster security add-superuser CN=admin",
	}
	if !add {
		cmd.Use, cmd.Short, cmd.Long = "remove-superuser USER...", "Remove super users", "Remove super users, so that ACLs apply to them. The last one cannot be removed.\n\n"+
			"It fails for a user in super.users of a node's own configuration, which applies until the node is restarted without it."
		cmd.Example = "  chronikctl cluster security remove-superuser anna"
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		var users []string
		for _, name := range args {
			users = append(users, principalOf(name))
		}
		req := &chronikapi.ChangeSecurityRequest{Add: users}
		if !add {
			req = &chronikapi.ChangeSecurityRequest{Remove: users}
		}
		return changeSecurity(cmd.Context(), app, &out, req)
	}
	out.Register(cmd)
	return cmd
}

// changeSecurity changes the authorization mode or the super users, and shows the result.
func changeSecurity(ctx context.Context, app *cli.App, out *cli.Output, req *chronikapi.ChangeSecurityRequest) error {
	return command.WithCluster(ctx, app, func(ctx context.Context, c *metaclient.Client) error {
		before, err := readSecurity(ctx, c)
		if err != nil {
			return err
		}
		if err := c.ChangeSecurity(ctx, req); err != nil {
			return refusedSecurity(err, req, len(before.SuperUsers) > 0)
		}
		d := readBack(ctx, c, before, req)
		if err := checkEffect(d, req); err != nil {
			return err
		}
		for _, name := range userNames(req.Remove) {
			if !slices.Contains(before.SuperUsers, name) {
				app.Hintf("%s was not a super user", name)
			}
		}
		return app.Print(out, securityView(d))
	})
}

// refusedSecurity adds the next step to a refusal.
func refusedSecurity(err error, req *chronikapi.ChangeSecurityRequest, superUsers bool) error {
	var e *cli.Error
	if !errors.As(err, &e) || e.Next != "" || !errors.Is(err, kerr.PolicyViolation) {
		return err
	}
	switch {
	case req.Mode == "":
		e.Next = "chronikctl cluster security add-superuser USER"
	case !superUsers:
		e.Next = "chronikctl user create admin --superuser, then: chronikctl --user admin cluster security enable"
	default:
		e.Next = "log in as a super user, on a listener with SASL or certificates (docs/security.md): chronikctl --user NAME cluster security enable"
	}
	return e
}
