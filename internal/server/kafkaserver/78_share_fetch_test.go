package kafkaserver

import (
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/coordinator/share"
	"github.com/chronik-io/chronik/internal/coordinator/share/queue"
	"github.com/chronik-io/chronik/internal/coordinator/share/state"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestShareFetch(t *testing.T) {
	for name, test := range map[string]func(*testing.T){
		"acknowledgements":    testShareAcknowledgements,
		"limits of a fetch":   testShareFetchLimits,
		"locks":               testShareLocks,
		"consumers in turn":   testShareConsumersInTurn,
		"turn is passed on":   testShareTurnIsPassedOn,
		"window":              testShareWindow,
		"fetching ahead":      testShareFetchingAhead,
		"partitions in turn":  testSharePartitionsInTurn,
		"near the limit":      testShareNearTheLimit,
		"minimum bytes":       testShareMinBytes,
		"first offset":        testShareFirstOffset,
		"one first offset":    testShareOneFirstOffset,
		"ahead of the log":    testShareAheadOfTheLog,
		"deposed meanwhile":   testShareDeposedMeanwhile,
		"log start":           testShareLogStart,
		"transactions":        testShareTransactions,
		"gaps":                testShareGaps,
		"trash":               testShareTrash,
		"reset":               testShareReset,
		"coordinator is down": testShareCoordinatorDown,
		"leaders":             testShareLeaders,
		"quota":               testShareQuota,
		"memory":              testShareMemory,
	} {
		t.Run(name, func(t *testing.T) { virtual(t, test) })
	}
}

// atOnce fails the test if f lets virtual time pass.
func atOnce(t *testing.T, what string, f func()) {
	t.Helper()
	if d := elapsed(f); d > 5*time.Millisecond {
		t.Errorf("%s took %v", what, d)
	}
}

func testShareAcknowledgements(t *testing.T) {
	r := newShareRig(t, 1)
	r.produce(0, 3, 2, 2)
	a, b := r.member("a"), r.member("b")
	a.want("0:0-6x1")
	b.want("")
	b.wantAck(kerr.InvalidRecordState, 0, 0, queue.Accept)
	a.wantAck(nil, 0, 3, queue.Accept, queue.Accept, queue.Release, queue.Reject)
	if got := r.store.start(state.Key{Group: "g", Topic: a.topic}); got != 2 {
		t.Errorf("stored start offset %d after the response, want 2", got)
	}
	a.wantAck(kerr.InvalidRequest, 4, 4, 9)
	a.wantAck(kerr.InvalidRequest, 40, 41, queue.Accept)
	a.wantAck(nil, 6, 6, queue.Release)
	a.want("0:ack:INVALID_REQUEST 0:2-2x2 0:6-6x2", a.acking(4, 4, queue.Renew))
	a.want("", a.acking(2, 2, queue.Accept), a.acking(4, 6, queue.Accept))
	want := share.Stats{Sessions: 2, Partitions: 1, Acquired: 9, Acknowledged: [5]int64{queue.Accept: 6, queue.Release: 2, queue.Reject: 1}}
	if got := r.deps.Shares.Stats(); got != want {
		t.Errorf("%+v, want %+v", got, want)
	}
	if bytes, n := r.replica("t", 0).Traffic().Out.Load(); n != 9 || bytes == 0 {
		t.Errorf("the topic's traffic is %d bytes and %d records", bytes, n)
	}
	if n := r.Errors()[RequestError{int16(kmsg.ShareFetch), "INVALID_REQUEST"}]; n != 1 {
		t.Errorf("%d errors were counted", n)
	}
}

func testShareFetchLimits(t *testing.T) {
	r := newShareRig(t, 1)
	r.produce(0, 4, 4, 4, 4, 4, 4)
	a := r.member("a")
	a.want("0:0-7x1", maxRecords(5))
	a.want("0:8-10x1", maxRecords(3), func(q *kmsg.ShareFetchRequest) { q.ShareAcquireMode = 1 })
	a.want("0:11-11x1", func(q *kmsg.ShareFetchRequest) { q.MaxBytes = 1 })
	a.want("0:12-19x1", func(q *kmsg.ShareFetchRequest) { q.MaxBytes = int32(len(records(4, 10))*3 - 1) })
	atOnce(t, "a fetch of no records", func() { a.want("", maxRecords(0)) })
	a.want("0:20-23x1", maxWait(0))
}

func testShareLocks(t *testing.T) {
	r := newShareRig(t, 1)
	r.configure(func(g *config.ShareGroup) { g.LockDuration, g.DeliveryLimit = 2*time.Second, 2 })
	r.produce(0, 2)
	a, b := r.member("a"), r.member("b")
	a.want("0:0-1x1")
	if ms := a.last.AcquisitionLockTimeoutMillis; ms != 2000 {
		t.Errorf("the response names locks of %d ms", ms)
	}
	time.Sleep(time.Second)
	a.wantAck(nil, 1, 1, queue.Renew)
	for _, want := range []string{"0:0-0x2", "0:1-1x2"} {
		if d := elapsed(func() { b.want(want, maxWait(5*time.Second)) }); d.Round(10*time.Millisecond) != time.Second {
			t.Errorf("%s came after %v", want, d)
		}
	}
	a.wantAck(kerr.InvalidRecordState, 0, 0, queue.Accept)
	b.wantAck(nil, 1, 1, queue.Release)
	a.want("", maxWait(5*time.Second))
	if st := r.deps.Shares.Stats(); st.LockTimeouts != 3 || st.OverLimit != 2 || st.InFlight != 0 {
		t.Errorf("%+v", st)
	}
}

// Waiting consumers get new records in the order of their arrival (Q32).
func testShareConsumersInTurn(t *testing.T) {
	r := newShareRig(t, 1)
	var members []*sharer
	var waits []func() string
	for i := range 3 {
		m := r.member(fmt.Sprint("m", i))
		members, waits = append(members, m), append(waits, m.begin(maxWait(time.Minute)))
		synctest.Wait()
	}
	for n := range 7 {
		i := n % 3
		r.produce(0, 1)
		atOnce(t, "a new record", func() { members[i].gets(fmt.Sprintf("0:%d-%dx1", n, n), waits[i]) })
		waits[i] = members[i].begin(maxWait(time.Minute), maxRecords(1), func(q *kmsg.ShareFetchRequest) { q.ShareAcquireMode = 1 })
		synctest.Wait()
	}
	r.produce(0, 3) // one event serves all three
	for n := 7; n < 10; n++ {
		atOnce(t, "a record for the next in line", func() { members[n%3].gets(fmt.Sprintf("0:%d-%dx1", n, n), waits[n%3]) })
	}
}

// Each fetch wakes the next, so a line that is longer than the number of events is served at once (Q32).
func testShareTurnIsPassedOn(t *testing.T) {
	const n = 8
	r := newShareRig(t, 1)
	r.produce(0, n)
	a := r.member("a")
	a.want("0:0-7x1")
	var members []*sharer
	var waits []func() string
	for i := range n {
		m := r.member(fmt.Sprint("m", i))
		members, waits = append(members, m), append(waits, m.begin(maxWait(5*time.Second), maxRecords(1), func(q *kmsg.ShareFetchRequest) { q.ShareAcquireMode = 1 }))
		synctest.Wait()
	}
	a.wantAck(nil, 0, n-1, queue.Release)
	atOnce(t, "the released records", func() {
		for i, m := range members {
			m.gets(fmt.Sprintf("0:%d-%dx2", i, i), waits[i])
		}
	})
}

// The consumer that makes room does not overtake the one that waits for it.
func testShareWindow(t *testing.T) {
	r := newShareRig(t, 1)
	r.configure(func(g *config.ShareGroup) { g.MaxLocks = 4 })
	r.produce(0, 4, 4, 4)
	a, b := r.member("a"), r.member("b")
	a.want("0:0-3x1")
	waiting := b.begin(maxWait(time.Minute))
	synctest.Wait()
	next := a.begin(a.acking(0, 3, queue.Accept), maxWait(time.Minute))
	atOnce(t, "room in the window", func() { b.gets("0:4-7x1", waiting) })
	b.wantAck(nil, 5, 5, queue.Release)
	atOnce(t, "a released record", func() { a.gets("0:5-5x2", next) })
}

// Q38.
func testShareFetchingAhead(t *testing.T) {
	r := newShareRig(t, 1)
	r.configure(func(g *config.ShareGroup) { g.MaxLocks = 4 })
	r.produce(0, 2)
	a, b := r.member("a"), r.member("b")
	a.want("0:0-1x1")
	waiting := a.begin(maxWait(5*time.Second), maxRecords(1))
	time.Sleep(100 * time.Millisecond)
	r.produce(0, 2, 2)
	a.gets("0:2-3x1", waiting) // it waited, as there was room
	atOnce(t, "a fetch that keeps acknowledgements back", func() { a.want("", maxWait(5*time.Second)) })
	fetches := 0
	for began := time.Now(); time.Since(began) < time.Second; fetches++ {
		a.want("", maxWait(5*time.Second))
	}
	if fetches > 11 {
		t.Errorf("a slow consumer fetched %d times in a second", fetches)
	}
	if d := elapsed(func() { b.want("") }); d < 500*time.Millisecond {
		t.Errorf("a fetch without locks returned after %v", d)
	}
}

// Q33.
func testSharePartitionsInTurn(t *testing.T) {
	r := newShareRig(t, 3)
	a := r.member("a", 0, 1, 2)
	a.want("")
	if n := len(a.last.Topics[0].Partitions); n != 3 {
		t.Errorf("the first response has %d partitions", n)
	}
	for p := range int32(3) {
		r.produce(p, 1, 1, 1)
	}
	for n := range 6 {
		a.want(fmt.Sprintf("%d:%d-%dx1", n%3, n/3, n/3), maxRecords(1))
	}
	a.want("0:2-2x1 1:2-2x1 2:2-2x1")
}

func testShareNearTheLimit(t *testing.T) {
	r := newShareRig(t, 3)
	a := r.member("a", 1, 0, 2)
	a.want("")
	r.produce(0, 1)
	a.want("0:0-0x1")
	release := a.acking(0, 0, queue.Release)
	a.want("0:0-0x2", release)
	a.want("0:0-0x3", release)
	r.produce(1, 1)
	r.produce(2, 1)
	for _, again := range []string{"0:0-0x4", "0:0-0x5"} { // neither joins other records, nor waits for them to end
		if got := a.begin(release)(); got == "" || strings.Contains(" "+got, " 0:") {
			t.Fatalf("got %q", got)
		}
		r.produce(1, 1)
		r.produce(2, 1)
		a.want(again)
	}
}

func testShareMinBytes(t *testing.T) {
	r := newShareRig(t, 1)
	twoBatches := func(q *kmsg.ShareFetchRequest) { q.MinBytes = int32(2 * len(records(1, 10))) }
	a, b := r.member("a"), r.member("b")
	a.want("")
	waiting := a.begin(twoBatches, maxWait(5*time.Second))
	synctest.Wait()
	r.produce(0, 1)
	atOnce(t, "a fetch beside one that wants more", func() { b.want("0:0-0x1") })
	r.produce(0, 1)
	synctest.Wait()
	r.produce(0, 1)
	atOnce(t, "enough bytes", func() { a.gets("0:1-2x1", waiting) })
	r.produce(0, 1)
	if d := elapsed(func() { a.want("0:3-3x1", twoBatches) }); d < 500*time.Millisecond {
		t.Errorf("too few bytes were sent after %v", d)
	}
}

func testShareFirstOffset(t *testing.T) {
	r := newShareRig(t, 1)
	r.produce(0, 2)
	time.Sleep(time.Minute)
	r.produce(0, 2)
	for group, c := range map[string]struct {
		reset config.OffsetReset
		want  string
		start int64
	}{
		"earliest": {config.OffsetReset{Kind: config.ResetEarliest}, "0:0-3x1", 0},
		"latest":   {config.OffsetReset{Kind: config.ResetLatest}, "", 4},
		"recent":   {config.OffsetReset{Kind: config.ResetByDuration, Ago: 30 * time.Second}, "0:2-3x1", 2},
		"now":      {config.OffsetReset{Kind: config.ResetByDuration, Ago: -time.Second}, "", 4},
	} {
		r.configure(func(g *config.ShareGroup) { g.Reset = c.reset })
		m := r.member("a")
		m.group = group
		m.want(c.want)
		if got := r.store.start(state.Key{Group: group, Topic: m.topic}); got != c.start {
			t.Errorf("%s: stored start offset %d, want %d", group, got, c.start)
		}
	}
}

// Neither idleness nor the trash makes a leader choose again while its first start offset is not stored (Q1).
func testShareOneFirstOffset(t *testing.T) {
	r := newShareRig(t, 1)
	r.configure(func(g *config.ShareGroup) { g.Reset.Kind = config.ResetLatest })
	r.produce(0, 2)
	r.store.readOnly.Store(true)
	a := r.member("a")
	a.want("")
	r.produce(0, 2)
	a.want("")
	time.Sleep(100 * time.Second)
	if _, err := r.deps.Controller.DeleteTopics(t.Context(), []controller.TopicRef{{ID: a.topic}}); err != nil {
		t.Fatal(err)
	}
	time.Sleep(5 * time.Second)
	if _, err := r.deps.Controller.RestoreTopic(t.Context(), controller.Restoration{ID: a.topic}, false); err != nil {
		t.Fatal(err)
	}
	b := r.member("b")
	b.want("")
	if n := r.store.reads.Load(); n != 1 { // once the offset is stored, the idle partition may be evicted and loaded again
		t.Errorf("the state was loaded %d times", n)
	}
	r.store.readOnly.Store(false)
	b.want("0:2-3x1")
}

func testShareAheadOfTheLog(t *testing.T) {
	var log strings.Builder
	r := newShareRigWith(t, 1, share.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
	r.produce(0, 2)
	r.member("a").want("0:0-1x1")
	for start, warnings := range []int{0, 0, 0, 1} {
		r.store.reset(int64(start))
		r.member("a").begin()()
		if synctest.Wait(); strings.Count(log.String(), "ahead of the log") != warnings {
			t.Fatalf("with start offset %d the log has %q", start, log.String())
		}
	}
	if want := "group=g topic=t partition=0 log_end=2 skips_until=3"; !strings.Contains(log.String(), want) {
		t.Errorf("the warning is %q", log.String())
	}
	r.produce(0, 2)
	r.member("a").want("0:3-3x1")
	r.store.reset(2)
	r.member("a").want("0:2-3x1")
}

// Q34.
func testShareDeposedMeanwhile(t *testing.T) {
	var r *shareRig
	var recovered atomic.Bool
	r = newShareRigWith(t, 1, share.Options{Confirmed: func() bool { return recovered.Load() || r.deps.Shares.Stats().Locked == 0 }})
	r.produce(0, 2)
	r.member("a").want("0:NOT_LEADER_OR_FOLLOWER")
	recovered.Store(true)
	r.member("b").want("0:0-1x2")
}

func testShareLogStart(t *testing.T) {
	r := newShareRig(t, 1)
	r.configure(func(g *config.ShareGroup) { g.MaxLocks = 4 })
	r.produce(0, 4, 4, 4)
	a, b := r.member("a"), r.member("b")
	a.want("0:0-3x1")
	waiting := b.begin(maxWait(5*time.Second), maxRecords(1))
	synctest.Wait()
	if _, err := r.replica("t", 0).AdvanceStart(6); err != nil {
		t.Fatal(err)
	}
	b.gets("0:6-7x1", waiting)
	a.wantAck(nil, 0, 3, queue.Accept)
}

func testShareTransactions(t *testing.T) {
	r := newShareRig(t, 1)
	leader := r.replica("t", 0)
	put := func(batch []byte, err error) {
		t.Helper()
		done := make(chan error, 1)
		if err == nil {
			_, err = leader.AppendTransactional(batch, leader.LeaderEpoch(), 1, func(err error) { done <- err })
		}
		if err != nil || <-done != nil {
			t.Fatal(err)
		}
	}
	write := func(producer int64) {
		b := recordbatch.NewBuilder()
		b.SetProducer(producer, 0, 0)
		b.SetTransactional()
		b.Append(1, nil, []byte("v"))
		put(b.Build(recordbatch.None))
	}
	end := func(producer int64, commit bool) {
		put(recordbatch.BuildMarker(producer, 0, recordbatch.Marker{Commit: commit, Started: 1}, 1))
	}
	write(7)
	write(8)
	end(7, false)
	r.produce(0, 1)
	all := r.member("a")
	all.group = "uncommitted"
	all.want("0:0-1x1 0:3-3x1")

	r.configure(func(g *config.ShareGroup) { g.ReadCommitted = true })
	a := r.member("a")
	a.want("")
	waiting := a.begin(maxWait(5*time.Second), maxRecords(1))
	synctest.Wait()
	end(8, true)
	atOnce(t, "a commit", func() { a.gets("0:1-1x1", waiting) })
	a.want("0:3-3x1", a.acking(1, 1, queue.Accept), maxRecords(1))
	a.want("", a.acking(3, 3, queue.Accept))
	if got := r.store.start(state.Key{Group: "g", Topic: a.topic}); got != 5 {
		t.Errorf("stored start offset %d, want the end", got)
	}
}

// Gaps that compaction has left, also at the end of the log, are passed without filling the window.
func testShareGaps(t *testing.T) {
	r := newShareRig(t, 1)
	log, epoch := r.replica("t", 0).Log(), r.replica("t", 0).LeaderEpoch()
	batch := records(2, 10)
	recordbatch.PatchBaseOffset(batch, 1_000_000)
	recordbatch.PatchLeaderEpoch(batch, epoch)
	all := recordbatch.AppendGap(append(recordbatch.AppendGap(nil, 0, 999_999, epoch), batch...), 1_000_002, 1_999_999, epoch)
	if err := log.RaiseVerbatim(2_000_000); err != nil {
		t.Fatal(err)
	}
	if _, err := log.AppendReplicated(epoch, all, time.Now().UnixMilli()); err != nil {
		t.Fatal(err)
	}
	time.Sleep(time.Second)
	a := r.member("a")
	a.want("0:1000000-1000001x1")
	a.want("", a.acking(1_000_000, 1_000_001, queue.Accept))
	if got := r.store.start(state.Key{Group: "g", Topic: a.topic}); got != 2_000_000 {
		t.Errorf("stored start offset %d, want the end", got)
	}
	r.produce(0, 1)
	a.want("0:2000000-2000000x1")
}

func testShareTrash(t *testing.T) {
	r := newShareRig(t, 1)
	r.produce(0, 3)
	a := r.member("a")
	a.want("0:0-2x1")
	a.wantAck(nil, 0, 0, queue.Accept)
	waiting := a.begin(maxWait(8 * time.Second))
	synctest.Wait()
	if _, err := r.deps.Controller.DeleteTopics(t.Context(), []controller.TopicRef{{ID: a.topic}}); err != nil {
		t.Fatal(err)
	}
	a.gets("0:UNKNOWN_TOPIC_ID", waiting)
	a.wantAck(kerr.UnknownTopicID, 1, 1, queue.Accept)
	time.Sleep(5 * time.Second)
	if n := r.deps.Shares.Stats().Partitions; n != 0 {
		t.Errorf("%d share partitions are left", n)
	}
	if _, err := r.deps.Controller.RestoreTopic(t.Context(), controller.Restoration{ID: a.topic}, false); err != nil {
		t.Fatal(err)
	}
	a.want("0:1-2x1")
}

// Q35.
func testShareReset(t *testing.T) {
	r := newShareRig(t, 1)
	r.produce(0, 2, 2, 2)
	a := r.member("a")
	a.want("0:0-1x1", maxRecords(2))
	a.wantAck(nil, 0, 1, queue.Accept)
	r.store.reset(4)
	b := r.member("b")
	atOnce(t, "the first fetch after a reset", func() { b.want("0:4-5x1") })

	r.store.reset(0)
	b.want("0:ack:NOT_LEADER_OR_FOLLOWER 0:0-1x1", b.acking(4, 5, queue.Accept), maxRecords(2))
	if l := b.last.Topics[0].Partitions[0].CurrentLeader; l.LeaderID != -1 {
		t.Errorf("the client is sent to %+v", l)
	}
	b.wantAck(nil, 0, 1, queue.Accept)

	r.store.reset(4)
	time.Sleep(45 * time.Second) // until the member has been expelled
	b.want("0:4-5x1")
}

// Q36.
func testShareCoordinatorDown(t *testing.T) {
	r := newShareRig(t, 1)
	r.produce(0, 2, 2)
	a := r.member("a")
	r.store.down.Store(true)
	a.want("")
	r.store.down.Store(false)
	a.want("0:0-1x1", maxRecords(2))
	r.store.down.Store(true)
	a.want("0:ack:REQUEST_TIMED_OUT", a.acking(0, 1, queue.Accept))
	time.Sleep(100 * time.Second)
	if n := r.deps.Shares.Stats().Partitions; n != 1 {
		t.Fatal("a share partition was evicted before its changes were stored (Q37)")
	}
	time.AfterFunc(time.Second, func() { r.store.down.Store(false) })
	a.want("0:2-3x1", a.acking(0, 1, queue.Accept), maxWait(2*time.Second))

	stranger := r.member("b")
	stranger.group = "nobody"
	if d := elapsed(func() { stranger.want("0:UNKNOWN_TOPIC_OR_PARTITION") }); d < 500*time.Millisecond {
		t.Errorf("a group without state was answered after %v, so its client would ask in a tight loop", d)
	}
}

func testShareLeaders(t *testing.T) {
	tr := newTrio(t)
	first, second := tr.nodes[0], tr.nodes[1]
	first.upgrade(t)
	tr.topicOn("t", 1, 2)
	old := withShares(t, first.stack, share.Options{})
	next := withShares(t, second.stack, share.Options{State: old.store})
	second.put("t", 0, 2)
	first.put("t", 0, 2)
	a := old.member("a")
	a.want("")
	first.replica("t", 0).Log().SetHighWatermark(10)

	first.unconfirmed.Store(true)
	a.want("0:NOT_LEADER_OR_FOLLOWER")
	time.AfterFunc(200*time.Millisecond, func() { first.unconfirmed.Store(false) })
	a.want("0:0-9x1")
	first.unconfirmed.Store(true)
	a.wantAck(kerr.NotLeaderForPartition, 0, 0, queue.Renew)
	first.unconfirmed.Store(false)
	a.wantAck(nil, 0, 2, queue.Accept, queue.Release, queue.Accept)
	a.want("0:1-1x2")

	b := old.member("b")
	waits := []func() string{a.begin(maxWait(time.Minute)), b.begin(maxWait(time.Minute))}
	synctest.Wait()
	tr.setLeader("t", 2, 2)
	for i, m := range []*sharer{a, b} {
		m.gets("0:NOT_LEADER_OR_FOLLOWER", waits[i])
		if l, nodes := m.last.Topics[0].Partitions[0].CurrentLeader, m.last.NodeEndpoints; l.LeaderID != 2 || l.LeaderEpoch != 1 || len(nodes) != 1 || nodes[0].NodeID != 2 {
			t.Errorf("the fetch names %+v at %+v", l, nodes)
		}
	}
	if resp := a.acknowledge(3, 3, queue.Accept); resp.Topics[0].Partitions[0].CurrentLeader.LeaderID != 2 || len(resp.NodeEndpoints) != 1 {
		t.Errorf("the acknowledgement got %+v", resp)
	}
	next.member("a").want("0:1-1x2 0:3-9x1")
}

// A client that knows the new leader must not be sent back to the old one by a node that has yet to hear of the change.
func TestShareHintsAreNotStale(t *testing.T) { virtual(t, testShareHintsAreNotStale) }

func testShareHintsAreNotStale(t *testing.T) {
	tr := newTrio(t)
	tr.nodes[0].upgrade(t)
	tr.nodes[0].deps.Client.Serve()
	tr.topicOn("t", 2, 3)
	behind := tr.nodes[2]
	m := withShares(t, behind.stack, share.Options{}).member("a")
	hint := func() int32 {
		m.want("0:NOT_LEADER_OR_FOLLOWER")
		return m.last.Topics[0].Partitions[0].CurrentLeader.LeaderID
	}
	if got := hint(); got != 2 {
		t.Errorf("a node that is up to date names leader %d, want 2", got)
	}
	behind.off.Store(true)
	change := &metadata.SetLeader{Name: "t", TopicID: behind.image().Topic("t").ID, Leader: 3, ISR: []int32{3}, LeaderEpoch: 1, PartitionEpoch: 1}
	if _, err := tr.nodes[0].meta.Propose(t.Context(), func(*metadata.Image) ([]metadata.Event, error) { return []metadata.Event{change}, nil }); err != nil {
		t.Fatal(err)
	}
	if got := hint(); got != -1 {
		t.Errorf("a node that is behind names leader %d", got)
	}
}

func testShareQuota(t *testing.T) {
	r := newShareRig(t, 1)
	r.fill(t, "t", 0, 700_000, 700_000, 700_000)
	r.setQuota(t, metadata.QuotaFetch, 100_000)
	a, b := r.member("a"), r.member("b")
	a.want("0:0-0x1")
	asked := time.Now()
	a.want("0:1-1x1")
	b.want("") // another connection does not avoid the quota
	if b.last.ThrottleMillis == 0 {
		t.Error("a client without records gets no throttle time")
	}
	a.awaits("share fetch", asked, a.last.ThrottleMillis, 3500*time.Millisecond)
	b.want("0:2-2x1")
}

func testShareMemory(t *testing.T) {
	r := newShareRig(t, 1)
	r.produce(0, 2)
	r.fetchBudget.force(r.fetchBudget.limit)
	a := r.member("a")
	a.want("")
	r.fetchBudget.give(r.fetchBudget.limit)
	a.want("0:0-1x1")
	if synctest.Wait(); r.fetchBudget.inUse() != 0 {
		t.Errorf("%d bytes are still reserved", r.fetchBudget.inUse())
	}
}

func TestShareFetchOfDamagedRecords(t *testing.T) {
	s := damagedStack(t, 1<<20)
	s.upgrade(t)
	r := withShares(t, s, share.Options{})
	a := &sharer{client: r.dial(t), group: "g", id: "a", topic: r.image().Topic("orders").ID, partitions: []int32{0}}
	for n := 0; a.begin(maxWait(hangGuard))() != "0:KAFKA_STORAGE_ERROR"; n++ { // each response is verified
		if n > damagedAt>>20 {
			t.Fatal("the damage was not reported")
		}
	}
	s.knowsDamage(t)
}
