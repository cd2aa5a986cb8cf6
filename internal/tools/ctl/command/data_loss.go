package command

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/chronik-io/chronik/internal/tools/cli"
)

// DataLoss is the flag that confirms data loss, for commands that may lose records. --yes alone does not confirm it.
type DataLoss struct{ name string }

func (d *DataLoss) Register(cmd *cobra.Command) {
	cmd.Flags().StringVar(&d.name, "accept-data-loss", "", "lose records if necessary; the value is the `CLUSTER`'s name, which the command otherwise asks for")
}

// Confirm asks for the cluster's name unless the flag contains it.
func (d *DataLoss) Confirm(app *cli.App, change cli.Change, question, name string) (proceed bool, err error) {
	switch {
	case change.DryRun || d.name == name:
		change.Yes = true
		return app.Confirm(change, question, name)
	case d.name != "":
		return false, cli.Usagef("--accept-data-loss %s: the cluster's name is %s", d.name, name)
	case !app.InTTY:
		return false, app.Retype(cli.Usagef("%s: records would be lost, which --yes does not confirm", strings.TrimSuffix(question, "?")),
			"or --dry-run", "--accept-data-loss", name)
	}
	change.Yes = false
	return app.Confirm(change, question, name)
}
