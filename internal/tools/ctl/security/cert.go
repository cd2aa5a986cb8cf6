package security

import (
	"errors"
	"net"
	"regexp"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/chronik-io/chronik/internal/security/certs"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

func NewCertCommand(app *cli.App) *cobra.Command {
	cmd := &cobra.Command{Use: "cert", Aliases: []string{"certs"}, Short: "Create and revoke the certificates of a cluster and its clients"}
	cmd.AddCommand(certAuthorityCommand(app), certNodeCommand(app), certClientCommand(app), certRevokeCommand(app))
	return cmd
}

// certificates is what the commands have in common.
type certificates struct {
	out  cli.Output
	dir  string
	days int
}

func (c *certificates) register(cmd *cobra.Command) {
	c.out.Register(cmd)
	cmd.Flags().StringVar(&c.dir, "dir", "certs", "`directory` of the certificate authority and of the new files")
}

func (c *certificates) registerDays(cmd *cobra.Command) {
	cmd.Flags().IntVar(&c.days, "days", certs.DefaultDays, "how long the certificate is valid")
}

// explain adds the next step to an error.
func (c *certificates) explain(err error) error {
	e := cli.Failf("%v", err)
	switch {
	case strings.HasPrefix(err.Error(), "read certificate authority"):
		return e.WithNext("%s", cli.Ctl("cert create-ca").With("--dir", c.dir))
	case errors.Is(err, certs.ErrNoCertificate):
		return e.WithNext("ls %s", cli.Quote(c.dir))
	}
	return e
}

// created prints the files of a new certificate.
func (c *certificates) created(app *cli.App, made certs.Created, err error) error {
	if err != nil {
		return c.explain(err)
	}
	g := &cli.Grid{Columns: []cli.Column{{Title: "CERTIFICATE"}, {Title: "KEY"}, {Title: "VALID UNTIL"}}}
	g.Add(made.Cert, made.Key, made.Until.Format(time.DateOnly))
	return app.Print(&c.out, cli.View{Kind: "Certificate", Doc: made, Table: g, Names: []string{made.Cert}})
}

func certAuthorityCommand(app *cli.App) *cobra.Command {
	var c certificates
	cmd := &cobra.Command{
		Use: "create-ca", Short: "Create the certificate authority of a cluster", Args: cobra.NoArgs,
		Long: `Create the certificate authority of a cluster: ca.crt, which all nodes and clients trust, and ca.key, which signs their certificates.

Keep ca.key off the servers: anyone who has it can act as any node or client.`,
		Example: "  chronikctl cert create-ca\n  chronikctl cert create-ca --dir prod-certs",
		RunE: func(*cobra.Command, []string) error {
			made, err := certs.CreateAuthority(c.dir, app.Now())
			if err := c.created(app, made, err); err != nil {
				return err
			}
			app.Hintf("keep %s off the servers", made.Key)
			return nil
		},
	}
	c.register(cmd)
	return cmd
}

func certNodeCommand(app *cli.App) *cobra.Command {
	var c certificates
	var id int32
	var hosts []string
	cmd := &cobra.Command{
		Use: "create-node --id N --host HOST,...", Short: "Create or renew the certificate of a node", Args: cobra.NoArgs,
		Long: `Create or renew the certificate of a node. It contains the node's id, and the names and addresses under which clients reach the node.

Copy the certificate, its key and ca.crt to the node. A running node uses new files within seconds.`,
		Example: "  chronikctl cert create-node --id 1 --host 10.0.0.1\n  chronikctl cert create-node --id 2 --host broker2.example.com,10.0.0.2 --days 90",
		RunE: func(*cobra.Command, []string) error {
			if id < 0 {
				return cli.Usagef("--id %d: must not be negative", id)
			}
			for _, h := range hosts {
				if h == "" || strings.ContainsAny(h, " /") || strings.Contains(h, ":") && net.ParseIP(h) == nil {
					return cli.Usagef("--host %q is neither a host name nor an IP address", h)
				}
				if net.ParseIP(h).IsUnspecified() {
					return cli.Usagef("--host %s is only an address to listen on: use the addresses that clients connect to", h)
				}
			}
			if err := checkDays(c.days); err != nil {
				return err
			}
			made, err := certs.CreateNode(c.dir, id, hosts, c.days, app.Now())
			return c.created(app, made, err)
		},
	}
	c.register(cmd)
	c.registerDays(cmd)
	cmd.Flags().Int32Var(&id, "id", 0, "id of the node")
	cmd.Flags().StringSliceVar(&hosts, "host", nil, "names or IP addresses of the node, `HOST,...`")
	for _, name := range []string{"id", "host"} {
		_ = cmd.MarkFlagRequired(name) // fails only for a flag that does not exist
	}
	return cmd
}

var (
	clientName    = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._@-]*$`)
	reservedFiles = regexp.MustCompile(`^(ca|node\d+)$`) // of the authority and of nodes
)

func certClientCommand(app *cli.App) *cobra.Command {
	var c certificates
	cmd := &cobra.Command{
		Use: "create-client NAME", Short: "Create or renew the certificate of a client", Args: cobra.ExactArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		Long:    "Create or renew the certificate of a client. The cluster knows the client as User:CN=NAME.",
		Example: "  chronikctl cert create-client anna\n  chronikctl cert create-client billing --days 30",
		RunE: func(_ *cobra.Command, args []string) error {
			name := args[0]
			if !clientName.MatchString(name) || reservedFiles.MatchString(name) {
				return cli.Usagef("%q is not a valid client name: use letters, digits and ._-@, but not ca or node1", name)
			}
			if err := checkDays(c.days); err != nil {
				return err
			}
			made, err := certs.CreateClient(c.dir, name, c.days, app.Now())
			return c.created(app, made, err)
		},
	}
	c.register(cmd)
	c.registerDays(cmd)
	return cmd
}

func certRevokeCommand(app *cli.App) *cobra.Command {
	var c certificates
	cmd := &cobra.Command{
		Use: "revoke NAME...", Short: "Revoke the certificates of a node or a client", Args: cobra.MinimumNArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		Long: `Revoke all certificates of a node or a client, also those that were renewed. The list of revoked certificates is in ca.crl.

Copy ca.crl to all nodes, beside their ca.crt. Within seconds, they refuse these certificates and end the connections that use them.`,
		Example: "  chronikctl cert revoke anna\n  chronikctl cert revoke node2",
		RunE: func(_ *cobra.Command, args []string) error {
			type revoked struct {
				Name         string `json:"name"`
				Certificates int    `json:"certificates"`
				List         string `json:"list"`
			}
			var docs []revoked
			v := cli.View{Kind: "Revocation", Table: &cli.Grid{Columns: []cli.Column{{Title: "NAME"}, {Title: "CERTIFICATES", Right: true}, {Title: "LIST"}}}}
			for _, name := range args {
				if !clientName.MatchString(name) || name == "ca" {
					return cli.Usagef("%q is not the name of a node or a client, such as node4 or anna", name)
				}
				list, n, err := certs.Revoke(c.dir, name, app.Now())
				if err != nil {
					return c.explain(err)
				}
				docs = append(docs, revoked{name, n, list})
				v.Table.Add(name, n, list)
				v.Names = append(v.Names, name)
			}
			v.Doc = docs
			if err := app.Print(&c.out, v); err != nil {
				return err
			}
			app.Hintf("copy %s to all nodes, beside their ca.crt", docs[0].List)
			return nil
		},
	}
	c.register(cmd)
	return cmd
}

func checkDays(n int) error {
	if n < 1 {
		return cli.Usagef("--days %d: must be at least 1", n)
	}
	return nil
}
