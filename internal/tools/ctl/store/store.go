package store

import (
	"github.com/spf13/cobra"

	"github.com/chronik-io/chronik/internal/tools/cli"
)

// NewCommand returns `chronikctl store`.
func NewCommand(app *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "store", Short: "Manage the object store that holds backups and tiered topics",
		Long: `Manage the object store that holds backups and tiered topics.

The section [store] in the settings of each node names a bucket or a shared directory.`,
	}
	cmd.AddCommand(statusCommand(app), claimCommand(app), forgetCommand(app))
	return cmd
}
