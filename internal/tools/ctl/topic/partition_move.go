package topic

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/health"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

type moveOptions struct {
	out      cli.Output
	change   cli.Change
	replicas []int32
	from, to int32
	cancel   bool
	wait     bool
}

func partitionMoveCommand(app *cli.App) *cobra.Command {
	var o moveOptions
	cmd := &cobra.Command{
		Use: "move [TOPIC[:PARTITIONS]...] (--replicas ID,... | --from ID --to ID | --cancel)", Short: "Move replicas of partitions to other nodes",
		Long: `Move replicas of partitions to other nodes: to exactly the given ones, of which the first is the preferred leader, or from one node to
another. Clients are not interrupted, and the move continues if the command exits. ` + command.SelectionHelp + `
Without a topic, --from moves all replicas of the node, and --cancel ends all moves. To balance a cluster, use chronikctl cluster rebalance.`,
		Example: `  chronikctl partition move orders:0 --replicas 2,3,1 --dry-run
  chronikctl partition move orders --from 1 --to 4 --yes --wait
  chronikctl partition move --cancel --yes`,
		ValidArgsFunction: command.CompleteTopics(app),
		RunE: func(cmd *cobra.Command, args []string) error {
			some, err := command.ParseSelection(args)
			if err != nil {
				return err
			}
			kinds := 0
			for _, is := range []bool{len(o.replicas) > 0, o.from >= 0 || o.to >= 0, o.cancel} {
				if is {
					kinds++
				}
			}
			switch {
			case kinds != 1 || (o.from < 0) != (o.to < 0):
				return cli.Usagef("specify either --replicas, or --from and --to, or --cancel").WithNext("chronikctl partition move --help")
			case len(slices.Compact(slices.Sorted(slices.Values(o.replicas)))) < len(o.replicas):
				return cli.Usagef("--replicas names a node more than once")
			case slices.Contains(some.Topics(), metaclient.MetadataTopic):
				return cli.Usagef("%s cannot be moved: every node has a replica", metaclient.MetadataTopic)
			case len(o.replicas) > 0 && len(some) == 0:
				return cli.Usagef("--replicas requires a topic or partitions as arguments").WithNext("chronikctl partition move TOPIC:0 --replicas 2,3,1 --dry-run")
			}
			c, err := command.Connect(cmd.Context(), app)
			if err != nil {
				return err
			}
			defer c.Close()
			return movePartitions(cmd.Context(), app, c, &o, some)
		},
	}
	o.out.Register(cmd)
	o.change.Register(cmd)
	f := cmd.Flags()
	f.Int32SliceVar(&o.replicas, "replicas", nil, "the `nodes` of each partition, the preferred leader first")
	f.Int32Var(&o.from, "from", -1, "move replicas away from this `node`")
	f.Int32Var(&o.to, "to", -1, "move them to this `node`")
	f.BoolVar(&o.cancel, "cancel", false, "end moves in progress; partitions return to the nodes that they came from")
	f.BoolVar(&o.wait, "wait", false, "show the progress until all replicas have moved")
	_ = cmd.RegisterFlagCompletionFunc("from", command.CompleteFlag(command.CompleteNodeIDs(app)))
	_ = cmd.RegisterFlagCompletionFunc("to", command.CompleteFlag(command.CompleteNodeIDs(app)))
	_ = cmd.RegisterFlagCompletionFunc("replicas", command.CompleteList(command.CompleteNodeIDs(app)))
	return cmd
}

// moveRow is a partition that gets other replicas. To is nil to cancel a move.
type moveRow struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	From      []int32 `json:"from"`
	To        []int32 `json:"to"`
	Bytes     int64   `json:"bytes"` // to copy; -1 if unknown
	Result    string  `json:"result"`
	Error     string  `json:"error,omitempty"`

	offline bool // it has no leader
}

func movePartitions(parent context.Context, app *cli.App, c *metaclient.Client, o *moveOptions, some command.Selection) error {
	ctx, cancel := app.WithTimeout(parent)
	defer cancel()
	if len(some) == 0 {
		command.NoteFiltered(ctx, app, c, command.Topics)
	}
	rows, err := planMoves(ctx, c, o, some)
	if err != nil {
		return err
	}
	if err := checkMoves(ctx, app, c, o, rows); err != nil {
		return err
	}
	if len(rows) == 0 {
		if o.cancel {
			app.Hintf("no partitions are being moved")
		} else {
			app.Hintf("there is nothing to move")
		}
		return app.Print(&o.out, moveView(rows))
	}
	proceed, err := confirmMoves(app, o, rows)
	if err != nil {
		return err
	}
	if !proceed {
		return app.Print(&o.out, moveView(rows))
	}
	ctx, cancel = app.WithTimeout(parent) // the timeout does not include the time at the prompt
	defer cancel()
	if o.from >= 0 { // the plan may be based on the replicas during a move that has ended since
		ctx = kadm.ForbidAlterRf(ctx)
	}
	failed, code, err := startMoves(ctx, c, rows)
	if err != nil {
		return err
	}
	if o.wait && failed < len(rows) && !o.cancel {
		if err := awaitMoves(parent, app, c, rows); err != nil {
			return err
		}
		if diverted := countMoves(rows, "not moved"); diverted > 0 {
			failed, code = failed+diverted, max(code, cli.ExitFailed)
		}
	}
	if err := app.Print(&o.out, moveView(rows)); err != nil {
		return err
	}
	return command.PartlyFailed(failed, len(rows), code)
}

// checkMoves refuses moves to or from unknown nodes, and those that would fill a disk. It warns of nodes that should get no replicas,
// and of partitions that will depend on one rack.
func checkMoves(ctx context.Context, app *cli.App, c *metaclient.Client, o *moveOptions, rows []moveRow) error {
	if o.cancel {
		return nil
	}
	ids := o.replicas
	if o.from >= 0 {
		ids = []int32{o.from, o.to}
	}
	if err := c.RequireNodes(ctx, ids...); err != nil {
		return err
	}
	if !slices.ContainsFunc(rows, func(r moveRow) bool { return len(r.added()) > 0 || len(r.To) < len(r.From) }) {
		return nil
	}
	s, err := statusAfterMoves(ctx, c)
	if err != nil {
		return err
	}
	for _, n := range s.Nodes {
		switch {
		case !addsTo(rows, n.ID):
		case n.Leaving:
			app.Hintf("▲ node %d is being removed, so its new replicas will be moved away again", n.ID)
		case n.Cordoned:
			app.Hintf("▲ node %d is cordoned, and gets replicas nevertheless", n.ID)
		}
	}
	if warning := s.RackWarning(rackMoves(rows, 0)); warning != "" {
		app.Hintf("▲ %s", cli.Printable(warning))
	}
	return checkDiskLimit(s, rows)
}

// rackMoves returns moves as RackWarning takes them. minISR is 0 if it does not change.
func rackMoves(rows []moveRow, minISR int) []health.Move {
	moves := make([]health.Move, len(rows))
	for i, r := range rows {
		moves[i] = health.Move{Topic: r.Topic, From: r.From, To: r.To, MinISR: minISR}
	}
	return moves
}

// confirmMoves shows the moves and asks whether to start them, unless the flags decide that.
func confirmMoves(app *cli.App, o *moveOptions, rows []moveRow) (bool, error) {
	fewer, offline := 0, 0
	for _, r := range rows {
		if r.offline {
			offline++
		}
		if r.To != nil && len(r.To) < len(r.From) {
			fewer++
		}
	}
	if fewer > 0 {
		app.Hintf("▲ %s will have fewer replicas than now", cli.Plural(fewer, "partition"))
	}
	if offline > 0 {
		app.Hintf("▲ %s without a leader: no replica is copied or removed until there is one. See: %s", cli.Plural(offline, "partition"),
			cli.Ctl("partition status").With("--offline"))
	}
	if !o.change.Yes && !o.change.DryRun {
		if err := moveView(rows).Table.Write(app.Err, app.ErrStyle(), false); err != nil {
			return false, err
		}
	}
	return app.Confirm(o.change, fmt.Sprintf("Change the replicas of %s?", cli.Plural(len(rows), "partition")), "")
}

// planMoves returns the selected partitions whose replicas change.
func planMoves(ctx context.Context, c *metaclient.Client, o *moveOptions, some command.Selection) ([]moveRow, error) {
	var topics kadm.TopicDetails
	var err error
	if len(some) > 0 {
		if topics, err = c.RequireTopics(ctx, some.Topics()...); err == nil {
			_, err = some.Resolve(topics)
		}
	} else {
		topics, err = c.Admin().ListTopicsWithInternal(ctx)
		delete(topics, metaclient.MetadataTopic) // every node has a replica
	}
	if err != nil {
		return nil, metaclient.Explain("look up topics", err)
	}
	selected := kadm.TopicsSet{}
	topics.EachPartition(func(p kadm.PartitionDetail) {
		if some.Has(p.Topic, p.Partition) {
			selected.Add(p.Topic, p.Partition)
		}
	})
	moving, err := c.Admin().ListPartitionReassignments(ctx, selected)
	if err != nil {
		return nil, metaclient.Explain("list moves in progress", err)
	}
	set, rows := kadm.TopicsSet{}, []moveRow{}
	if o.cancel {
		for _, m := range moving.Sorted() {
			rows = append(rows, moveRow{Topic: m.Topic, Partition: m.Partition, From: m.Replicas, Bytes: -1, Result: "would be cancelled",
				offline: leaderless(topics[m.Topic].Partitions[m.Partition])})
		}
		return rows, nil
	}
	for _, id := range command.SortedPartitions(selected) {
		from := topics[id.Topic].Partitions[id.Partition].Replicas
		m, inProgress := moving[id.Topic][id.Partition]
		if inProgress { // it has its old and its new replicas, and must not keep both
			from = slices.DeleteFunc(slices.Clone(m.Replicas), func(n int32) bool { return slices.Contains(m.RemovingReplicas, n) })
		}
		repeated := inProgress && o.from < 0 // so that --wait waits for it
		if to := o.target(from); repeated || !slices.Equal(from, to) {
			rows = append(rows, moveRow{Topic: id.Topic, Partition: id.Partition, From: from, To: to, Bytes: -1, Result: "would be moved",
				offline: leaderless(topics[id.Topic].Partitions[id.Partition])})
			set.Add(id.Topic, id.Partition)
		}
	}
	sizes := partitionSizes(ctx, c, set)
	for i := range rows {
		rows[i].measure(sizes)
	}
	return rows, nil
}

// target returns the replicas that a partition should have instead of the given ones.
func (o *moveOptions) target(replicas []int32) []int32 {
	if o.from < 0 {
		return o.replicas
	}
	to := slices.Clone(replicas)
	if at := slices.Index(to, o.from); at >= 0 && !slices.Contains(to, o.to) {
		to[at] = o.to
	}
	return to
}

// countMoves returns the number of moves with a result.
func countMoves(rows []moveRow, result string) (n int) {
	for i := range rows {
		if rows[i].Result == result {
			n++
		}
	}
	return n
}

// measure sets how much has to be copied.
func (r *moveRow) measure(sizes map[command.PartitionID]int64) {
	size, ok := sizes[command.PartitionID{Topic: r.Topic, Partition: r.Partition}]
	if !ok {
		return
	}
	r.Bytes = size * int64(len(r.added()))
}

// added returns the nodes that get a replica.
func (r *moveRow) added() []int32 {
	return slices.DeleteFunc(slices.Clone(r.To), func(id int32) bool { return slices.Contains(r.From, id) })
}

// addsTo reports whether any of the moves gives a node a replica.
func addsTo(rows []moveRow, node int32) bool {
	return slices.ContainsFunc(rows, func(r moveRow) bool { return slices.Contains(r.added(), node) })
}

// partitionSizes returns the size of the largest replica of each partition, among the nodes that respond. A nil set stands for all.
func partitionSizes(ctx context.Context, c *metaclient.Client, set kadm.TopicsSet) map[command.PartitionID]int64 {
	return largestSizes(replicaSizes(ctx, c, set))
}

func largestSizes(replicas map[command.PartitionID]map[int32]int64) map[command.PartitionID]int64 {
	sizes := map[command.PartitionID]int64{}
	for id, byNode := range replicas {
		sizes[id] = largest(byNode)
	}
	return sizes
}

// replicaSizes returns the sizes of the replicas of each partition, by node. Nodes that do not respond are missing.
func replicaSizes(ctx context.Context, c *metaclient.Client, set kadm.TopicsSet) map[command.PartitionID]map[int32]int64 {
	return sizesIn(c.LogDirs(ctx, set))
}

func sizesIn(logDirs map[int32][]kmsg.DescribeLogDirsResponseDir) map[command.PartitionID]map[int32]int64 {
	sizes := map[command.PartitionID]map[int32]int64{}
	for node, dirs := range logDirs {
		for _, d := range dirs {
			for _, t := range d.Topics {
				for _, p := range t.Partitions {
					id := command.PartitionID{Topic: t.Topic, Partition: p.Partition}
					if sizes[id] == nil {
						sizes[id] = map[int32]int64{}
					}
					sizes[id][node] = max(sizes[id][node], p.Size)
				}
			}
		}
	}
	return sizes
}

func largest(byNode map[int32]int64) (size int64) {
	for _, n := range byNode {
		size = max(size, n)
	}
	return size
}

// startMoves requests the moves and sets their results.
func startMoves(ctx context.Context, c *metaclient.Client, rows []moveRow) (failed, code int, err error) {
	req := kadm.AlterPartitionAssignmentsReq{}
	for _, r := range rows {
		req.Assign(r.Topic, r.Partition, r.To)
	}
	resp, err := c.Admin().AlterPartitionAssignments(ctx, req)
	if err != nil {
		return 0, 0, metaclient.Explain("move partitions", err)
	}
	for i := range rows {
		r := &rows[i]
		a, ok := resp[r.Topic][r.Partition]
		switch {
		case !ok:
			r.Result, r.Error, failed, code = "failed", "missing from the cluster's response", failed+1, max(code, cli.ExitFailed)
		case r.To == nil && errors.Is(a.Err, kerr.NoReassignmentInProgress): // it has ended since it was listed
			r.Result = "already ended"
		case a.Err != nil:
			item := command.FailedItem("", a.Err, a.ErrMessage)
			r.Result, r.Error, failed, code = "failed", item.Error, failed+1, max(code, item.Code)
		case r.To == nil:
			r.Result = "cancelled"
		default:
			r.Result = "moving"
		}
	}
	return failed, code, nil
}

// awaitMoves waits until the moves have ended, and sets their results.
func awaitMoves(ctx context.Context, app *cli.App, c *metaclient.Client, rows []moveRow) error {
	set := kadm.TopicsSet{}
	for _, r := range rows {
		if r.Result == "moving" {
			set.Add(r.Topic, r.Partition)
		}
	}
	total := len(command.SortedPartitions(set))
	progress := app.NewProgress()
	defer progress.Clear()
	for {
		within, cancel := app.WithTimeout(ctx)
		moving, err := c.Admin().ListPartitionReassignments(within, set)
		cancel()
		switch left := len(moving.Sorted()); {
		case ctx.Err() != nil:
			progress.Clear()
			app.Hintf("the move continues on the server. To end it: %s", cli.Ctl("partition move", set.Topics()).With("--cancel"))
			return ctx.Err()
		case err != nil && metaclient.Code(err) != cli.ExitUnreachable:
			return metaclient.Explain("list moves in progress", err)
		case err == nil && left == 0:
			return finishMoves(ctx, app, c, rows)
		case err == nil:
			progress.Set("%s  %d of %s moved", cli.Bar(float64(total-left)/float64(total), 20), total-left, cli.Plural(total, "partition"))
		}
		_ = pause.For(ctx, 500*time.Millisecond) // the next round reports that ctx is done
	}
}

// finishMoves checks that the partitions have the replicas that were requested, because a move may have been cancelled. Metadata can lag
// behind the end of a move, so a difference only counts if it lasts.
func finishMoves(ctx context.Context, app *cli.App, c *metaclient.Client, rows []moveRow) error {
	ctx, cancel := app.WithTimeout(ctx)
	defer cancel()
	for began := time.Now(); ; {
		topics, err := c.Admin().ListTopicsWithInternal(ctx)
		if err != nil {
			return metaclient.Explain("look up topics", err)
		}
		final := time.Since(began) > metaclient.NodeProbeTimeout
		for i := range rows {
			switch r := &rows[i]; {
			case r.Result != "moving":
			case slices.Equal(topics[r.Topic].Partitions[r.Partition].Replicas, r.To):
				r.Result = "moved"
			case final:
				r.Result, r.Error = "not moved", "the move was cancelled or changed"
			}
		}
		if countMoves(rows, "moving") == 0 {
			return nil
		}
		if err := pause.For(ctx, 100*time.Millisecond); err != nil {
			return err
		}
	}
}

func moveView(rows []moveRow) cli.View {
	g := &cli.Grid{Empty: "no partitions", Columns: []cli.Column{{Title: "TOPIC"}, {Title: "PARTITION", Right: true}, {Title: "REPLICAS"}, {Title: "TO"}, {Title: "COPIES", Plain: "copies_bytes", Right: true}, {Title: "RESULT"}}}
	v := cli.View{Kind: "PartitionMoveResult", Doc: rows, Table: g}
	for _, r := range rows {
		result := cli.Cell{Text: r.Result}
		if r.Result == "moving" || r.Result == "moved" || r.Result == "cancelled" {
			result.Level = cli.LevelGood
		}
		if r.Error != "" {
			result = cli.Cell{Text: r.Result + ": " + r.Error, Level: cli.LevelBad}
		}
		g.Add(r.Topic, r.Partition, idList(r.From), idList(r.To), cli.BytesCell(r.Bytes), result)
		v.Names = append(v.Names, command.PartitionID{Topic: r.Topic, Partition: r.Partition}.String())
	}
	return v
}
