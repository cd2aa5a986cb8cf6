package servertool

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/cluster"
	"github.com/chronik-io/chronik/internal/tools/ctl/history"
	"github.com/chronik-io/chronik/internal/tools/ctl/security"
)

// Tool contains the cluster commands as chronik-server offers them: chronik-server cluster add-node 4 ...
var Tool = cli.Tool{
	Name: "chronik-server", Short: "Inspect and change the cluster and its nodes",
	Build: func(app *cli.App, root *cobra.Command) { root.AddCommand(NewClusterCommand(app)) },
}

// NewClusterCommand returns the command `cluster` with all its subcommands.
func NewClusterCommand(app *cli.App) *cobra.Command {
	cmd := cluster.NewCommand(app)
	cmd.AddCommand(history.NewRollbackCommand(app), security.NewCommand(app))
	return cmd
}

// CreateFirstUser creates a super user through the admin socket of a node. It completes an earlier call that was interrupted.
func CreateFirstUser(ctx context.Context, socket, name, passwordFile string) error {
	return security.CreateFirstUser(ctx, socket, name, passwordFile)
}
