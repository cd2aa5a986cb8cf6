package security

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/security/authz"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// aclHelp describes the arguments of the commands for ACLs.
const aclHelp = `USER is a name such as anna or CN=anna, or '*' for everyone. OPERATION is one or more of read, write, create, delete, alter, describe,
describe-configs, alter-configs, cluster-action, idempotent-write and all, separated by commas.
RESOURCE is a topic (orders, topic/orders), group/NAME, txn/TRANSACTIONAL-ID or cluster. A * at the end matches all names with that prefix.`

func NewACLCommand(app *cli.App) *cobra.Command {
	cmd := &cobra.Command{Use: "acl", Aliases: []string{"acls"}, Short: "List, create, delete and check the permissions of clients"}
	cmd.AddCommand(aclListCommand(app), aclCreateCommand(app), aclDeleteCommand(app), aclCheckCommand(app))
	return cmd
}

// aclRow is an ACL in documents.
type aclRow struct {
	User       string `json:"user"`
	Host       string `json:"host"`
	Permission string `json:"permission"`
	Operation  string `json:"operation"`
	Resource   string `json:"resource"`
}

func rowOf(a metadata.ACL) aclRow {
	return aclRow{metaclient.UserName(a.Principal), a.Host, string(a.Permission), string(a.Operation), metaclient.PatternText(a.ACLPattern)}
}

// principalOf returns the principal of a user, whose type can be omitted.
func principalOf(user string) string {
	if strings.HasPrefix(user, "User:") {
		return user
	}
	return "User:" + user
}

// parseACLs returns the ACLs for all operations on all resources.
func parseACLs(user, operations string, resources []string, host string, permission metadata.Permission) ([]metadata.ACL, error) {
	if !authz.HostCanMatch(host) {
		return nil, cli.Usagef("--host %q is not an IP address: names and ranges match no client", host)
	}
	var all []metadata.ACL
	for _, r := range resources {
		p, err := metaclient.ParsePattern(r)
		if err != nil {
			return nil, err
		}
		for op := range strings.SplitSeq(operations, ",") {
			a := metadata.ACL{ACLPattern: p, ACLEntry: metadata.ACLEntry{Principal: principalOf(user), Host: host, Operation: metadata.ACLOperation(strings.ToLower(op)),
				Permission: permission}}
			if err := a.Check(); err != nil {
				return nil, cli.Usagef("%s: %v", r, err)
			}
			all = append(all, a)
		}
	}
	return all, nil
}

func aclListCommand(app *cli.App) *cobra.Command {
	var out cli.Output
	cmd := &cobra.Command{
		Use: "list [USER]", Aliases: []string{"ls"}, Short: "List all ACLs, or those of a user", Args: cobra.MaximumNArgs(1),
		Long: `List all ACLs, or those of a user.

An ACL allows or denies an operation on resources. Operations that no ACL allows are denied, except to super users.`,
		Example: "  chronikctl acl list\n  chronikctl acl list anna -o json",
		RunE: func(cmd *cobra.Command, args []string) error {
			return command.WithCluster(cmd.Context(), app, func(ctx context.Context, c *metaclient.Client) error {
				all, err := c.ACLs(ctx)
				if err != nil {
					return err
				}
				if len(args) > 0 {
					all = slices.DeleteFunc(all, func(a metadata.ACL) bool { return a.Principal != principalOf(args[0]) })
				}
				for _, a := range all {
					if !authz.HostCanMatch(a.Host) {
						app.Hintf("this ACL matches no client, because its host is not an IP address: %s", metaclient.ACLText(a))
					}
				}
				return app.Print(&out, aclView(all))
			})
		},
	}
	out.Register(cmd)
	return cmd
}

func aclView(all []metadata.ACL) cli.View {
	slices.SortFunc(all, func(a, b metadata.ACL) int {
		return cmp.Or(strings.Compare(a.Principal, b.Principal), strings.Compare(metaclient.PatternText(a.ACLPattern), metaclient.PatternText(b.ACLPattern)),
			strings.Compare(metaclient.ACLText(a), metaclient.ACLText(b)))
	})
	rows := make([]aclRow, len(all))
	g := &cli.Grid{Empty: "no ACLs", Columns: []cli.Column{{Title: "USER"}, {Title: "PERMISSION"}, {Title: "OPERATION"}, {Title: "RESOURCE"}, {Title: "HOST"}}}
	v := cli.View{Kind: "ACLList", Doc: rows, Table: g}
	for i, a := range all {
		r := rowOf(a)
		rows[i] = r
		g.Add(r.User, r.Permission, r.Operation, r.Resource, r.Host)
		v.Names = append(v.Names, metaclient.ACLText(a))
	}
	return v
}

func aclCreateCommand(app *cli.App) *cobra.Command {
	var out cli.Output
	var host string
	var deny, dryRun bool
	cmd := &cobra.Command{
		Use: "create USER OPERATION RESOURCE...", Aliases: []string{"add"}, Short: "Allow or deny operations to a user", Args: cobra.MinimumNArgs(3),
		Long: `Allow or deny operations to a user.

` + aclHelp + `

Read, write, delete and alter include describe. A deny ACL takes precedence over allow ACLs.`,
		Example: "  chronikctl acl create anna write orders\n  chronikctl acl create anna read 'orders-*' group/billing\n  chronikctl acl create '*' read secret --deny",
		RunE: func(cmd *cobra.Command, args []string) error {
			permission := metadata.PermissionAllow
			if deny {
				permission = metadata.PermissionDeny
			}
			acls, err := parseACLs(args[0], args[1], args[2:], host, permission)
			if err != nil {
				return err
			}
			return command.WithCluster(cmd.Context(), app, func(ctx context.Context, c *metaclient.Client) error {
				if dryRun {
					existing, err := c.ACLs(ctx)
					if err != nil {
						return err
					}
					results := aclResults(acls, nil, "would be created")
					for i := range acls {
						if slices.Contains(existing, acls[i]) {
							results[i].Result = "exists"
						}
					}
					app.Hintf("dry run: nothing was created, and the permission to create ACLs was not checked")
					return command.FinishNamed(app, &out, "ACLCreateResult", "acl", results)
				}
				errs, err := c.CreateACLs(ctx, acls)
				if err != nil {
					return err
				}
				return command.FinishNamed(app, &out, "ACLCreateResult", "acl", aclResults(acls, errs, "created"))
			})
		},
	}
	out.Register(cmd)
	cmd.Flags().StringVar(&host, "host", metadata.Wildcard, "only for clients from this IP `address`")
	cmd.Flags().BoolVar(&deny, "deny", false, "deny the operations")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show the ACLs without creating them")
	return cmd
}

func aclResults(acls []metadata.ACL, errs []error, done string) []command.ItemResult {
	results := make([]command.ItemResult, len(acls))
	for i, a := range acls {
		results[i] = command.ItemResult{Name: metaclient.ACLText(a), Result: done}
		if errs != nil && errs[i] != nil {
			results[i] = command.FailedItem(results[i].Name, errs[i], "")
		}
	}
	return results
}

func aclDeleteCommand(app *cli.App) *cobra.Command {
	var out cli.Output
	var change cli.Change
	cmd := &cobra.Command{
		Use: "delete USER [OPERATION [RESOURCE...]]", Aliases: []string{"rm"}, Short: "Delete ACLs of a user", Args: cobra.MinimumNArgs(1),
		Long: `Delete ACLs of a user: all, those for some operations, or those for some operations on some resources.

` + aclHelp + `

Resources must be given as in chronikctl acl list: 'orders-*' selects the ACLs for this pattern, not those for orders-eu.`,
		Example: "  chronikctl acl delete anna --dry-run\n  chronikctl acl delete anna write orders --yes",
		RunE: func(cmd *cobra.Command, args []string) error {
			var patterns []metadata.ACLPattern
			for _, r := range args[min(len(args), 2):] {
				p, err := metaclient.ParsePattern(r)
				if err != nil {
					return err
				}
				patterns = append(patterns, p)
			}
			c, err := command.Connect(cmd.Context(), app)
			if err != nil {
				return err
			}
			defer c.Close()
			return deleteACLs(cmd.Context(), app, c, &out, change, func(a metadata.ACL) bool {
				return a.Principal == principalOf(args[0]) && (len(args) < 2 || slices.Contains(strings.Split(strings.ToLower(args[1]), ","), string(a.Operation))) &&
					(len(patterns) == 0 || slices.Contains(patterns, a.ACLPattern))
			})
		},
	}
	out.Register(cmd)
	change.Register(cmd)
	return cmd
}

func deleteACLs(parent context.Context, app *cli.App, c *metaclient.Client, out *cli.Output, change cli.Change, selected func(metadata.ACL) bool) error {
	ctx, cancel := app.WithTimeout(parent)
	defer cancel()
	acls, err := c.ACLs(ctx)
	if err != nil {
		return err
	}
	acls = slices.DeleteFunc(acls, func(a metadata.ACL) bool { return !selected(a) })
	if len(acls) == 0 {
		return cli.Failf("no ACL matches").WithNext("chronikctl acl list")
	}
	if !change.Yes && !change.DryRun {
		for _, a := range acls {
			app.Hintf("  - %s", metaclient.ACLText(a))
		}
	}
	proceed, err := app.Confirm(change, fmt.Sprintf("Delete %s?", cli.Plural(len(acls), "ACL")), "")
	if err != nil {
		return err
	}
	if !proceed {
		return command.FinishNamed(app, out, "ACLDeleteResult", "acl", aclResults(acls, nil, "would be deleted"))
	}
	ctx, cancel = app.WithTimeout(parent) // the timeout does not include the time at the prompt
	defer cancel()
	errs, err := c.DeleteACLs(ctx, acls)
	if err != nil {
		return err
	}
	return command.FinishNamed(app, out, "ACLDeleteResult", "acl", aclResults(acls, errs, "deleted"))
}
