//go:build !old

package clients

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Two members of a consumer group or share group get all records between them.
func TestGroupKinds(t *testing.T) {
	bootstrap(t)
	t.Parallel()
	for name, m := range membersOf(t) {
		for _, kind := range []string{consumerKind, shareKind} {
			t.Run(name+"/"+kind, func(t *testing.T) {
				t.Parallel()
				g := startGroup(t, name, kind, m)
				g.awaitStable(2)
				g.finish()
			})
		}
	}
}

// All libraries work in groups of both kinds while each node is killed twice, and with it every leader and coordinator. During the first round the
// members stay, so no group may rebalance. During the second, a third member keeps joining and leaving.
func TestNodesKilledUnderGroupKinds(t *testing.T) {
	if os.Getenv("CHRONIK_NODES") == "" {
		t.Skip("CHRONIK_NODES is not set: run tests/clients/run.sh 3")
	}
	var groups []*workingGroup
	for name, m := range membersOf(t) {
		groups = append(groups, startGroup(t, name, consumerKind, m), startGroup(t, name, shareKind, m))
	}
	var before []groupMoment
	for _, g := range groups {
		before = append(before, g.awaitStable(2))
	}
	if t.Failed() {
		return
	}
	killEachNode(t)
	for i, g := range groups {
		g.awaitRecords(g.written())
		if after := g.awaitStable(2); after != before[i] {
			t.Errorf("%s has rebalanced: %+v before the kills, %+v after", g.name, before[i], after)
		}
	}
	killed := make(chan struct{})
	var visiting sync.WaitGroup
	for _, g := range groups {
		visiting.Go(func() { g.visitUntil(killed) })
	}
	killEachNode(t)
	close(killed)
	visiting.Wait()
	for _, g := range groups {
		g.finish()
	}
}

func killEachNode(t *testing.T) {
	out, err := exec.Command("./kills.sh").CombinedOutput()
	if t.Logf("%s", out); err != nil {
		t.Errorf("kills.sh: %v", err)
	}
}

// workingGroup is a group of one library, with a producer for its topic.
type workingGroup struct {
	joining
	t           *testing.T
	name        string
	admin       *kadm.Client
	member      member
	history     history
	joined      int // members so far
	leave       []func()
	stopWriting func()

	mu     sync.Mutex // guards writer
	writer writer
}

// groupMoment changes with each rebalance.
type groupMoment struct {
	epoch   int32
	changes int // of owners, as the members report them
}

// startGroup starts a producer and two members.
func startGroup(t *testing.T, library, kind string, m member) *workingGroup {
	topic := createTopic(t, killedPartitions)
	g := &workingGroup{joining: joining{os.Getenv("CHRONIK_BOOTSTRAP"), kind, topic + "-group", topic}, t: t, name: library + " " + kind + " group", admin: admin(t), member: m}
	if kind == shareKind {
		setGroupConfig(t, g.group, "share.auto.offset.reset", "earliest")
	}
	g.writer = writer{p: newFranzProducer(t, bootstrap(t), producerOptions{codec: "none", idempotent: true}), topic: topic}
	t.Cleanup(g.writer.p.close)
	g.stopWriting = background(t, func(ctx context.Context) {
		for ; ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
			g.mu.Lock()
			g.writer.batch(t)
			g.mu.Unlock()
		}
	})
	g.leave = []func(){g.join(), g.join()}
	return g
}

// background runs work until the returned function is called, or the test ends.
func background(t *testing.T, work func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { work(ctx) })
	stop = func() { cancel(); running.Wait() }
	t.Cleanup(stop)
	return stop
}

func setGroupConfig(t *testing.T, group, name, value string) {
	c, err := kgo.NewClient(kgo.SeedBrokers(bootstrap(t)...))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Value: &value}}}}
	resp, err := req.RequestWith(within(t, patience), c)
	if err == nil {
		err = kerr.ErrorForCode(resp.Resources[0].ErrorCode)
	}
	if err != nil {
		t.Fatalf("set %s: %v", name, err)
	}
}

func (g *workingGroup) written() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.writer.next
}

func (g *workingGroup) join() (leave func()) {
	g.joined++
	n := g.joined
	return background(g.t, func(ctx context.Context) {
		if err := g.member(ctx, g.joining, func(e event) { e.member = n; g.history.add(e) }); err != nil {
			g.t.Errorf("%s, member %d: %v", g.name, n, err)
		}
	})
}

// visitUntil lets a third member join and leave, at least once.
func (g *workingGroup) visitUntil(done <-chan struct{}) {
	for !g.t.Failed() {
		leave := g.join()
		g.awaitStable(3)
		leave()
		select {
		case <-done:
			return
		default:
		}
	}
}

// await calls try until it succeeds. The time suffices for the session of a member that could not leave.
func (g *workingGroup) await(try func(ctx context.Context) error) {
	for deadline := time.Now().Add(2 * patience); ; time.Sleep(200 * time.Millisecond) {
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		err := try(ctx)
		if cancel(); err == nil {
			return
		}
		if time.Now().After(deadline) || g.t.Failed() {
			g.t.Errorf("%s: %v", g.name, err)
			return
		}
	}
}

// awaitStable waits until the group has so many members, and each has the partitions that it should have.
func (g *workingGroup) awaitStable(members int) (now groupMoment) {
	g.await(func(ctx context.Context) (err error) {
		if g.kind == shareKind {
			now, err = g.stableShareGroup(ctx, members)
		} else {
			now, err = g.stableConsumerGroup(ctx, members)
		}
		return err
	})
	return now
}

func (g *workingGroup) stableConsumerGroup(ctx context.Context, members int) (groupMoment, error) {
	all, err := g.admin.DescribeConsumerGroups(ctx, g.group)
	d, f := all[g.group], g.history.judge(g.kind)
	shares := map[int]int{}
	for _, owner := range f.owners {
		shares[owner]++
	}
	stable := d.State == "Stable" && len(d.Members) == members && len(shares) == members
	for _, n := range shares {
		stable = stable && n == killedPartitions/members
	}
	if err = errors.Join(err, d.Err); err != nil || !stable {
		return groupMoment{}, fmt.Errorf("not stable with %d members (%v): %+v; owners by partition: %v", members, err, d, f.owners)
	}
	return groupMoment{d.Epoch, f.changes}, nil
}

func (g *workingGroup) stableShareGroup(ctx context.Context, members int) (groupMoment, error) {
	all, err := g.admin.DescribeShareGroups(ctx, g.group)
	d := all[g.group]
	stable := len(d.Members) == members
	for _, m := range d.Members {
		stable = stable && m.MemberEpoch == d.GroupEpoch && len(m.Assignment[g.topic]) > 0
	}
	if err = errors.Join(err, d.Err); err != nil || !stable {
		return groupMoment{}, fmt.Errorf("not stable with %d members (%v): %+v", members, err, d)
	}
	return groupMoment{epoch: d.GroupEpoch}, nil
}

func (g *workingGroup) awaitRecords(n int) {
	g.await(func(context.Context) error {
		if missing := g.history.judge(g.kind).missing(n); missing != nil {
			return fmt.Errorf("%d of %d records are missing, first %v", len(missing), n, missing[:min(len(missing), 10)])
		}
		return nil
	})
}

// atEnd fails unless the group's offsets are the ends of the partitions.
func (g *workingGroup) atEnd(ctx context.Context) error {
	ends, err := g.admin.ListEndOffsets(ctx, g.topic)
	if err != nil {
		return err
	}
	at := map[int32]int64{}
	if g.kind == shareKind {
		var all kadm.DescribedShareGroupsOffsets
		all, err = g.admin.DescribeShareGroupOffsets(ctx, g.group)
		for p, o := range all[g.group].Offsets[g.topic] {
			at[p] = o.StartOffset
		}
	} else {
		var all kadm.OffsetResponses
		all, err = g.admin.FetchOffsets(ctx, g.group)
		all.Each(func(o kadm.OffsetResponse) { at[o.Partition] = o.At })
	}
	ends.Each(func(end kadm.ListedOffset) {
		if max(0, at[end.Partition]) != end.Offset {
			err = errors.Join(err, fmt.Errorf("partition %d: the group is at %d, the end at %d", end.Partition, at[end.Partition], end.Offset))
		}
	})
	return err
}

// finish stops the producer, waits until the group has dealt with all records, and judges its history.
func (g *workingGroup) finish() {
	g.stopWriting()
	n := g.written()
	g.awaitRecords(n)
	g.await(g.atEnd)
	var leaving sync.WaitGroup
	for _, leave := range g.leave {
		leaving.Go(leave)
	}
	leaving.Wait()
	f := g.history.judge(g.kind)
	for _, what := range f.wrong[:min(len(f.wrong), 10)] {
		g.t.Errorf("%s: %s", g.name, what)
	}
	if len(f.done) != n || g.kind == shareKind && f.confirmed <= n/2 {
		g.t.Errorf("%s: %d different records of %d, and %d confirmed acceptances", g.name, len(f.done), n, f.confirmed)
	}
	g.t.Logf("%s: %d records, %d repeated deliveries, %d confirmed acceptances; %d members, %d changes of owners", g.name, n, f.repeated, f.confirmed, g.joined, f.changes)
}
