package backup

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

func verifyCommand(app *cli.App) *cobra.Command {
	j := &job{app: app, req: chronikapi.ManageBackupRequest{Action: chronikapi.BackupVerify}}
	cmd := &cobra.Command{
		Use: "verify [BACKUP]", Short: "Check that the store has every object of a backup", Args: cobra.MaximumNArgs(1),
		Long: `Check that the store has every object of a backup. The default is the newest backup.

Objects with records must exist and have the right size; all others are read. --read-all reads the records too, and checks their checksums.
If the cluster's later backups would need a damaged object, the next one uploads its partition again from the disks.

Exits with 10 if an object is missing or damaged, and with 1 if the store could not be read.`,
		Example: "  chronikctl backup verify\n  chronikctl backup verify 1 --read-all\n  chronikctl backup verify --from s3://acme/chronik",
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if j.req.Number, j.req.ID, err = parseBackup(args, "chronikctl backup list"); err != nil {
				return err
			}
			r, err := j.run(cmd.Context(), func(r *chronikapi.ManageBackupResponse) string {
				return fmt.Sprintf("checked %s, %s of %s; %s damaged", cli.Plural(r.Objects, "object"), cli.Bytes(r.Bytes), cli.Bytes(max(r.Bytes, r.Backup.Bytes)),
					cli.Count(r.Damaged))
			})
			if err != nil {
				return err
			}
			if err := app.Print(&j.out, newVerification(r, j.req.ReadAll).view()); err != nil || r.Damaged == 0 {
				return err
			}
			return cli.SilentExit(cli.ExitNo)
		},
	}
	j.out.Register(cmd)
	registerSource(cmd, &j.req.From, &j.req.Cluster)
	cmd.Flags().BoolVar(&j.req.ReadAll, "read-all", false, "download every object to the controller's node, and check every byte")
	return cmd
}

// verification is the document of `backup verify`.
type verification struct {
	Backup  *backupDoc  `json:"backup"`
	Intact  bool        `json:"intact"`
	ReadAll bool        `json:"readAll"`
	Objects int64       `json:"objects"`
	Bytes   int64       `json:"bytes"`
	Damaged int64       `json:"damaged"`
	Damage  []damageDoc `json:"damage"`
}

// damageDoc has no topic for an object without records.
type damageDoc struct {
	Object    string `json:"object"`
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	First     int64  `json:"firstOffset"`
	End       int64  `json:"endOffset"`
	Problem   string `json:"problem"`
	Repair    string `json:"repair"`
}

func newVerification(r *chronikapi.ManageBackupResponse, readAll bool) *verification {
	v := &verification{Backup: newBackupDoc(&r.Backup), Intact: r.Damaged == 0, ReadAll: readAll, Objects: r.Objects, Bytes: r.Bytes, Damaged: r.Damaged,
		Damage: []damageDoc{}}
	if r.Damaged > 0 && v.Backup.State == stateComplete {
		v.Backup.State = stateDamaged
	}
	for _, d := range r.Damage {
		v.Damage = append(v.Damage, damageDoc(d))
	}
	return v
}

func (v *verification) view() cli.View {
	g := &cli.Grid{Columns: []cli.Column{{Title: "TOPIC"}, {Title: "PARTITION", Right: true}, {Title: "FIRST OFFSET", Right: true}, {Title: "END OFFSET", Right: true},
		{Title: "OBJECT"}, {Title: "PROBLEM"}, {Title: "REPAIR"}}}
	for _, d := range v.Damage {
		if d.Topic == "" {
			g.Add("", "", "", "", d.Object, d.Problem, d.Repair)
		} else {
			g.Add(d.Topic, d.Partition, d.First, d.End, d.Object, d.Problem, d.Repair)
		}
	}
	return cli.View{Kind: "BackupVerification", Doc: v, Table: g, Names: []string{v.Backup.name()}, Text: sentences(v.text())}
}

func (v *verification) text() []string {
	text := slices.DeleteFunc(v.Backup.summary(), func(line string) bool { return line == v.Backup.damageHint() })
	switch {
	case v.Intact && v.ReadAll:
		return append(text, fmt.Sprintf("Intact: %s, every byte read.", cli.Plural(v.Objects, "object")))
	case v.Intact:
		return append(text, fmt.Sprintf("Intact: %s. Records were not read; --read-all does that.", cli.Plural(v.Objects, "object")))
	}
	text = append(text, fmt.Sprintf("Damaged: %s.", cli.Plural(v.Damaged, "object")))
	shown := v.Damage[:min(len(v.Damage), gapsShown)]
	for _, d := range shown {
		what := "settings, offsets or the list of partitions"
		if d.Topic != "" && d.End > d.First {
			what = fmt.Sprintf("%s/%d, offsets %d to %d", d.Topic, d.Partition, d.First, d.End-1)
		} else if d.Topic != "" {
			what = fmt.Sprintf("%s/%d, no records", d.Topic, d.Partition)
		}
		if text = append(text, fmt.Sprintf("  %s: %s", what, d.Problem), "    "+d.Object); d.Repair != "" {
			text = append(text, "    "+d.Repair)
		}
	}
	text = append(text, notShown(v.Damaged, len(shown))...)
	if slices.ContainsFunc(v.Damage, func(d damageDoc) bool { return d.Repair == chronikapi.RepairedByNextBackup }) {
		text = append(text, "For a backup without this damage, run: chronikctl backup now")
	}
	return text
}
