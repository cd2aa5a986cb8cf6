package torture

import (
	"context"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/chronik-io/chronik/internal/testkit/rounds"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
	"github.com/chronik-io/chronik/tests/nemesis"
)

const (
	defaultFaults = 6
	settleEvery   = 20 // in faults
	ackWithin     = 90 * time.Second
	slow          = 12 * time.Second       // longer recoveries are described in the log
	afterRecovery = 300 * time.Millisecond // a gap within this time still counts for the fault
)

// config is the configuration of all nodes: small segments and a small WAL, so that recovery meets all kinds of files.
const config = `wal_max_bytes = 268435456
min_free_bytes = 201326592
[kafka]
"num.partitions" = 3
"offsets.topic.num.partitions" = 6
"transaction.state.log.num.partitions" = 6
"group.min.session.timeout.ms" = 1000
"group.consumer.min.heartbeat.interval.ms" = 300
"group.consumer.heartbeat.interval.ms" = 300
"group.consumer.min.session.timeout.ms" = 4000
"group.consumer.session.timeout.ms" = 4000
"group.share.min.heartbeat.interval.ms" = 300
"group.share.heartbeat.interval.ms" = 300
"group.share.min.session.timeout.ms" = 4000
"group.share.session.timeout.ms" = 4000
"group.share.min.record.lock.duration.ms" = 1000
"group.share.max.delivery.count.limit" = 25
"share.coordinator.state.topic.num.partitions" = 3
"log.segment.bytes" = 4194304
"log.cleaner.backoff.ms" = 500
"replica.selector.class" = "RackAwareReplicaSelector"
`

// rack returns the configuration line with a node's own rack.
func rack(node int) string { return fmt.Sprintf("\"broker.rack\" = %q\n", rackOf(node)) }

func rackOf(node int) string { return fmt.Sprintf("rack%d", node+1) }

func TestMain(m *testing.M) { testcluster.Main(m) }

// run is one run of the test.
type run struct {
	t         *testing.T
	cluster   *testcluster.Cluster
	observer  *nemesis.Observer
	asks      *kgo.Client // sends Metadata requests to each node
	tormentor *Tormentor
	load      *load
	operator  *operator

	faults   int
	byKind   map[string]int
	gaps     map[string][]time.Duration // longest time without an ack in any partition, for faults that hit one of three nodes
	returns  map[string][]time.Duration // from the end of the damage until all partitions acknowledge
	fulls    map[string][]time.Duration // from then until all replicas are in sync
	outages  outages
	turn     int // counts the founders that were replaced
	settled  int
	verdict  testcluster.Verdict // result of the last rest
	records  []*kgo.Record       // of the topics in the ledger, at the last rest
	bursts   testcluster.Verdict // sum over all bursts
	compared int64
	diverged int
	removed  int64 // records of the compacted topic, until the last rest
	placed   int64 // the most bytes that one process was seen to have placed
}

// newRun starts a cluster. s is its store, or nil.
func newRun(t *testing.T, seed uint64, s *store) (*run, needs) {
	dir := t.TempDir()
	have := needs{disks: mountDisks(t, dir, 3), strace: testcluster.CanTrace() == nil}
	c := testcluster.StartCluster(t, 3, testcluster.Options{Dir: dir, Proxied: true, Config: config + s.config(), NodeConfig: rack, Env: s.env()})
	o, err := nemesis.NewObserver(c.Addresses())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(o.Close)
	r := &run{t: t, cluster: c, observer: o, byKind: map[string]int{}, gaps: map[string][]time.Duration{}, returns: map[string][]time.Duration{},
		fulls: map[string][]time.Duration{}}
	r.load = newLoad(t, c, seed, s)
	r.operator = newOperator(t, c, seed)
	r.asks = r.load.client(kgo.RequestRetries(0))
	r.tormentor = &Tormentor{cluster: c, controller: o.Controller, leader: r.leader}
	return r, have
}

// leader returns the index of the node that leads most partitions of the main topic, as reported by any node.
func (r *run) leader(ctx context.Context) int {
	for node := range r.cluster.Nodes {
		resp, err := r.metadata(ctx, node)
		if err != nil {
			continue
		}
		count := map[int32]int{}
		most := int32(-1)
		for _, t := range resp.Topics {
			if *t.Topic != topic {
				continue
			}
			for _, p := range t.Partitions {
				if count[p.Leader]++; p.Leader > 0 && (most < 0 || count[p.Leader] > count[most]) {
					most = p.Leader
				}
			}
		}
		if most > 0 {
			return int(most) - 1
		}
	}
	return -1
}

// round injects one fault and waits until the cluster works again.
func (r *run) round(ctx context.Context, f Fault) {
	t := r.t
	t.Helper()
	do := r.amidChanges
	if f.Alone {
		do = r.alone
	} else if f.NeedsRemedy() {
		do = r.untilRemedied
	}
	out, err := do(ctx, f)
	if err != nil {
		t.Fatalf("fault %d, %s: %v\n%s", r.faults+1, f.Kind(), err, r.state())
	}
	if f.Alone || f.NeedsRemedy() {
		f.Hold = out.Healing.Sub(out.Began)
	}
	r.faults++
	r.byKind[f.Kind()]++
	within, cancel := context.WithTimeout(ctx, ackWithin)
	defer cancel()
	last := out.Healing
	for p, acks := range r.load.acks {
		early, done := context.WithTimeout(within, slow)
		at, err := acks.AwaitAsked(early, out.Healing)
		done()
		if err != nil {
			t.Logf("fault %d, %s of %v, held %v: %s-%d does not acknowledge yet\n%s", r.faults, f.Kind(), victims(out), f.Hold, topic, p, r.state())
			at, err = acks.AwaitAsked(within, out.Healing)
		}
		if err != nil {
			t.Fatalf("fault %d, %s of %v, held %v: %s-%d: %v\n%s", r.faults, f.Kind(), victims(out), f.Hold, topic, p, err, r.state())
		}
		if at.After(last) {
			last = at
		}
	}
	back := last.Sub(out.Healing)
	r.returns[f.Kind()] = append(r.returns[f.Kind()], back)
	r.outages.ended(f.Damage, back)
	line := fmt.Sprintf("fault %d: %s %v, held %v; all acknowledge after %v", r.faults, f.Kind(), victims(out), f.Hold.Round(time.Millisecond), back.Round(time.Millisecond))
	if out.Majority() {
		pause.For(ctx, afterRecovery)
		longest := time.Duration(0)
		for _, acks := range r.load.acks {
			longest = max(longest, acks.LongestGap(out.Began, time.Now()))
		}
		r.gaps[f.Kind()] = append(r.gaps[f.Kind()], longest)
		line += fmt.Sprintf("; longest gap %v", longest.Round(time.Millisecond))
	}
	if !r.operator.busy() && !f.Hurry {
		full, err := r.awaitFull(ctx, out.Healed)
		if err != nil {
			t.Fatalf("%s: %v\n%s", line, err, r.state())
		}
		r.fulls[f.Kind()] = append(r.fulls[f.Kind()], full)
		line += fmt.Sprintf("; all in sync after %v", full.Round(time.Millisecond))
	}
	t.Log(line)
	for _, acks := range r.load.acks {
		acks.Forget(time.Now().Add(-time.Second))
	}
}

// amidChanges injects a fault while the operator changes the cluster.
func (r *run) amidChanges(ctx context.Context, f Fault) (*Outcome, error) {
	if err := r.operator.begin(ctx); err != nil {
		return nil, err
	}
	return r.tormentor.Do(ctx, f)
}

func victims(o *Outcome) string {
	var s []string
	for _, v := range o.Victims {
		s = append(s, strconv.Itoa(v+1))
	}
	return "(node " + strings.Join(s, ",") + ")"
}

// budget returns the number of faults, and the time at which to stop.
func budget(t *testing.T) (faults int, until time.Time) {
	faults, until = defaultFaults, time.Now().Add(24*time.Hour)
	if testing.Short() {
		faults = 2
	}
	if v := os.Getenv("CHRONIK_TORTURE_FAULTS"); v != "" {
		n, err := strconv.Atoi(v)
		if err != nil {
			t.Fatalf("CHRONIK_TORTURE_FAULTS: %v", err)
		}
		faults = n
	}
	if v := os.Getenv("CHRONIK_TORTURE_TIME"); v != "" {
		d, err := time.ParseDuration(v)
		if err != nil {
			t.Fatalf("CHRONIK_TORTURE_TIME: %v", err)
		}
		faults, until = 1<<30, time.Now().Add(d)
	}
	return faults, until
}

// TestTorture verifies the guarantees of replication with real processes: no acknowledged record is lost, duplicated, moved or reordered,
// and all replicas are identical.
func TestTorture(t *testing.T) {
	seed := rounds.Seed(t)
	torture(t, seed, nil)
}

// TestTortureWithStore adds a store with faults of its own, tiered topics, backups and sweeps.
func TestTortureWithStore(t *testing.T) {
	if testing.Short() {
		t.Skip("it waits for each fault of the store, and restores a backup")
	}
	seed := rounds.Seed(t)
	r := torture(t, seed, newStore(t, seed))
	if !t.Failed() {
		r.checkStore()
	}
}

// torture injects the faults. When it returns, the load has ended and the cluster is at rest.
func torture(t *testing.T, seed uint64, s *store) *run {
	r, have := newRun(t, seed, s)
	faults, until := budget(t) // after the server is built, which can take longer than the whole run
	var match *regexp.Regexp
	if v := os.Getenv("CHRONIK_TORTURE_KINDS"); v != "" {
		match = regexp.MustCompile(v)
	}
	all := kinds(have, match)
	if testing.Short() && match == nil {
		all = slices.DeleteFunc(all, func(f Fault) bool { return f.Alone || f.NeedsRemedy() }) // they wait for timeouts, or write much
	}
	if len(all) == 0 {
		t.Fatal("no kind of fault matches CHRONIK_TORTURE_KINDS")
	}
	t.Logf("%d kinds of faults; disks of their own: %v, strace: %v", len(all), have.disks, have.strace)
	schedule := NewSchedule(seed, all)
	began := time.Now()
	r.load.start()
	defer func() {
		r.load.end()
		<-r.operator.ended
		t.Logf("longest outages:\n\n%s", r.outages.tables()) // also if the run has failed
	}()
	for r.faults < faults && time.Now().Before(until) && !t.Failed() {
		r.round(r.load.ctx, schedule.Next())
		r.keepBackup()
		if r.faults%settleEvery == 0 {
			r.settle()
		}
	}
	// On a busy machine a few short faults may be over before all clients have started to work.
	poll.Reached(t.Context(), ackWithin, func() bool { r.notePlaced(); return r.enoughDone(r.load.ledger.Acked()) || t.Failed() })
	r.awaitStoreFaults()
	if r.faults%settleEvery != 0 || t.Failed() {
		r.settle()
	}
	r.load.end()
	r.report(time.Since(began))
	return r
}

// enoughDone reports whether the load, with that many acknowledged records, has done enough for the run to show something.
func (r *run) enoughDone(acked int) bool {
	l, least := r.load, 20*r.faults
	grants, _ := l.ownership.counts()
	_, confirmed := l.deliveries.counts()
	return grants >= partitions && confirmed >= least && r.placed > 0 && acked >= least && l.consumed.Load() >= int64(least) && l.commits.Load() >= int64(r.faults) && l.transfers.count(committedOutcome) >= r.faults
}

func (r *run) report(took time.Duration) {
	t, l := r.t, r.load
	for _, kind := range slices.Sorted(maps.Keys(r.byKind)) {
		line := fmt.Sprintf("%3d x %s; all acknowledge after: %s", r.byKind[kind], kind, summary(r.returns[kind]))
		if g := r.gaps[kind]; len(g) > 0 {
			line += "; longest gap: " + summary(g)
		}
		if g := r.fulls[kind]; len(g) > 0 {
			line += "; all in sync after: " + summary(g)
		}
		t.Log(line)
	}
	t.Logf("%d faults in %v: %v; failed %d; divergent %d (%d batches compared, %d times at rest)", r.faults, took.Round(time.Second), r.verdict, l.failed,
		r.diverged, r.compared, r.settled)
	t.Log(r.operator.report())
	t.Log(l.transfers.report())
	grants, expired := l.ownership.counts()
	t.Logf("consumer group: %d partitions granted, %d members fenced after their session", grants, expired)
	delivered, confirmed := l.deliveries.counts()
	t.Logf("share group: %d deliveries, %d records confirmed as accepted or rejected", delivered, confirmed)
	t.Logf("compacted topic: %d records removed", r.removed)
	t.Logf("large records in bursts: acked %d, read %d, up to %d bytes placed; stops that were too slow: %d", r.bursts.Acked, r.bursts.Read, r.placed,
		r.tormentor.slowStops.Load())
	t.Logf("consumed %d, consumers begun again %d; group offsets: %d commits, %d read, %d groups", l.consumed.Load(), l.rewound.Load(), l.commits.Load(),
		l.fetches.Load(), l.groups.Load())
	if !r.enoughDone(r.verdict.Acked) {
		t.Error("too little was done: the run has shown nothing")
	}
}

// summary returns a line with the median and the extremes of the durations.
func summary(all []time.Duration) string {
	if len(all) == 0 {
		return "none"
	}
	s := slices.Sorted(slices.Values(all))
	ms := func(d time.Duration) int64 { return d.Milliseconds() }
	return fmt.Sprintf("p50 %d, p99 %d, max %d ms", ms(s[len(s)/2]), ms(s[min(len(s)-1, len(s)*99/100)]), ms(s[len(s)-1]))
}
