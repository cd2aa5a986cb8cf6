package backup

import (
	"github.com/spf13/cobra"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

func nowCommand(app *cli.App) *cobra.Command {
	j := &job{app: app, req: chronikapi.ManageBackupRequest{Action: chronikapi.BackupNow}}
	cmd := &cobra.Command{
		Use: "now", Short: "Take a backup and wait for it", Args: cobra.NoArgs,
		Long: `Take a backup and wait for it. It has every record that was acknowledged before the command began.

Exits with 5 if the backup is incomplete, and names the partitions. After Ctrl-C the backup continues.`,
		Example: "  chronikctl backup now\n  chronikctl backup now --reason 'before the upgrade'",
		RunE: func(cmd *cobra.Command, _ []string) error {
			r, err := j.run(cmd.Context(), func(r *chronikapi.ManageBackupResponse) string { return describeStep(&r.Running) })
			if err != nil {
				return err
			}
			d := newBackupDoc(&r.Backup)
			if err := app.Print(&j.out, d.view(d.summary())); err != nil || d.State == stateComplete && r.Warning == "" {
				return err
			}
			return cli.SilentExit(cli.ExitPartial)
		},
	}
	j.out.Register(cmd)
	j.registerReason(cmd)
	return cmd
}
