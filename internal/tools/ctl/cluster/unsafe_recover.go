package cluster

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/chronik-io/chronik/internal/cluster/recovery"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/storage/vfs"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
)

func NewUnsafeRecoverCommand(app *cli.App) *cobra.Command {
	var out cli.Output
	var change cli.Change
	var loss command.DataLoss
	var dir string
	var keep []int32
	cmd := &cobra.Command{
		Use: "unsafe-recover --dir DIR", Short: "Continue with one node when a majority of the voters is lost permanently",
		Long: `Continue with one node when a majority of the voters is lost permanently.

The command works on the data directory of a stopped node. It makes the node the only voter on the metadata. The disks of the other voters
are never accepted again with their data, because the cluster continues without them. Changes that only they have are lost.
If several nodes are left, stop all of them, run the command with --dry-run on each, and recover the one with the highest offset. Keep those
that were voters with --keep. Nodes that were not are kept anyway.
If a majority of the voters can be brought back, do that instead: nothing is lost then.`,
		Example: "  chronikctl unsafe-recover --dir /var/lib/chronik --dry-run\n  chronikctl unsafe-recover --dir /var/lib/chronik",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			plan, err := recovery.Read(dir, keep)
			if err != nil {
				return recoverError(dir, err)
			}
			for _, line := range recoveryPlan(plan) {
				app.Hintf("%s", line)
			}
			question := fmt.Sprintf("Make node %d the only voter?", plan.Self.NodeID)
			proceed, err := loss.Confirm(app, change, question, plan.ClusterID)
			if err != nil {
				return err
			}
			if proceed {
				if err := recovery.Run(dir, keep, plan); err != nil {
					return recoverError(dir, err)
				}
			}
			return app.Print(&out, recoveryView(plan, proceed))
		},
	}
	out.Register(cmd)
	change.Register(cmd)
	loss.Register(cmd)
	cmd.Flags().StringVar(&dir, "dir", "", "the data `directory` of the stopped node")
	cmd.Flags().Int32SliceVar(&keep, "keep", nil, "`ID`s of other voters that still have their disks and stay in the cluster")
	_ = cmd.MarkFlagRequired("dir") // fails only for a flag that does not exist
	return cmd
}

// recoveryPlan describes what a recovery keeps and what it loses.
func recoveryPlan(p *recovery.Plan) []string {
	at := ""
	if p.LastMs > 0 {
		at = " (" + time.UnixMilli(p.LastMs).Format("Mon Jan 2 15:04:05") + ")"
	}
	lines := []string{fmt.Sprintf("node %d has the metadata up to offset %d, epoch %d%s. What was changed after that on the others is lost", p.Self.NodeID, p.Offset, p.Epoch, at)}
	if p.FaultFrom >= 0 {
		lines = append(lines, fmt.Sprintf("its metadata log is damaged: changes from offset %d on may be missing", p.FaultFrom))
	}
	if n := len(p.Offline); n == 0 {
		lines = append(lines, "partitions whose in-sync replicas are all lost: none")
	} else {
		lines = append(lines, fmt.Sprintf("partitions whose in-sync replicas are all lost: %d (%s); they stay offline until you decide, or unclean.leader.election.enable does",
			n, shorten(p.Offline, 5)))
	}
	if n := len(p.Lost); n > 0 {
		lines = append(lines, fmt.Sprintf("partitions without any other replica, which lose ALL their records: %d (%s)", n, shorten(p.Lost, 5)))
	}
	if len(p.Offline) > 5 {
		lines = append(lines, "-o json lists all of them")
	}
	if len(p.Barred) == 0 {
		return append(lines, "there is no other voter to bar")
	}
	return append(lines, "bars "+votersText(p.Barred)+" permanently",
		"records that only these disks have are lost. How many is unknown: other replicas may have fallen out of sync after that offset")
}

func votersText(voters []metadata.Voter) string {
	names := make([]string, len(voters))
	for i, v := range voters {
		names[i] = fmt.Sprintf("%d (disk %s)", v.NodeID, shortDisk(v.DiskID))
	}
	if len(names) == 1 {
		return "node " + names[0]
	}
	return "nodes " + strings.Join(names[:len(names)-1], ", ") + " and " + names[len(names)-1]
}

// shorten lists a limited number of names, followed by the number of omitted ones.
func shorten(names []string, most int) string {
	if len(names) <= most {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most)
}

func recoveryView(p *recovery.Plan, done bool) cli.View {
	type doc struct {
		Node      int32            `json:"node"`
		Cluster   string           `json:"cluster"`
		Recovered bool             `json:"recovered"`
		Offset    int64            `json:"offset"`
		Epoch     uint64           `json:"epoch"`
		Barred    []metadata.Voter `json:"barred"`
		Offline   []string         `json:"offlinePartitions"`
		Lost      []string         `json:"lostPartitions"`
	}
	d := doc{p.Self.NodeID, p.ClusterID, done, p.Offset, p.Epoch, p.Barred, p.Offline, append([]string{}, p.Lost...)}
	if d.Offline == nil {
		d.Offline = []string{}
	}
	return cli.View{Kind: "Recovery", Doc: d, Names: []string{fmt.Sprintf("node/%d", p.Self.NodeID)}, Text: func(w io.Writer, _ cli.Style) error {
		if !done {
			return nil
		}
		text := fmt.Sprintf("● node %d is the only voter. Start it", p.Self.NodeID)
		for i, v := range p.Barred {
			if i == 0 {
				text += ", then replace the lost disks, or remove their nodes if enough others remain:"
			}
			text += fmt.Sprintf("\n    chronikctl cluster replace-disk %d   (or: remove-node %d --force)", v.NodeID, v.NodeID)
		}
		if p.HasStore {
			text += "\nUploads and backups stay stopped if the lost nodes have used the store since this node's last change. Check with:" +
				"\n    chronikctl store claim --dry-run"
		}
		_, err := fmt.Fprintln(w, text)
		return err
	}}
}

// recoverError adds the next step to an error of a recovery.
func recoverError(dir string, err error) error {
	var locked *vfs.LockedError
	e := &cli.Error{Code: cli.ExitFailed, What: "recover " + dir, Err: err}
	switch {
	case errors.As(err, &locked):
		e.Err, e.Next = fmt.Errorf("its node is running as process %d", locked.PID), "stop the node first"
	case errors.Is(err, recovery.ErrNotVoter):
		e.Code, e.Next = cli.ExitUsage, "--keep only takes nodes that vote; others are kept anyway"
	case errors.Is(err, recovery.ErrChanged):
		e.Next = "keep the node stopped, and run the command again"
	case errors.Is(err, fs.ErrNotExist):
		e.Next = "--dir is the data_dir of the node, the directory with meta.properties"
	}
	return e
}
