package zones

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
	"github.com/chronik-io/chronik/internal/tools/health"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
	"github.com/chronik-io/chronik/tests/nemesis"
)

const (
	founders   = 3
	patience   = 90 * time.Second // for anything, on a busy machine
	askWithin  = 10 * time.Second
	askEvery   = 200 * time.Millisecond // a status asks every node
	writeEvery = 250 * time.Millisecond
)

var zones = []string{"a", "b", "c"}

func TestMain(m *testing.M) { testcluster.Main(m) }

// rig is a cluster in zones. Its methods take node ids.
type rig struct {
	*testcluster.Cluster
	t      *testing.T
	began  time.Time
	tool   *metaclient.Client
	load   *nemesis.Writers
	zoneOf map[int32]string // of the members
	down   map[int32]bool   // members that do not run
	topics int
}

// long marks a test that only the soak runs.
func long(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("it runs in the soak")
	}
}

// start starts a node for each letter of layout, which names its zone. The first three found the cluster, and the others are added.
func start(t *testing.T, layout string, o testcluster.Options) *rig {
	t.Helper()
	r := &rig{t: t, began: time.Now(), zoneOf: map[int32]string{}, down: map[int32]bool{}}
	o.NodeConfig = func(i int) string { return rackSetting(layout[i : i+1]) }
	r.Cluster = testcluster.StartCluster(t, founders, o)
	for i := range int32(founders) {
		r.zoneOf[i+1] = layout[i : i+1]
	}
	for _, zone := range layout[founders:] {
		r.add(string(zone), "--no-rebalance")
	}
	tool, err := metaclient.OpenTarget("chronik-zones", metaclient.Target{Bootstrap: r.Addresses()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(tool.Close)
	r.tool, r.load = tool, nemesis.NewWriters(t, r.Addresses(), writeEvery)
	r.awaitHealthy()
	return r
}

func rackSetting(zone string) string { return fmt.Sprintf("\n[kafka]\n\"broker.rack\" = %q\n", zone) }

func (r *rig) node(id int32) *testcluster.Server { return r.Nodes[id-1] }

func (r *rig) logf(format string, args ...any) {
	r.t.Helper()
	r.t.Logf("%5.1fs %s", time.Since(r.began).Seconds(), fmt.Sprintf(format, args...))
}

// members returns the sorted ids of the members whose zone meets a condition.
func (r *rig) members(met func(zone string) bool) []int32 {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(r.zoneOf)), func(id int32) bool { return !met(r.zoneOf[id]) })
}

// running returns those of the nodes that run.
func (r *rig) running(ids []int32) []int32 {
	return slices.DeleteFunc(slices.Clone(ids), func(id int32) bool { return r.down[id] })
}

func (r *rig) inside(zone string) []int32 {
	return r.members(func(z string) bool { return z == zone })
}

func (r *rig) outside(zone string) []int32 {
	return r.members(func(z string) bool { return z != zone })
}

// do runs chronikctl, which must succeed.
func (r *rig) do(format string, args ...any) {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(r.t.Context(), patience)
	defer cancel()
	if _, err := r.Expect(ctx, 0, fmt.Sprintf(format, args...)); err != nil {
		r.t.Fatal(err)
	}
}

// add adds a new node in a zone.
func (r *rig) add(zone, flags string) {
	r.t.Helper()
	s, id := r.Prepare(), int32(len(r.Nodes)+1)
	s.SetConfig(func(old string) string { return old + rackSetting(zone) })
	wal, raft := s.WAL, s.Raft
	if r.Net != nil {
		wal, raft = s.ProxiedWAL, s.ProxiedRaft
	}
	line := fmt.Sprintf("cluster add-node %d --kafka %s --wal %s --raft %s --yes %s", id, s.Kafka, wal, raft, flags)
	ready := make(chan error, 1)
	go func() { ready <- s.TryRestart() }()
	r.do("%s", line)
	if err := <-ready; err != nil {
		r.t.Fatalf("start node %d: %v", id, err)
	}
	r.Nodes, r.zoneOf[id] = append(r.Nodes, s), zone
}

// each calls f for all nodes at once.
func (r *rig) each(ids []int32, what string, f func(*testcluster.Server) error) {
	r.t.Helper()
	var wg sync.WaitGroup
	errs := make([]error, len(ids))
	for i, id := range ids {
		wg.Go(func() { errs[i] = f(r.node(id)) })
	}
	wg.Wait()
	for i, err := range errs {
		if err != nil {
			r.t.Fatalf("%s node %d: %v", what, ids[i], err)
		}
	}
}

func (r *rig) kill(ids ...int32) {
	r.t.Helper()
	r.each(ids, "kill", func(s *testcluster.Server) error { s.Kill(); return nil })
	for _, id := range ids {
		r.down[id] = true
	}
}

func (r *rig) restart(ids ...int32) {
	r.t.Helper()
	r.each(ids, "restart", (*testcluster.Server).TryRestart)
	for _, id := range ids {
		delete(r.down, id)
	}
}

// create creates a topic with three replicas, and starts its producers.
func (r *rig) create(partitions int32) (topic string) {
	r.t.Helper()
	r.topics++
	topic = fmt.Sprint("t", r.topics)
	r.do("topic create %s -p %d -r 3", topic, partitions)
	r.load.Write(topic, partitions)
	r.awaitAcks()
	return topic
}

// retry repeats a step until it succeeds.
func (r *rig) retry(what string, step func(context.Context) error) {
	r.t.Helper()
	poll.Until(r.t, patience, what, func() error {
		ctx, cancel := context.WithTimeout(r.t.Context(), askWithin)
		defer cancel()
		err := step(ctx)
		if err != nil {
			time.Sleep(askEvery)
		}
		return err
	})
}

// await returns the first status that meets a condition.
func (r *rig) await(what string, met func(*health.Status) bool) (s *health.Status) {
	r.t.Helper()
	r.retry(what, func(ctx context.Context) (err error) {
		if s, err = r.tool.Status(ctx); err == nil && !met(s) {
			err = errors.New(describe(s))
		}
		return err
	})
	return s
}

func describe(s *health.Status) string {
	text := fmt.Sprintf("%s\nquorum %+v\noperations %+v", testcluster.Describe(s), s.Quorum, s.Operations)
	for _, p := range s.Partitions {
		text += fmt.Sprintf("\n%s-%d: leader %d, replicas %v, in sync %v, adding %v", p.Topic, p.Partition, p.Leader, p.Replicas, p.ISR, p.Adding)
	}
	return text
}

// awaitHealthy waits until all members serve, and nothing moves.
func (r *rig) awaitHealthy() *health.Status {
	r.t.Helper()
	return r.await("a healthy cluster", func(s *health.Status) bool {
		return s.State == health.Healthy && s.Controller > 0 && len(s.Nodes) == len(r.zoneOf) && len(s.Operations) == 0 &&
			!slices.ContainsFunc(s.Partitions, func(p health.Partition) bool { return len(p.Adding) > 0 })
	})
}

// electPreferred waits until each partition is led by its first replica. Without an election, that takes minutes.
func (r *rig) electPreferred() {
	r.t.Helper()
	r.retry("the preferred leaders", func(ctx context.Context) error {
		if _, err := kadm.NewClient(r.tool.Kafka()).ElectLeaders(ctx, kadm.ElectPreferredReplica, nil); err != nil {
			return err
		}
		s, err := r.tool.Status(ctx)
		if err == nil && slices.ContainsFunc(s.Partitions, func(p health.Partition) bool { return p.Leader != p.Replicas[0] }) {
			err = errors.New(describe(s))
		}
		return err
	})
}

// awaitFenced waits until the controller has noticed that the nodes are gone.
func (r *rig) awaitFenced(ids ...int32) {
	r.t.Helper()
	r.retry(fmt.Sprintf("nodes %v to be fenced", ids), func(ctx context.Context) error {
		fenced := r.tool.FencedNodes(ctx)
		if slices.ContainsFunc(ids, func(id int32) bool { return !slices.Contains(fenced, id) }) {
			return fmt.Errorf("only %v are", fenced)
		}
		return nil
	})
}

// awaitAcks waits until each partition has acknowledged a record that is sent from now on.
func (r *rig) awaitAcks() {
	r.t.Helper()
	if err := r.load.Await(time.Now()); err != nil {
		r.t.Error(err)
		r.t.Fatal(describe(r.await("a status", func(*health.Status) bool { return true })))
	}
}

// mayFail returns the zones that may fail according to chronikctl status, and what it has printed.
func (r *rig) mayFail(ctx context.Context) (names []string, out string, err error) {
	out, _ = r.Ctl(ctx, "status -o json") // the exit code is the verdict
	var s struct {
		Racks []struct {
			Name    string `json:"name"`
			MayFail bool   `json:"mayFail"`
		} `json:"racks"`
	}
	if err := json.NewDecoder(strings.NewReader(out)).Decode(&s); err != nil {
		return nil, out, fmt.Errorf("parse the status: %w\n%s", err, out)
	}
	for _, rack := range s.Racks {
		if rack.MayFail {
			names = append(names, rack.Name)
		}
	}
	return names, out, nil
}

// checkSpread requires that each partition has one replica in each zone, and that all are in sync.
func (r *rig) checkSpread(s *health.Status) {
	r.t.Helper()
	for _, p := range s.Partitions {
		var have []string
		for _, id := range p.Replicas {
			have = append(have, r.zoneOf[id])
		}
		if slices.Sort(have); !slices.Equal(have, zones) || len(p.ISR) != len(zones) {
			r.t.Errorf("%s-%d has replicas %v in zones %v, and %v are in sync", p.Topic, p.Partition, p.Replicas, have, p.ISR)
		}
	}
}
