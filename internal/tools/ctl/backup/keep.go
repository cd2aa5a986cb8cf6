package backup

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

// keeping is `backup keep`.
type keeping struct {
	job
	span    string
	release bool
}

func keepCommand(app *cli.App) *cobra.Command {
	k := &keeping{job: job{app: app, req: chronikapi.ManageBackupRequest{Action: chronikapi.BackupKeep}}}
	cmd := &cobra.Command{
		Use: "keep [BACKUP]", Short: "Keep a backup beyond its retention", Args: cobra.MaximumNArgs(1),
		Long: `Keep a backup beyond store.backup_retention: for some time, or until it is released. The default is the newest backup.

A new time replaces the earlier one. The store keeps all records of the backup, also those that the cluster has deleted.`,
		Example: "  chronikctl backup keep --for 30d\n  chronikctl backup keep 1\n  chronikctl backup keep 1 --release",
		RunE:    k.runE,
	}
	k.out.Register(cmd)
	k.registerReason(cmd)
	cmd.Flags().StringVar(&k.span, "for", "", "keep it for this `duration` from now, such as 12h or 30d (default: until it is released)")
	cmd.Flags().BoolVar(&k.release, "release", false, "let the backup expire as usual")
	return cmd
}

func (k *keeping) parse(cmd *cobra.Command, args []string) (err error) {
	switch timed := cmd.Flags().Changed("for"); {
	case k.release && (timed || len(args) == 0):
		return cli.Usagef("--release needs the number of a backup, and excludes --for").WithNext("chronikctl backup list")
	case timed:
		span, err := config.ParseSpan(k.span)
		if err != nil || span < time.Second {
			return cli.Usagef("--for: %q is not a duration of at least 1s, such as 12h or 30d", k.span)
		}
		k.req.KeepMs = span.Milliseconds()
	case !k.release:
		k.req.KeepMs = chronikapi.KeptUntilReleased
	}
	k.req.Number, k.req.ID, err = parseBackup(args, "chronikctl backup list")
	return err
}

func (k *keeping) runE(cmd *cobra.Command, args []string) error {
	if err := k.parse(cmd, args); err != nil {
		return err
	}
	r, err := k.run(cmd.Context(), func(*chronikapi.ManageBackupResponse) string { return "waiting" })
	if err != nil {
		return err
	}
	d, outcome := newBackupDoc(&r.Backup), "is released, and expires as usual"
	if d.KeptUntilReleased {
		outcome = "is kept until it is released"
	} else if d.KeptUntilMs > 0 {
		outcome = "is kept until " + moment(d.KeptUntilMs)
	}
	if !k.release && !r.Backup.Complete {
		k.app.Hintf("▲ the backup is incomplete   (%s)", cli.Ctl("backup list", d.Number))
	}
	return k.app.Print(&k.out, d.view([]string{fmt.Sprintf("Backup %d of %s %s.", d.Number, moment(d.TimeMs), outcome)}))
}
