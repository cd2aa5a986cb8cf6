package nemesis

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

// gapFault is a way to make a broker unavailable to its clients.
type gapFault struct {
	name string
	aim  time.Duration // for the longest gap of a partition
	// target is Controller or Follower. Rolling faults affect all nodes in turn.
	target  Target
	damage  Damage
	hold    time.Duration
	rolling bool
	hasty   bool // stops the next node as soon as the one before reports that it is ready
}

var gapFaults = []gapFault{
	{name: "kill-broker", aim: 500 * time.Millisecond, target: Follower, damage: Kill, hold: 2 * time.Second},
	{name: "kill-controller", aim: 500 * time.Millisecond, target: Controller, damage: Kill, hold: 2 * time.Second},
	{name: "stop-broker", aim: 2 * time.Second, target: Follower, damage: Pause, hold: 5 * time.Second},
	{name: "stop-controller", aim: 2 * time.Second, target: Controller, damage: Pause, hold: 5 * time.Second},
	{name: "term-broker", aim: 100 * time.Millisecond, target: Follower, damage: Terminate, hold: time.Second},
	{name: "term-controller", aim: 100 * time.Millisecond, target: Controller, damage: Terminate, hold: time.Second},
	{name: "rolling", aim: 100 * time.Millisecond, damage: Terminate, rolling: true},
	{name: "rolling-hasty", aim: 500 * time.Millisecond, damage: Terminate, rolling: true, hasty: true},
}

const (
	gapSteady   = time.Second // time without faults before a fault
	gapMeasured = time.Second // time to measure after all partitions are written again
	gapWithin   = 60 * time.Second
)

// TestGap measures the longest time without an acknowledgement at acks=all for an unmodified client with default settings when a broker is
// killed, suspended or shut down. Then it verifies that all acknowledged records can be read. CHRONIK_GAP_KILLS sets the number of
// repetitions of each fault, CHRONIK_GAP_FAULTS selects faults by their names, separated by commas; the default is all.
//
// A suspended broker keeps its connections. A client with a request in flight to it waits for the response, franz-go for 20 seconds,
// whatever the cluster does. For these partitions the test reports when another broker leads them and how soon after SIGCONT the client
// with default settings writes them again. It also reports the gap of a second client, which writes to its own topic and times out after
// 0.3 seconds. The aim applies to the partitions of other brokers and to the second client.
//
// CHRONIK_GAP_CALM is the time in seconds to wait before each fault, because the controller is more patient for a minute after a late
// heartbeat.
//
// The controller leads a third of the partitions, so killing it also kills a partition leader. With three voters, killing another broker at
// the same time would destroy the majority.
func TestGap(t *testing.T) {
	kills := int(number(t, "CHRONIK_GAP_KILLS", 0))
	if kills == 0 {
		t.Skip("a measurement; set CHRONIK_GAP_KILLS")
	}
	wanted := strings.FieldsFunc(os.Getenv("CHRONIK_GAP_FAULTS"), func(r rune) bool { return r == ',' })
	c := testcluster.StartCluster(t, 3, testcluster.Options{})
	o, err := NewObserver(c.Addresses())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(o.Close)
	var lines []string
	for _, f := range gapFaults {
		if len(wanted) == 0 || slices.Contains(wanted, f.name) {
			lines = append(lines, measureGap(t, c, o, &f, kills))
		}
	}
	for _, l := range lines {
		t.Log(l)
	}
}

// measureGap repeats one fault under load, reads all records back, and returns the line of the table.
func measureGap(t *testing.T, c *testcluster.Cluster, o *Observer, f *gapFault, times int) string {
	t.Helper()
	l := newGapLoad(t, c.Addresses(), "gap-"+f.name)
	l.start()
	var hasty *gapLoad
	if f.damage == Pause {
		hasty = newGapLoad(t, c.Addresses(), "gap-impatient-"+f.name, impatient...)
		hasty.start()
	}
	var worst, others, overall, replaced, felt []time.Duration
	over := 0
	for k := range times {
		g := oneGap(t, c, o, l, hasty, f)
		t.Logf("%s %d: %s", f.name, k+1, g)
		worst, others, overall = append(worst, g.worst), append(others, g.others), append(overall, g.overall)
		if g.replaced > 0 {
			replaced = append(replaced, g.replaced)
		}
		felt = append(felt, g.impatient)
		if f.missed(&g) {
			over++
		}
	}
	line := fmt.Sprintf("%s: worst partition %s; %d above the aim of %v; partitions of others %s; all together %s", f.name, Summary(worst), over, f.aim,
		Summary(others), Summary(overall))
	if hasty != nil {
		line += fmt.Sprintf("; stopped broker replaced after %s; worst partition of the impatient client %s, its records: %s", Summary(replaced), Summary(felt),
			hasty.readBack(c, o))
	}
	return line + "; " + l.readBack(c, o)
}

// readBack stops the load and compares the records in the topic with the acknowledged ones.
func (l *gapLoad) readBack(c *testcluster.Cluster, o *Observer) string {
	l.t.Helper()
	l.stop()
	if _, err := o.AwaitAll(l.t.Context(), gapWithin); err != nil {
		l.t.Fatal(err)
	}
	records, err := testcluster.ReadAll(l.t.Context(), c.Nodes[0].Kafka, l.topic, gapPartitions)
	if err != nil {
		l.t.Fatal(err)
	}
	v := l.ledger.Check(records)
	if !v.OK() || l.failed.Load() > 0 {
		l.t.Errorf("%s: %v, rejected %d: %v", l.topic, v, l.failed.Load(), v.Examples)
	}
	return v.String()
}

// oneGap waits until all replicas are in sync, injects the fault, waits for recovery, and returns the measured gaps.
func oneGap(t *testing.T, c *testcluster.Cluster, o *Observer, l, hasty *gapLoad, f *gapFault) gaps {
	t.Helper()
	_ = pause.For(t.Context(), time.Duration(number(t, "CHRONIK_GAP_CALM", 0))*time.Second)
	ctx, cancel := context.WithTimeout(t.Context(), 2*gapWithin)
	defer cancel()
	if _, err := o.AwaitAll(ctx, gapWithin); err != nil {
		t.Fatal(err)
	}
	leaders, err := l.settle(ctx)
	if err != nil {
		t.Fatal(err)
	}
	if hasty != nil {
		if _, err := hasty.settle(ctx); err != nil {
			t.Fatal(err)
		}
	}
	_ = pause.For(ctx, gapSteady+time.Duration(rand.Int64N(int64(300*time.Millisecond))))
	l.asked.awaitAge(ctx)
	controller := o.Controller(ctx)
	if controller < 0 {
		t.Fatal("no controller")
	}
	nodes := []int{controller}
	switch {
	case f.rolling:
		nodes = []int{(controller + 1) % len(c.Nodes), (controller + 2) % len(c.Nodes), controller}
	case f.target == Follower:
		nodes[0] = (controller + 1 + rand.IntN(len(c.Nodes)-1)) % len(c.Nodes)
	}
	before := l.gaps(time.Now().Add(-time.Second), time.Now(), nil, leaders)
	at := time.Now()
	var victims []int32
	for i, n := range nodes {
		if i > 0 && !f.hasty {
			l.awaitWhole(ctx, t)
		}
		victims = append(victims, int32(n+1))
		gapDamage(ctx, t, c.Nodes[n], f)
	}
	if err := l.awaitAll(ctx, time.Now()); err != nil {
		t.Fatalf("%s of node %v: %v; %s", f.name, victims, err, positions(o.Infos(ctx)))
	}
	_ = pause.For(ctx, gapMeasured)
	g := l.gaps(at, time.Now(), victims, leaders)
	if hasty != nil {
		if err := hasty.awaitAll(ctx, at.Add(f.hold)); err != nil {
			t.Fatal(err)
		}
		g.replaced, g.impatient = fencedAfter(c, at, victims[0]), hasty.gaps(at, time.Now(), victims, leaders).worst
		hasty.forget()
	}
	if f.missed(&g) {
		explainGap(t, c, l, hasty, f, at, victims, g, before)
	}
	l.forget()
	return g
}

// missed reports whether the aim was missed.
func (f *gapFault) missed(g *gaps) bool {
	if f.damage == Pause {
		return max(g.others, g.impatient) > f.aim || g.worst > f.aim+f.hold
	}
	return g.worst > f.aim
}

// gapDamage injects a fault into a node and heals it.
func gapDamage(ctx context.Context, t *testing.T, s *testcluster.Server, f *gapFault) {
	t.Helper()
	began := time.Now()
	switch f.damage {
	case Kill:
		s.Kill()
	case Terminate:
		if err := s.Stop(); err != nil {
			t.Errorf("stop: %v", err)
		}
		if took := time.Since(began); took > time.Second {
			t.Logf("the stop took %v", took.Round(time.Millisecond))
		}
	case Pause:
		if err := s.Pause(); err != nil {
			t.Fatal(err)
		}
	}
	_ = pause.For(ctx, f.hold)
	if f.damage == Pause {
		if err := s.Cont(); err != nil {
			t.Fatal(err)
		}
		return
	}
	if err := s.TryRestart(); err != nil {
		t.Fatal(err)
	}
}

var fencedLine = regexp.MustCompile(`time=(\S+) .*msg="broker fenced" broker=(\d+) `)

// fencedAfter returns the time from at until the controller logged that it fenced a broker, or 0 if it did not.
func fencedAfter(c *testcluster.Cluster, at time.Time, broker int32) time.Duration {
	for _, s := range c.Nodes {
		for _, m := range fencedLine.FindAllStringSubmatch(since(s.Log(), at), -1) {
			if logged, err := time.Parse(time.RFC3339Nano, m[1]); err == nil && m[2] == strconv.Itoa(int(broker)) {
				return logged.Sub(at)
			}
		}
	}
	return 0
}

// explainGap logs what all nodes and clients logged since the fault.
func explainGap(t *testing.T, c *testcluster.Cluster, l, hasty *gapLoad, f *gapFault, at time.Time, victims []int32, g, before gaps) {
	t.Helper()
	t.Logf("%s of node %v at %s: %s; in the second before: worst partition %d ms", f.name, victims, at.UTC().Format("15:04:05.000"), g, before.worst.Milliseconds())
	for i, s := range c.Nodes {
		t.Logf("node %d since then:\n%s", i+1, since(s.Log(), at.Add(-100*time.Millisecond)))
	}
	t.Logf("the client since then:\n%s", since(l.log.String(), at.Add(-100*time.Millisecond)))
	if hasty != nil {
		t.Logf("the impatient client since then:\n%s", since(hasty.log.String(), at.Add(-100*time.Millisecond)))
	}
}
