package topic

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/chronik-io/chronik/internal/storage/vfs"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
	"github.com/chronik-io/chronik/internal/tools/metaclient/replicacheck"
)

func partitionVerifyCommand(app *cli.App) *cobra.Command {
	var out cli.Output
	var dirs []string
	cmd := &cobra.Command{
		Use: "verify [TOPIC...]", Short: "Compare the logs of all replicas",
		Long: `Compare the logs of all replicas, for the given topics or for all.

Without --dir, each node reads and verifies its own log below the high watermark. An in-sync replica must have all committed records. One
that is not in sync is compared up to the high watermark that it has received. Of a compacted topic, the records are compared where all
replicas have compacted them. In other parts with gaps, a replica is equal if it has the same batches, and otherwise unchecked.
With --dir, given once for each node, the command reads the data directories of stopped nodes with the server's recovery code, without
changing them. It fails if a node is running.
The exit code is 0 if all replicas are equal, 10 if one differs, is damaged or lacks records, and 5 if one could not be read or compared.`,
		Example:           "  chronikctl partition verify\n  chronikctl partition verify orders -o json\n  chronikctl partition verify --dir node1/data --dir node2/data --dir node3/data",
		ValidArgsFunction: command.CompleteTopics(app),
		RunE: func(cmd *cobra.Command, topics []string) error {
			r, err := verifyReplicas(cmd.Context(), app, dirs, topics)
			if err != nil {
				return err
			}
			if err := app.Print(&out, replicaView(r, out.Format == cli.Wide)); err != nil {
				return err
			}
			if hasDamage(r) && len(dirs) == 0 {
				app.Hintf("next: chronikctl status   (names the remedy for the damage)")
			} else if hasDamage(r) {
				app.Hintf("next: see docs/operations.md, Damage")
			}
			switch r.Verdict {
			case replicacheck.Equal:
				return nil
			case replicacheck.Unchecked:
				return cli.SilentExit(cli.ExitPartial)
			}
			return cli.SilentExit(cli.ExitNo)
		},
	}
	out.Register(cmd)
	cmd.Flags().StringArrayVar(&dirs, "dir", nil, "compare this data `directory` of a stopped node with the others given; once for each")
	return cmd
}

func verifyReplicas(ctx context.Context, app *cli.App, dirs, topics []string) (*replicacheck.Report, error) {
	if len(dirs) == 0 {
		c, err := command.Connect(ctx, app)
		if err != nil {
			return nil, err
		}
		defer c.Close()
		tctx, cancel := app.WithTimeout(ctx)
		defer cancel()
		if _, err := c.Admin().BrokerMetadata(tctx); err != nil {
			return nil, metaclient.Explain("list brokers", err)
		}
		if len(topics) == 0 {
			command.NoteFiltered(tctx, app, c, command.Topics)
		}
		return replicacheck.Cluster(ctx, c, topics...) // has no overall timeout; a node can delay it by one request at most
	}
	r, err := replicacheck.Directories(dirs, topics...)
	var locked *vfs.LockedError
	if errors.As(err, &locked) {
		return nil, &cli.Error{Code: cli.ExitFailed, What: "read " + locked.Dir, Err: fmt.Errorf("its node is running as process %d", locked.PID),
			Next: "stop the node, or run the command without --dir"}
	}
	return r, command.Unreadable("a directory cannot be read", err)
}

var verdictLevels = map[replicacheck.Verdict]cli.Level{replicacheck.Equal: cli.LevelGood, replicacheck.Unchecked: cli.LevelWarn,
	replicacheck.Short: cli.LevelBad, replicacheck.Damaged: cli.LevelBad, replicacheck.Differs: cli.LevelBad}

// replicaView returns one row for each partition, or for each replica if wide is set or the format is machine-readable.
func replicaView(r *replicacheck.Report, wide bool) cli.View {
	flat := &cli.Grid{Columns: []cli.Column{{Title: "TOPIC"}, {Title: "PARTITION", Right: true}, {Title: "NODE", Right: true}, {Title: "ISR"}, {Title: "EPOCH", Right: true}, {Title: "START", Right: true},
		{Title: "END", Right: true}, {Title: "COMPARED", Right: true}, {Title: "BATCHES", Right: true}, {Title: "CHECKSUM"}, {Title: "STATE"}, {Title: "DETAIL"}}}
	v := cli.View{Kind: "ReplicaVerification", Doc: r, Table: flat}
	for i := range r.Partitions {
		p := &r.Partitions[i]
		v.Names = append(v.Names, fmt.Sprintf("partition/%s-%d", p.Topic, p.Partition))
		for _, x := range p.Replicas {
			in := "out"
			if x.InSync {
				in = "in"
			}
			flat.Add(p.Topic, p.Partition, x.Node, in, x.LeaderEpoch, x.StartOffset, x.EndOffset, x.ComparedTo, x.Batches, x.Checksum,
				cli.Cell{Text: string(x.Verdict), Level: verdictLevels[x.Verdict]}, x.Detail)
		}
	}
	if !wide {
		v.Text = func(w io.Writer, st cli.Style) error { return writeReplicas(w, st, r) }
	}
	return v
}

// writeReplicas prints one line for each partition, and the problems of replicas below.
func writeReplicas(w io.Writer, st cli.Style, r *replicacheck.Report) error {
	var b strings.Builder
	verdict := string(r.Verdict)
	if r.Verdict == replicacheck.Equal && !compared(r) {
		verdict = "sound"
	}
	fmt.Fprintf(&b, "%s   %s\n%s\n\n", st.Bold(st.Mark(verdictLevels[r.Verdict], strings.ToUpper(verdict))), r.Source, st.Dim(comparedLine(r)))
	g := &cli.Grid{Empty: "no partitions", Columns: []cli.Column{{Title: "TOPIC"}, {Title: "PARTITION", Right: true}, {Title: "LEADER", Right: true}, {Title: "FROM", Right: true},
		{Title: "TO", Right: true}, {Title: "BATCHES", Right: true}, {Title: "CHECKSUM"}, {Title: "REPLICAS"}, {Title: "STATE"}}}
	empty := 0
	for i := range r.Partitions {
		p := &r.Partitions[i]
		if p.Verdict == replicacheck.Equal && p.From == p.To && p.Uncompared() == 0 && len(r.Partitions) > 10 {
			empty++
			continue
		}
		checksum, n := "-", "-"
		var ids []int32
		for _, x := range p.Replicas {
			ids = append(ids, x.Node)
			if checksum == "-" && x.ComparedTo >= 0 {
				checksum, n = x.Checksum, cli.Count(x.Batches)
			}
		}
		from, to := command.CountOrDash(p.From), command.CountOrDash(p.To)
		if p.From == p.To && p.Verdict != replicacheck.Equal { // nothing was read, so it may not be empty
			from, to, n, checksum = "-", "-", "-", "-"
		}
		g.Add(p.Topic, p.Partition, command.LeaderOf(p.Leader), from, to, n, checksum, idList(ids),
			cli.Cell{Text: string(p.Verdict), Level: verdictLevels[p.Verdict]})
	}
	if err := g.Write(&b, st, false); err != nil {
		return err
	}
	if empty > 0 {
		b.WriteString(st.Dim(fmt.Sprintf("and %s without records", cli.Plural(empty, "partition"))) + "\n")
	}
	writeReplicaTrouble(&b, st, r)
	_, err := io.WriteString(w, b.String())
	return err
}

// hasDamage reports whether any replica is damaged.
func hasDamage(r *replicacheck.Report) bool {
	return slices.ContainsFunc(r.Partitions, func(p replicacheck.Partition) bool {
		return slices.ContainsFunc(p.Replicas, func(x replicacheck.Replica) bool { return x.Verdict == replicacheck.Damaged })
	})
}

// compared reports whether any partition has replicas to compare.
func compared(r *replicacheck.Report) bool {
	return slices.ContainsFunc(r.Partitions, func(p replicacheck.Partition) bool { return len(p.Replicas) > 1 })
}

// comparedLine returns how much was compared, and on how many replicas.
func comparedLine(r *replicacheck.Report) string {
	replicas, whole, missing := 0, 0, 0
	for i := range r.Partitions {
		p := &r.Partitions[i]
		equal := 0
		for _, x := range p.Replicas {
			if x.Verdict == replicacheck.Equal && x.ComparedTo == p.To {
				equal++
			}
		}
		replicas += len(p.Replicas)
		missing += len(p.Replicas) - equal
		if equal == len(p.Replicas) {
			whole++
		}
	}
	line := fmt.Sprintf("%s · %s · %s", cli.Plural(len(r.Partitions), "partition"), cli.Plural(replicas, "replica"), batches(r.Batches))
	switch {
	case len(r.Partitions) == 0:
		return line
	case !compared(r) && r.Verdict != replicacheck.Equal:
		return fmt.Sprintf("%s read; %s not verified to the end", line, cli.Plural(missing, "replica"))
	case !compared(r):
		return line + "; checksums verified, but there is one replica of each and nothing to compare it with"
	case missing == 0:
		return line + ", each on every replica"
	}
	return fmt.Sprintf("%s; %d of %s compared on every replica, %s compared partly or not at all", line, whole, cli.Plural(len(r.Partitions), "partition"), cli.Plural(missing, "replica"))
}

func writeReplicaTrouble(b *strings.Builder, st cli.Style, r *replicacheck.Report) {
	title := "\n" + st.Bold("why") + "\n"
	for i := range r.Partitions {
		p := &r.Partitions[i]
		for _, x := range p.Replicas {
			if x.Verdict == replicacheck.Equal {
				continue
			}
			fmt.Fprintf(b, "%s  %s\n", title, st.Mark(verdictLevels[x.Verdict], cli.Printable(fmt.Sprintf("%s-%d on node %d is %s: %s", p.Topic, p.Partition, x.Node, verdictWords[x.Verdict], x.Detail))))
			title = ""
		}
	}
	for _, n := range r.Notes {
		fmt.Fprintf(b, "  %s\n", st.Dim(cli.Printable(n)))
	}
}

var verdictWords = map[replicacheck.Verdict]string{replicacheck.Unchecked: "unchecked", replicacheck.Short: "short", replicacheck.Damaged: "damaged", replicacheck.Differs: "different"}

func batches(n int64) string {
	if n == 1 {
		return "1 batch"
	}
	return cli.Count(n) + " batches"
}
