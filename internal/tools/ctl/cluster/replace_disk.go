package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/cluster/placement"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/ctl/topic"
	"github.com/chronik-io/chronik/internal/tools/health"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
	"github.com/chronik-io/chronik/internal/uuid"
)

type replaceOptions struct {
	out      cli.Output
	change   cli.Change
	loss     command.DataLoss
	wait     bool
	patience time.Duration
}

func replaceDiskCommand(app *cli.App) *cobra.Command {
	var o replaceOptions
	cmd := &cobra.Command{
		Use: "replace-disk ID", Short: "Replace the lost disk of a node with an empty one",
		Long: `Replace the lost disk of a node with an empty one.

Start the node on an empty directory first, or while the command waits. The cluster never accepts the old disk with its data again. The node
keeps its replicas and copies them from the others. If the old disk may have the only copy of some partitions, also of deleted topics that
can be restored, the command lists them and asks for the cluster's name. Those without another replica then begin again, empty.`,
		Example: "  chronikctl cluster replace-disk 2",
		Args:    cobra.ExactArgs(1), ValidArgsFunction: command.CompleteNodes(app),
		RunE: func(cmd *cobra.Command, args []string) error {
			id, err := command.NodeID(args[0])
			if err != nil {
				return err
			}
			c, err := command.Connect(cmd.Context(), app)
			if err != nil {
				return err
			}
			defer c.Close()
			return replaceDisk(cmd.Context(), app, c, &o, id)
		},
	}
	o.out.Register(cmd)
	o.change.Register(cmd)
	o.loss.Register(cmd)
	cmd.Flags().BoolVar(&o.wait, "wait", false, "show the progress until all replicas are complete")
	cmd.Flags().DurationVar(&o.patience, "patience", 10*time.Minute, "how long to wait until the node is started; a dry run does not wait")
	return cmd
}

func replaceDisk(ctx context.Context, app *cli.App, c *metaclient.Client, o *replaceOptions, id int32) error {
	req := &chronikapi.AddNodeRequest{NodeID: id, ReplaceDisk: true}
	found, err := findNode(ctx, app, c, req, o.change, o.patience)
	if err != nil {
		return err
	}
	only, err := onlyCopies(ctx, app, c, id, found)
	if err != nil {
		return err
	}
	barred := metadata.IsLostDisk(found.FormerDiskID)
	if barred {
		app.Hintf("unsafe-recover has barred the former disk of node %d. Disk %s takes its place", id, shortDisk(found.DiskID))
	} else {
		app.Hintf("disk %s of node %d will never be accepted again with its data. Disk %s takes its place", shortDisk(found.FormerDiskID), id, shortDisk(found.DiskID))
	}
	bytes := bytesOfNode(ctx, app, c, id)
	warnOfSmallDisk(app, id, found, bytes)
	proceed, err := confirmReplacement(ctx, app, c, o, id, copyNames(only), bytes, barred)
	if err != nil {
		return err
	}
	if !proceed {
		return admissible(id, found).print(app, &o.out)
	}
	req.Accepted = only
	if _, err := admitNode(ctx, app, c, req); err != nil {
		return err
	}
	var single kadm.TopicsSet
	for _, p := range only {
		if p.Single && !p.Trashed {
			single.Add(p.Topic, p.Partition)
		}
	}
	offline := restartEmpty(ctx, app, c, id, single) // the other partitions are repaired even if this fails
	result := &nodeResult{Node: id, Disk: uuid.UUID(found.DiskID).String(), text: fmt.Sprintf("● disk of node %d replaced", id)}
	wait := o.wait && offline == nil // a repair does not end while a partition has no leader
	err = result.start(ctx, app, c, &o.out, wait, &chronikapi.StartOperationRequest{Kind: "repair", NodeID: id, Reason: fmt.Sprintf("replace-disk %d", id)})
	if offline == nil || ctx.Err() != nil {
		return err
	}
	return &cli.Error{Code: cli.ExitPartial, What: "the disk was replaced, but partitions without another replica have no leader", Err: errors.Join(offline, err),
		Next: cli.Ctl("partition elect --unclean", slices.Sorted(maps.Keys(single))).String()}
}

// restartEmpty makes the node the leader of partitions whose only replica was on its lost disk. For partitions with other replicas that is
// left to the operator, because those may still have records.
func restartEmpty(parent context.Context, app *cli.App, c *metaclient.Client, id int32, partitions kadm.TopicsSet) error {
	if len(partitions) == 0 {
		return nil
	}
	if err := awaitBroker(parent, app, c, id); err != nil {
		return err
	}
	ctx, cancel := app.WithTimeout(parent)
	defer cancel()
	return metaclient.Retry(ctx, func() error {
		resp, err := c.Admin().ElectLeaders(ctx, kadm.ElectLiveReplica, partitions)
		for _, topic := range resp {
			for _, r := range topic {
				if !errors.Is(r.Err, kerr.ElectionNotNeeded) {
					err = cmp.Or(err, r.Err)
				}
			}
		}
		return err
	})
}

// confirmReplacement asks whether to replace a disk. If some partitions exist only on that disk, the user must type the cluster's name.
// bytes is what the node has to copy, -1 if unknown. barred means that the cluster already refuses that disk.
func confirmReplacement(ctx context.Context, app *cli.App, c *metaclient.Client, o *replaceOptions, id int32, only []string, bytes int64, barred bool) (proceed bool, err error) {
	question := fmt.Sprintf("Replace the disk of node %d?", id)
	if len(only) == 0 {
		toCopy := ""
		if bytes >= 0 {
			toCopy = ". To copy: " + copying(bytes)
		}
		app.Hintf("only copy on the lost disk: none%s", toCopy)
		return app.Confirm(o.change, question, "")
	}
	app.Hintf("only copy on the lost disk: %s", shorten(only, 10))
	if !barred {
		app.Hintf("is the disk mounted? These partitions lose their data without it")
	}
	name, err := command.ClusterName(ctx, app, c)
	if err != nil {
		return false, err
	}
	return o.loss.Confirm(app, o.change, question, name)
}

// bytesOfNode returns the size of the replicas that are assigned to a node, -1 if it is unknown.
func bytesOfNode(ctx context.Context, app *cli.App, c *metaclient.Client, id int32) int64 {
	r, err := requestOperation(ctx, app, c, &chronikapi.StartOperationRequest{Kind: "rebalance", NodeID: -1}, true)
	if err == nil {
		for i := range r.Nodes {
			if r.Nodes[i].NodeID == id {
				return r.Nodes[i].BytesBefore
			}
		}
	}
	return -1
}

// warnOfSmallDisk warns if bytes would fill the new disk of a node beyond the limit that plans have (G9). That is no reason to refuse: with
// disks of one size, a full cluster could then never restore its redundancy.
func warnOfSmallDisk(app *cli.App, id int32, disk *chronikapi.AddNodeResponse, bytes int64) {
	percent := topic.PercentWith(&health.Node{FreeBytes: disk.FreeBytes, TotalBytes: disk.TotalBytes}, bytes)
	if bytes > 0 && percent > placement.DiskLimitPercent {
		app.Hintf("▲ %s would fill the new disk to %.0f %% (limit of plans: %d %%). Start node %d on a larger disk, or move replicas off it: chronikctl partition move --from %d --to NODE",
			cli.Bytes(bytes), math.Ceil(percent), placement.DiskLimitPercent, id, id)
	}
}

// copying returns a size, and how long a node takes to receive it if its disk and network are otherwise idle.
func copying(bytes int64) string {
	text := cli.Bytes(bytes)
	if d := time.Duration(float64(bytes) / (100 << 20) * float64(time.Second)); d >= time.Minute {
		text += ", about " + cli.Age(d)
	}
	return text
}

// onlyCopies returns the partitions that no other node has in sync. An earlier controller does not list them, so they are taken from the
// image, which unlike Metadata has all topics.
func onlyCopies(parent context.Context, app *cli.App, c *metaclient.Client, id int32, found *chronikapi.AddNodeResponse) (only []chronikapi.OnlyCopy, err error) {
	if found.Guarded {
		return found.OnlyCopies, nil
	}
	ctx, cancel := app.WithTimeout(parent)
	defer cancel()
	base, err := c.GetImage(ctx, math.MaxInt64)
	if err != nil {
		return nil, &cli.Error{Code: cli.ExitCode(err), What: fmt.Sprintf("cannot tell what is lost with the disk of node %d", id), Err: err,
			Next: "chronikctl status   (nothing has changed)"}
	}
	for _, p := range base.Image.OnlyCopies(id) {
		only = append(only, chronikapi.OnlyCopy(p))
	}
	return only, nil
}

// copyNames returns the names of partitions for a plan.
func copyNames(only []chronikapi.OnlyCopy) []string {
	names := make([]string, len(only))
	for i, c := range only {
		if names[i] = fmt.Sprintf("%s-%d", c.Topic, c.Partition); c.Trashed {
			names[i] += " (in the trash)"
		}
	}
	return names
}
