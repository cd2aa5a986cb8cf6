package cluster

import (
	"github.com/spf13/cobra"

	"github.com/chronik-io/chronik/internal/tools/cli"
)

// NewCommand returns `chronikctl cluster`.
func NewCommand(app *cli.App) *cobra.Command {
	cmd := &cobra.Command{Use: "cluster", Short: "Inspect and change the cluster and its nodes"}
	cmd.AddCommand(NewStatusCommand(app), addNodeCommand(app), removeNodeCommand(app), drainCommand(app), cordonCommand(app, true), cordonCommand(app, false),
		replaceDiskCommand(app), rebalanceCommand(app), upgradeCommand(app))
	return cmd
}
