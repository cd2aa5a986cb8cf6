package topic

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/chronik-io/chronik/internal/cluster/placement"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/ctl/settings"
	"github.com/chronik-io/chronik/internal/tools/health"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

type alterOptions struct {
	out         cli.Output
	change      cli.Change
	partitions  int
	add         int
	replication int
	configs     []string
	unset       []string
}

func topicAlterCommand(app *cli.App) *cobra.Command {
	var o alterOptions
	cmd := &cobra.Command{
		Use: "alter TOPIC...", Short: "Change the partitions, replicas and settings of topics",
		Long: `Change the partitions, replicas and settings of topics, with the flags of topic create.

Adding partitions cannot be undone, and records with the same key go to another partition afterwards. New replicas are placed on the nodes
with the fewest that have room, over all racks, and copied while clients continue. The settings change first, then the partitions, then the replicas.`,
		Example: `  chronikctl topic alter orders -c retention.ms=14d --yes
  chronikctl topic alter orders -r 2 --dry-run
  chronikctl topic alter orders payments -p 12 -r 3 --yes`,
		Args: cobra.MinimumNArgs(1), ValidArgsFunction: command.CompleteTopics(app),
		RunE: func(cmd *cobra.Command, args []string) error {
			if o.partitions < 1 && o.replication < 1 && len(o.configs) == 0 && len(o.unset) == 0 {
				return cli.Usagef("nothing to change: specify -p, -r, -c or --unset").WithNext("chronikctl topic alter --help")
			}
			return alterTopics(cmd.Context(), app, &o, command.TopicNames(args))
		},
	}
	o.out.Register(cmd)
	o.change.Register(cmd)
	f := cmd.Flags()
	f.IntVarP(&o.partitions, "partitions", "p", 0, "the new number of partitions of each topic, which must not be lower")
	f.IntVarP(&o.replication, "replication-factor", "r", 0, "the new number of replicas of each partition")
	f.StringArrayVarP(&o.configs, "topic-config", "c", nil, "a topic setting, `key=value`; can be repeated")
	f.StringArrayVar(&o.unset, "unset", nil, "reset a topic `setting` to its default; can be repeated")
	_ = cmd.RegisterFlagCompletionFunc("topic-config", completeTopicSettings("="))
	_ = cmd.RegisterFlagCompletionFunc("unset", completeTopicSettings(""))
	return cmd
}

// completeTopicSettings completes the names of topic settings followed by suffix.
func completeTopicSettings(suffix string) cobra.CompletionFunc {
	return func(cmd *cobra.Command, _ []string, prefix string) ([]string, cobra.ShellCompDirective) {
		return settings.CompleteSettings(nil, suffix)(cmd, []string{"topic/"}, prefix)
	}
}

func topicAddPartitionsCommand(app *cli.App) *cobra.Command {
	var o alterOptions
	cmd := &cobra.Command{
		Use: "add-partitions TOPIC... -n N", Short: "Add partitions to topics",
		Long: `Add partitions to topics.

This cannot be undone, and records with the same key go to another partition afterwards.`,
		Example: "  chronikctl topic add-partitions orders -n 3 --dry-run\n  chronikctl topic add-partitions orders -n 3 --yes",
		Args:    cobra.MinimumNArgs(1), ValidArgsFunction: command.CompleteTopics(app),
		RunE: func(cmd *cobra.Command, args []string) error {
			if o.add < 1 {
				return cli.Usagef("-n, --num must be at least 1: the partitions to add to each topic")
			}
			return alterTopics(cmd.Context(), app, &o, command.TopicNames(args))
		},
	}
	o.out.Register(cmd)
	o.change.Register(cmd)
	cmd.Flags().IntVarP(&o.add, "num", "n", 0, "partitions to add to each topic")
	return cmd
}

// topicChange is what changes in one topic.
type topicChange struct {
	topic      kadm.TopicDetail
	partitions int // the new number, 0 for no change
	factor     int // the new number of replicas, 0 for no change
	moves      []moveRow
	configs    []settings.ConfigChange
	racks      string // a warning about the moves
}

// minISR returns the new min.insync.replicas, 0 if it does not change or is not known.
func (ch *topicChange) minISR() (n int) {
	for _, c := range ch.configs {
		if c.Name == "min.insync.replicas" && c.To != nil {
			n, _ = strconv.Atoi(*c.To) // the cluster has accepted it
		}
	}
	return n
}

func (ch *topicChange) none() bool {
	return ch.partitions == 0 && len(ch.moves) == 0 && len(ch.configs) == 0
}

// text describes the change in words.
func (ch *topicChange) text() string {
	var parts []string
	for _, c := range ch.configs {
		parts = append(parts, fmt.Sprintf("%s %s -> %s", c.Name, settings.WithUnits(c.Name, c.From), settings.WithUnits(c.Name, c.To)))
	}
	if ch.partitions > 0 {
		parts = append(parts, fmt.Sprintf("%d -> %d partitions", len(ch.topic.Partitions), ch.partitions))
	}
	if len(ch.moves) > 0 {
		m, bytes := ch.moves[0], int64(0)
		for _, r := range ch.moves {
			bytes += max(0, r.Bytes)
		}
		s := fmt.Sprintf("%d -> %d replicas", len(m.From), len(m.To))
		if bytes > 0 {
			s += ", " + cli.Bytes(bytes) + " to copy"
		}
		parts = append(parts, s)
	}
	return strings.Join(parts, "; ")
}

func alterTopics(parent context.Context, app *cli.App, o *alterOptions, names []string) error {
	slices.Sort(names)
	names = slices.Compact(names)
	c, err := command.Connect(parent, app)
	if err != nil {
		return err
	}
	defer c.Close()
	ctx, cancel := app.WithTimeout(parent)
	defer cancel()
	alter, err := o.settings()
	if err != nil {
		return err
	}
	plan, err := planAlter(ctx, c, o, alter, names)
	if err != nil {
		return err
	}
	if err := settings.Warn(ctx, app, c, []metaclient.Resource{{Topic: names[0]}}, alter); err != nil {
		return err
	}
	results := make([]command.ItemResult, len(plan))
	word, changed := "", 0
	var configs []settings.ConfigChange
	for i := range plan {
		ch := &plan[i]
		results[i] = command.ItemResult{Name: ch.topic.Topic, Result: "would be changed", Detail: ch.text()}
		if ch.none() {
			results[i].Result = "unchanged"
			continue
		}
		changed++
		configs = append(configs, ch.configs...)
		if !o.change.Yes && !o.change.DryRun {
			app.Hintf("  - topic %s: %s", ch.topic.Topic, ch.text())
		}
		if ch.racks != "" {
			app.Hintf("▲ topic %s: %s", ch.topic.Topic, cli.Printable(ch.racks))
		}
		if word == "" && slices.ContainsFunc(ch.configs, func(r settings.ConfigChange) bool { return r.DeletesRecords() }) {
			app.Hintf("the records that %s no longer keeps will be deleted", ch.topic.Topic)
			if word, err = command.ClusterName(ctx, app, c); err != nil {
				return err
			}
		}
	}
	if changed == 0 {
		return finishItems(app, &o.out, "TopicAlterResult", results)
	}
	settings.WarnOfLosses(app, configs)
	proceed, err := app.Confirm(o.change, fmt.Sprintf("Change %s?", cli.Plural(changed, "topic")), word)
	if err != nil {
		return err
	}
	if proceed {
		for i := range plan {
			if !plan[i].none() {
				results[i] = plan[i].apply(parent, app, c, alter)
			}
		}
	}
	return finishItems(app, &o.out, "TopicAlterResult", results)
}

// settings returns the changes requested with -c and --unset.
func (o *alterOptions) settings() ([]kadm.AlterConfig, error) {
	set, err := parseConfigs(o.configs)
	if err != nil {
		return nil, err
	}
	alter := assignments(set)
	for _, name := range o.unset {
		if _, ok := set[name]; ok {
			return nil, cli.Usagef("%s is both set and unset", name)
		}
		alter = append(alter, kadm.AlterConfig{Op: kadm.DeleteConfig, Name: name})
	}
	return alter, nil
}

// assignments returns the changes that set the values, sorted by name.
func assignments(values map[string]*string) []kadm.AlterConfig {
	var alter []kadm.AlterConfig
	for _, name := range command.SortedTopics(values) {
		alter = append(alter, kadm.AlterConfig{Op: kadm.SetConfig, Name: name, Value: values[name]})
	}
	return alter
}

func planAlter(ctx context.Context, c *metaclient.Client, o *alterOptions, alter []kadm.AlterConfig, names []string) ([]topicChange, error) {
	topics, err := c.RequireTopics(ctx, names...)
	if err != nil {
		return nil, err
	}
	var status *health.Status
	if o.replication > 0 {
		if status, err = statusAfterMoves(ctx, c); err != nil {
			return nil, err
		}
	}
	plan := make([]topicChange, len(names))
	for i, n := range names {
		ch := topicChange{topic: topics[n], factor: o.replication}
		have := len(ch.topic.Partitions)
		switch {
		case o.add > math.MaxInt32-have || o.partitions > math.MaxInt32:
			return nil, cli.Usagef("topic %s cannot have that many partitions", n)
		case o.add > 0:
			ch.partitions = have + o.add
		case o.partitions > have:
			ch.partitions = o.partitions
		case o.partitions > 0 && o.partitions < have:
			return nil, cli.Failf("topic %s has %s; partitions cannot be removed", n, cli.Plural(have, "partition")).WithNext("create a new topic with fewer partitions")
		}
		if ch.partitions > 0 && o.change.DryRun {
			if err := validatePartitions(ctx, c, n, ch.partitions); err != nil {
				return nil, err
			}
		}
		if len(alter) > 0 {
			if ch.configs, err = settings.PlanConfigs(ctx, c, []metaclient.Resource{{Topic: n}}, alter); err != nil {
				return nil, err
			}
			ch.configs = slices.DeleteFunc(ch.configs, settings.ConfigChange.Unchanged)
		}
		if o.replication > 0 {
			if ch.moves, err = planFactor(ctx, c, status, ch.topic, o.replication); err != nil {
				return nil, err
			}
			ch.racks = status.RackWarning(rackMoves(ch.moves, ch.minISR()))
		}
		plan[i] = ch
	}
	return plan, nil
}

// validatePartitions asks the cluster whether a topic can have so many partitions.
func validatePartitions(ctx context.Context, c *metaclient.Client, topic string, partitions int) error {
	resp, err := c.Admin().ValidateUpdatePartitions(ctx, partitions, topic)
	if err == nil {
		err = resp.Error()
	}
	if err != nil {
		item := command.FailedItem(topic, err, resp[topic].ErrMessage)
		return &cli.Error{Code: item.Code, What: fmt.Sprintf("topic %s: %s", topic, item.Error)}
	}
	return nil
}

// planFactor returns the moves that give a topic another replication factor, and reserves their space in s.
func planFactor(ctx context.Context, c *metaclient.Client, s *health.Status, t kadm.TopicDetail, factor int) ([]moveRow, error) {
	set := kadm.TopicsSet{}
	set.Add(t.Topic, t.Partitions.Numbers()...)
	rows, err := planReplicas(s, t, factor, partitionSizes(ctx, c, set))
	if err == nil {
		err = checkDiskLimit(s, rows)
	}
	reserve(s, arriving(rows))
	return rows, err
}

// planReplicas chooses the replicas of each partition for another replication factor. It takes a node without room only if there is no other.
func planReplicas(s *health.Status, t kadm.TopicDetail, factor int, sizes map[command.PartitionID]int64) ([]moveRow, error) {
	load, added, nodes := map[int32]int{}, map[int32]int64{}, map[int32]*health.Node{}
	var open []int32
	racks, uncordoned := placement.Racks{}, 0
	for i, n := range s.Nodes {
		nodes[n.ID], racks[n.ID] = &s.Nodes[i], n.Rack
		if n.State == health.Up && (n.Address != "" || n.Unlisted) && !n.Leaving {
			open = append(open, n.ID)
			if !n.Cordoned {
				uncordoned++
			}
		}
	}
	for i := range s.Partitions {
		p := &s.Partitions[i]
		if p.Topic == t.Topic && len(p.Adding) > 0 { // its replicas include both the old and the new ones
			return nil, cli.Failf("the replication factor cannot change while %s-%d is moving", p.Topic, p.Partition).
				WithNext("wait until it has moved, or: %s", cli.Ctl("partition move", p.Topic).With("--cancel"))
		}
		for _, id := range p.Replicas {
			load[id]++
		}
	}
	if factor > uncordoned {
		return nil, cli.Failf("%s are not possible: only %s can get replicas", cli.Plural(factor, "replica"), cli.Plural(uncordoned, "node")).WithNext("chronikctl status")
	}
	var rows []moveRow
	for _, p := range t.Partitions.Sorted() {
		to, size := slices.Clone(p.Replicas), sizes[command.PartitionID{Topic: t.Topic, Partition: p.Partition}]
		for len(to) > factor {
			last := surplusReplica(to, p.ISR, racks, factor)
			load[to[last]]--
			to = slices.Delete(to, last, last+1)
		}
		for len(to) < factor {
			best := bestNode(open, to, racks, nodes, load, func(id int32) int64 { return added[id] + size })
			load[best]++
			added[best] += size
			to = append(to, best)
		}
		if !slices.Equal(to, p.Replicas) {
			row := moveRow{Topic: t.Topic, Partition: p.Partition, From: p.Replicas, To: to, Bytes: -1}
			row.measure(sizes)
			rows = append(rows, row)
		}
	}
	return rows, nil
}

// surplusReplica returns the index of the replica to drop on the way to a factor: one in the most crowded rack (Z3), then one that is not in
// sync, then the last.
func surplusReplica(replicas, isr []int32, racks placement.Racks, factor int) (at int) {
	most := -1
	for i, id := range replicas {
		rank := 0
		if factor > 1 {
			rank = 2 * racks.Crowding(id, replicas)
		}
		if !slices.Contains(isr, id) {
			rank++
		}
		if rank >= most {
			at, most = i, rank
		}
	}
	return at
}

// bestNode returns the open node for another replica: one with room for the bytes that it would get, then in the rack with the fewest of the
// replicas, then with the lowest load. A cordoned node is taken only if it alone adds a rack.
func bestNode(open, replicas []int32, racks placement.Racks, nodes map[int32]*health.Node, load map[int32]int, bytes func(id int32) int64) int32 {
	excess := func(id int32) float64 { return max(0, PercentWith(nodes[id], bytes(id))-placement.DiskLimitPercent) }
	shared := func(id int32) int {
		if nodes[id].Cordoned {
			return 1
		}
		return 2 * racks.Crowding(id, replicas)
	}
	others := slices.DeleteFunc(slices.Clone(open), func(id int32) bool {
		return slices.Contains(replicas, id) || nodes[id].Cordoned && racks.Crowding(id, replicas) > 0
	})
	return slices.MinFunc(others, func(a, b int32) int {
		return cmp.Or(cmp.Compare(excess(a), excess(b)), cmp.Compare(shared(a), shared(b)), cmp.Compare(load[a], load[b]), cmp.Compare(a, b))
	})
}

// apply makes the change, and stops at the first step that fails.
func (ch *topicChange) apply(parent context.Context, app *cli.App, c *metaclient.Client, alter []kadm.AlterConfig) command.ItemResult {
	ctx, cancel := app.WithTimeout(parent)
	defer cancel()
	name := ch.topic.Topic
	if len(ch.configs) > 0 {
		if err := c.AlterConfigs(ctx, metaclient.Resource{Topic: name}, alter, false); err != nil {
			return command.ItemResult{Name: name, Result: "failed", Error: err.Error(), Code: metaclient.Code(err)}
		}
	}
	if ch.partitions > 0 {
		resp, err := c.Admin().UpdatePartitions(ctx, ch.partitions, name)
		if err == nil {
			err = resp.Error()
		}
		if err != nil {
			return command.FailedItem(name, err, resp[name].ErrMessage)
		}
	}
	if ch.partitions > 0 && len(ch.moves) > 0 { // the new partitions have the old number of replicas
		if err := ch.planAgain(ctx, c); err != nil {
			return command.ItemResult{Name: name, Result: "failed", Error: err.Error(), Code: metaclient.Code(err)}
		}
	}
	if len(ch.moves) > 0 {
		failed, code, err := startMoves(ctx, c, ch.moves)
		if err != nil {
			return command.ItemResult{Name: name, Result: "failed", Error: err.Error(), Code: metaclient.Code(err)}
		}
		if failed > 0 {
			i := slices.IndexFunc(ch.moves, func(r moveRow) bool { return r.Error != "" })
			return command.ItemResult{Name: name, Result: "failed", Error: fmt.Sprintf("replicas of %d of %s: %s", failed, cli.Plural(len(ch.moves), "partition"), ch.moves[i].Error), Code: code}
		}
	}
	return command.ItemResult{Name: name, Result: "changed", Detail: ch.text()}
}

// planAgain chooses the replicas of all partitions after some were added.
func (ch *topicChange) planAgain(ctx context.Context, c *metaclient.Client) error {
	topics, err := c.RequireTopics(ctx, ch.topic.Topic)
	if err != nil {
		return err
	}
	status, err := statusAfterMoves(ctx, c)
	if err != nil {
		return err
	}
	ch.moves, err = planFactor(ctx, c, status, topics[ch.topic.Topic], ch.factor)
	return err
}
