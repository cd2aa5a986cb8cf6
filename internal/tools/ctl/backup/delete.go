package backup

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// deleting is `backup delete`.
type deleting struct {
	job
	change cli.Change
	loss   command.DataLoss
}

func deleteCommand(app *cli.App) *cobra.Command {
	d := &deleting{job: job{app: app}}
	cmd := &cobra.Command{
		Use: "delete BACKUP", Short: "Delete a backup before it expires", Args: cobra.ExactArgs(1),
		Long: `Delete a backup before it expires, also from a full store. A sweep then frees what only this backup has used.

It needs a super user, and --accept-data-loss unless a later backup is known to be intact.
The plan names the deleted topics whose latest records only this backup has.`,
		Example: "  chronikctl backup delete 1 --dry-run",
		RunE:    d.runE,
	}
	d.out.Register(cmd)
	d.change.Register(cmd)
	d.loss.Register(cmd)
	d.registerReason(cmd)
	return cmd
}

func (d *deleting) runE(cmd *cobra.Command, args []string) error {
	number, id, err := parseBackup(args, "chronikctl backup list")
	if err != nil {
		return err
	}
	var one, all *chronikapi.DescribeBackupsResponse
	err = command.WithCluster(cmd.Context(), d.app, func(ctx context.Context, c *metaclient.Client) (err error) {
		one, err = c.DescribeBackups(ctx, chronikapi.DescribeBackupsRequest{Number: number, ID: id, DeletedTopics: true})
		if err == nil {
			all, err = c.DescribeBackups(ctx, chronikapi.DescribeBackupsRequest{})
		}
		return err
	})
	if err != nil {
		return err
	}
	if len(one.Backups) != 1 {
		return fmt.Errorf("the cluster has named %d backups, not one", len(one.Backups))
	}
	b := &one.Backups[0]
	if b.KeptUntilMs > one.NowMs {
		return (&cli.Error{Code: cli.ExitFailed, What: fmt.Sprintf("cannot delete backup %d: it is kept", b.Number)}).
			WithNext("%s", cli.Ctl("backup keep", b.ID).With("--release"))
	}
	doc := newBackupDoc(b)
	remains, newest := whatRemains(b, all.Backups)
	plan := slices.Concat(doc.summary(), describeDeletedTopics(b), remains)
	if d.change.DryRun {
		defer d.app.Hintf("dry run: nothing was changed")
		return d.app.Print(&d.out, doc.view(plan))
	}
	for _, line := range plan {
		d.app.Hintf("%s", cli.Printable(line))
	}
	d.req = chronikapi.ManageBackupRequest{Action: chronikapi.BackupDelete, Number: b.Number, ID: b.ID}
	if question := fmt.Sprintf("Delete backup %d?", b.Number); newest {
		d.req.Action = chronikapi.BackupDeleteAny
		_, err = d.loss.Confirm(d.app, d.change, question, b.Cluster)
	} else {
		_, err = d.app.Confirm(d.change, question, "")
	}
	if err != nil {
		return err
	}
	if _, err := d.run(cmd.Context(), func(*chronikapi.ManageBackupResponse) string { return "waiting" }); err != nil {
		return err
	}
	return d.app.Print(&d.out, doc.view([]string{fmt.Sprintf("Backup %d is deleted. A sweep now frees what only it has used.", b.Number)}))
}

// whatRemains names the newest intact backup besides b, and a later one that is not checked yet.
// newest is set if b is complete, and no intact one is both later and numbered higher.
func whatRemains(b *chronikapi.BackupInfo, all []chronikapi.BackupInfo) (text []string, newest bool) {
	complete := b.Complete || b.Damaged // as the metadata has it
	for _, o := range slices.Backward(all) {
		switch {
		case !o.Complete || o.ID == b.ID:
		case !o.Unchecked && o.Error == "":
			text = append(text, fmt.Sprintf("The newest complete backup that remains is %d of %s.", o.Number, moment(o.TimeMs)))
			return text, complete && (o.Number < b.Number || o.TimeMs < b.TimeMs)
		case len(text) == 0:
			text = append(text, fmt.Sprintf("Backup %d remains, but is not checked, and may be damaged. To check it, run: %s",
				o.Number, cli.Ctl("backup verify", o.Number)))
		}
	}
	if len(text) > 0 {
		return append(text, "No backup remains that is known to be intact."), complete
	}
	return []string{"No complete backup remains: until the next one, the cluster cannot be restored whole."}, complete
}

// describeDeletedTopics names the deleted topics whose latest records only this backup has.
func describeDeletedTopics(b *chronikapi.BackupInfo) (text []string) {
	if b.SavedError != "" {
		return []string{"It may be the only backup of a deleted topic: its topics cannot be read: " + b.SavedError}
	}
	shown := b.DeletedTopics[:min(len(b.DeletedTopics), gapsShown)]
	for _, t := range shown {
		topic := "the deleted topic " + t.Name
		if t.Name == "" {
			topic = "a deleted topic that this user may not describe"
		}
		if t.Earlier == 0 {
			text = append(text, fmt.Sprintf("No other intact backup is known to have %s.", topic))
		} else {
			text = append(text, fmt.Sprintf("It is the last backup of %s. Backup %d has an earlier state.", topic, t.Earlier))
		}
	}
	if more := len(b.DeletedTopics) - len(shown); more > 0 {
		text = append(text, fmt.Sprintf("It is also the last backup of %s, which -o json lists.", cli.Plural(more, "more deleted topic")))
	}
	return text
}
