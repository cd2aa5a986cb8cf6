package backup

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/health"
)

// listing is `backup list`.
type listing struct {
	app *cli.App
	out cli.Output
	req chronikapi.DescribeBackupsRequest
}

func listCommand(app *cli.App) *cobra.Command {
	l := &listing{app: app}
	cmd := &cobra.Command{
		Use: "list [BACKUP]", Aliases: []string{"ls"}, Short: "List backups, or show the topics of one", Args: cobra.MaximumNArgs(1),
		Long: `List backups, oldest first. With a number, show that backup, the partitions in which it is incomplete, and its topics with their offsets.

SIZE is what a restore copies. Backups share their records, so the store holds much less than the sum.
If two copies of a cluster have used one number, the table also shows ids. Every command takes an id in place of a number.`,
		Example: "  chronikctl backup list\n  chronikctl backup list 1\n  chronikctl backup list --from s3://acme/chronik",
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if l.req.Number, l.req.ID, err = parseBackup(args, "chronikctl backup list"); err != nil {
				return err
			}
			l.req.Topics = l.req.Number != 0
			return l.run(cmd.Context())
		},
	}
	l.out.Register(cmd)
	registerSource(cmd, &l.req.From, &l.req.Cluster)
	return cmd
}

func (l *listing) run(ctx context.Context) error {
	c, err := command.Connect(ctx, l.app)
	if err != nil {
		return err
	}
	defer c.Close()
	ctx, cancel := l.app.WithTimeout(ctx)
	defer cancel()
	r, err := c.DescribeBackups(ctx, l.req)
	if err != nil {
		return err
	}
	docs, names, text := []*backupDoc{}, []string{}, []string{}
	for i := range r.Backups {
		d := newBackupDoc(&r.Backups[i])
		docs, names, text = append(docs, d), append(names, d.name()), slices.Concat(text, d.summary(), savedLines(d.Saved))
	}
	v := cli.View{Kind: "BackupList", Doc: docs, Table: backupTable(docs, l.req.From != ""), Names: names}
	v.Table.Empty = cli.Printable("no backups in " + r.URL)
	if l.req.Number != 0 && len(docs) == 1 {
		v.Text = sentences(text)
	}
	if err := l.app.Print(&l.out, v); err != nil {
		return err
	}
	l.hint(r, docs)
	if i := slices.IndexFunc(docs, func(d *backupDoc) bool { return d.Error != "" }); i >= 0 {
		return &cli.Error{Code: cli.ExitPartial, What: "cannot read all backups: " + docs[i].Error}
	}
	if i := slices.IndexFunc(r.Backups, func(b chronikapi.BackupInfo) bool { return b.SavedError != "" }); i >= 0 {
		return &cli.Error{Code: cli.ExitPartial, What: "cannot read the topics of the backup: " + r.Backups[i].SavedError}
	}
	return nil
}

// savedLines has a line for each topic of a backup.
func savedLines(topics []chronikapi.SavedTopic) (lines []string) {
	for _, t := range topics {
		if t.Excluded {
			lines = append(lines, "Topic "+t.Name+" has no records in it.")
			continue
		}
		lines = append(lines, fmt.Sprintf("Topic %s: %s", t.Name, cli.Bytes(t.Bytes)))
		var ranges []string
		for _, p := range t.Partitions {
			ranges = append(ranges, fmt.Sprintf("  partition %d: %s", p.Partition, offsetRange(p.Start, p.End)))
		}
		lines = append(lines, firstLines(ranges)...)
	}
	return lines
}

// hint says what the table does not.
func (l *listing) hint(r *chronikapi.DescribeBackupsResponse, docs []*backupDoc) {
	if r.Omitted > 0 {
		l.app.Hintf("%s not shown; select one by its number", cli.Plural(int(r.Omitted), "older backup"))
	}
	if slices.ContainsFunc(docs, (*backupDoc).renumbered) {
		l.app.Hintf("a claim has renumbered backups; a restore and --from find these only by their ids")
	}
	if l.req.From != "" || l.req.Number != 0 {
		return
	}
	if unchecked := uncheckedOf(docs); len(unchecked) > 0 {
		newest := unchecked[len(unchecked)-1]
		l.app.Hintf("▲ not checked yet, and possibly damaged: %s up to number %d   (%s)",
			cli.Plural(len(unchecked), "backup"), newest, cli.Ctl("backup verify", newest))
	}
	if r.Running.Step > 0 {
		l.app.Hintf("%s", describeStep(&r.Running))
	}
	if r.LastError != "" {
		l.app.Hintf("▲ the last attempt has failed: %s", r.LastError)
	}
	switch last := len(docs) - 1; {
	case last >= 0 && docs[last].State == stateIncomplete:
		l.app.Hintf("▲ the newest backup is incomplete   (%s)", cli.Ctl("backup list", docs[last].Number))
	case last >= 0 && docs[last].State == stateDamaged:
		l.app.Hintf("▲ the newest backup is damaged   (%s)", cli.Ctl("backup verify", docs[last].Number))
	case r.IntervalMs == 0:
		l.app.Hintf("store.backup_interval is 0, so backups are taken only on request   (chronikctl backup now)")
	case last < 0 && r.Running.Step == 0 && r.LastError == "":
		l.app.Hintf("backups begin with the first topic, and follow every %s", health.RoughSpan(r.IntervalMs))
	}
}

// uncheckedOf returns the numbers of the backups that are not checked yet.
func uncheckedOf(docs []*backupDoc) (numbers []int64) {
	for _, d := range docs {
		if d.Unchecked {
			numbers = append(numbers, d.Number)
		}
	}
	return numbers
}
