package backup

import (
	"github.com/spf13/cobra"

	"github.com/chronik-io/chronik/internal/tools/cli"
)

// subcommands lists what NewCommand adds.
var subcommands = []func(*cli.App) *cobra.Command{nowCommand, listCommand, keepCommand, deleteCommand, verifyCommand, restoreCommand}

// NewCommand returns `chronikctl backup`.
func NewCommand(app *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "backup", Aliases: []string{"backups"}, Short: "Take, list, verify and restore backups in the object store",
		Long: `Take, list, verify and restore backups in the object store.

A cluster with a [store] section backs itself up while it runs: records, settings, users, ACLs, quotas and the offsets of groups.`,
	}
	for _, build := range subcommands {
		cmd.AddCommand(build(app))
	}
	return cmd
}
