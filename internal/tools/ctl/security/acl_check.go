package security

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/security/authz"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

func aclCheckCommand(app *cli.App) *cobra.Command {
	var out cli.Output
	var host string
	cmd := &cobra.Command{
		Use: "check USER OPERATION RESOURCE", Short: "Show whether a user may do something, and which rule decides", Args: cobra.ExactArgs(3),
		Long: `Show whether a user may do something, and which rule decides.

` + aclHelp + `

The exit code is 0 if the operation is allowed, and 10 if it is denied.`,
		Example: "  chronikctl acl check anna write orders\n  chronikctl acl check CN=anna read group/billing --host 10.0.0.7",
		RunE: func(cmd *cobra.Command, args []string) error {
			asked, err := parseACLs(args[0], args[1], args[2:], host, metadata.PermissionAllow)
			if err != nil {
				return err
			}
			if q := asked[0]; len(asked) > 1 || q.Type != metadata.PatternLiteral || q.Name == metadata.Wildcard || q.Operation == metadata.OpAll {
				return cli.Usagef("check needs one operation and the full name of one resource")
			}
			return command.WithCluster(cmd.Context(), app, func(ctx context.Context, c *metaclient.Client) error {
				d, err := decide(ctx, c, asked[0])
				if err != nil {
					return err
				}
				if err := app.Print(&out, decisionView(args, asked[0], d)); err != nil || d.Allowed {
					return err
				}
				return cli.SilentExit(cli.ExitNo)
			})
		},
	}
	out.Register(cmd)
	cmd.Flags().StringVar(&host, "host", "0.0.0.0", "the `address` of the client")
	return cmd
}

// decide makes the same authorization decision as the cluster, from its ACLs and the settings of one of its nodes.
func decide(ctx context.Context, c *metaclient.Client, q metadata.ACL) (authz.Decision, error) {
	acls, err := c.ACLs(ctx)
	if err != nil {
		return authz.Decision{}, err
	}
	im, err := metadata.ImageWithACLs(acls)
	if err != nil {
		return authz.Decision{}, err
	}
	m, err := c.BrokerMetadata(ctx)
	if err != nil || len(m.Brokers) == 0 {
		return authz.Decision{}, metaclient.Explain("list the nodes", err)
	}
	found, err := c.Configs(ctx, metaclient.Resource{Node: m.Brokers[0].NodeID})
	if err != nil {
		return authz.Decision{}, err
	}
	a := authz.Authorizer{SuperUsers: superUsersOf(&found[0]), OpenWithoutACL: isTrue(&found[0], config.AllowWithoutACL)}
	who := authz.Client{Principal: q.Principal, Host: q.Host}
	d := a.Decide(im, who, q.Operation, authz.Resource{Type: q.Resource, Name: q.Name})
	if !d.Allowed && q.Operation == metadata.OpCreate && q.Resource == metadata.ACLTopic { // allowed on the cluster, it is for all topics
		if onCluster := a.Decide(im, who, q.Operation, authz.Resource{Type: metadata.ACLCluster, Name: metadata.ClusterResource}); onCluster.Allowed {
			return onCluster, nil
		}
	}
	return d, nil
}

func decisionView(args []string, q metadata.ACL, d authz.Decision) cli.View {
	type doc struct {
		Allowed bool    `json:"allowed"`
		Reason  string  `json:"reason"`
		ACL     *aclRow `json:"acl,omitempty"`
	}
	v := doc{Allowed: d.Allowed}
	switch d.Reason {
	case authz.SuperUser:
		v.Reason = fmt.Sprintf("%s is a super user", metaclient.UserName(q.Principal))
	case authz.WithoutACL:
		v.Reason = fmt.Sprintf("no ACL applies to %s, and %s is set", metaclient.PatternText(q.ACLPattern), config.AllowWithoutACL)
	case authz.ByACL:
		row := rowOf(d.ACL)
		v.ACL, v.Reason = &row, "by the ACL: "+metaclient.ACLText(d.ACL)
	default:
		v.Reason = "no ACL allows it"
	}
	return cli.View{Kind: "ACLCheck", Doc: v, Names: []string{fmt.Sprint(d.Allowed)}, Text: func(w io.Writer, st cli.Style) error {
		answer := st.Mark(cli.LevelGood, "yes")
		if !d.Allowed {
			answer = st.Mark(cli.LevelBad, "no")
		}
		_, err := fmt.Fprintf(w, "%s, %s\n", answer, cli.Printable(v.Reason))
		if !d.Allowed && d.Reason == authz.NotAllowed && err == nil {
			_, err = fmt.Fprintf(w, "to allow it: %s\n", cli.Ctl("acl create", args))
		}
		return err
	}}
}
