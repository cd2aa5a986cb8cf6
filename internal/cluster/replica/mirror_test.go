package replica

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/replica/core"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/storage/vfs"
	"github.com/chronik-io/chronik/internal/uuid"
)

// mirrored is a network with the mirror topic "m", which node 1 leads at first. It runs on virtual time.
type mirrored struct {
	*network
	id uuid.UUID
}

func withMirror(t *testing.T, settings map[string]string, test func(t *testing.T, m *mirrored)) {
	synctest.Test(t, func(t *testing.T) {
		m := &mirrored{newNetwork(t, 3), uuid.UUID{7}}
		m.settings = settings
		m.apply(&metadata.MirrorCreated{Mirror: metadata.Mirror{Name: "old", ID: uuid.UUID{9}, Bootstrap: []string{"old:9092"}}},
			&metadata.TopicCreated{Name: "m", TopicID: m.id, TimestampMs: 1, Mirror: &metadata.MirrorOrigin{MirrorID: uuid.UUID{9}, MirrorName: "old", SourceName: "m"},
				Partitions: []metadata.PartitionState{{Replicas: []int32{1, 2, 3}, ISR: []int32{1, 2, 3}, Leader: 1, FirstEpoch: metadata.MirrorEpochGap + 2}}})
		test(t, m)
		if m.said.has("REPLICAS DIFFER") || m.said.has("follower halted") {
			t.Error(m.said.text.String())
		}
		for id, x := range m.nodes {
			if x.fatal != nil {
				t.Errorf("node %d: %v", id, x.fatal)
			}
		}
	})
}

func (m *mirrored) on(node int32) *Replica { return m.replica(node, m.id) }

// sourceBatch returns the first batch of a producer, with one record.
func sourceBatch(offset, producer int64, transactional bool, key string, value []byte) []byte {
	b := recordbatch.NewBuilder()
	b.SetBaseOffset(offset)
	if b.SetProducer(producer, 0, 0); transactional {
		b.SetTransactional()
	}
	b.Append(1, []byte(key), value)
	raw, err := b.Build(recordbatch.None)
	if err != nil {
		panic(err)
	}
	return raw
}

func plainAt(offset, producer int64) []byte {
	return sourceBatch(offset, producer, false, "k", []byte("v"))
}
func openAt(offset, producer int64) []byte {
	return sourceBatch(offset, producer, true, "k", []byte("v"))
}

// copyTo appends batches of the source at a leader.
func (m *mirrored) copyTo(node int32, batches ...[]byte) {
	m.t.Helper()
	m.until("the batches are admitted", func() bool {
		err := m.on(node).AppendMirrored(m.on(node).LeaderEpoch(), slices.Concat(batches...))
		if err != nil && !errors.Is(err, ErrBusy) {
			m.t.Fatal(err)
		}
		return err == nil
	})
}

// crash ends a node's process, and loses some of what it has not synced.
func (m *mirrored) crash(node int32) {
	x := m.nodes[node]
	if err := x.fs.SyncDir("."); err != nil { // a node does that when it creates its data directory
		m.t.Fatal(err)
	}
	left := x.fs.Crash(rand.New(rand.NewPCG(x.nonce, uint64(node))))
	m.stop(node)
	x.fs = left
}

func (m *mirrored) inSync(nodes ...int32) {
	m.t.Helper()
	m.until(fmt.Sprint("the ISR is ", nodes), func() bool { return slices.Equal(slices.Sorted(slices.Values(m.isr("m"))), nodes) })
}

// close does step 1 of X14.
func (m *mirrored) close() {
	m.apply(&metadata.MirrorTopicChanged{Name: "m", TopicID: m.id, State: metadata.MirrorClosing, Kind: metadata.CutOverFailover, TimestampMs: time.Now().UnixMilli()})
}

// cutOver does steps 2 and 3 of X14 at a leader, and returns the cut-over offset.
func (m *mirrored) cutOver(node int32) int64 {
	m.t.Helper()
	r := m.on(node)
	epoch, phase, _ := r.MirrorLead()
	if err := r.AppendMirrored(epoch, plainAt(r.End(), 0)); phase != core.Closing || !errors.Is(err, ErrNotLeader) || !errors.Is(r.CheckWritable(), ErrClosing) {
		m.t.Fatalf("copy in phase %d: %v", phase, err)
	}
	for _, o := range r.OpenTransactions() {
		if err := r.AppendAbort(epoch, partition.Abort{Offset: r.End(), ProducerID: o.ProducerID, ProducerEpoch: o.ProducerEpoch}); err != nil {
			m.t.Fatal(err)
		}
	}
	m.until("the log is committed", func() bool { return r.HighWatermark() == r.End() })
	m.apply(&metadata.PartitionCutOver{Name: "m", TopicID: m.id, LeaderEpoch: epoch, Offset: r.End(), TimestampMs: time.Now().UnixMilli()})
	return r.End()
}

// write appends the first batch of a local producer, which must be new to the log.
func (m *mirrored) write(node int32, producer int64) {
	m.t.Helper()
	end := m.on(node).End()
	if res := m.retry(node, producer); res.Duplicate || res.BaseOffset != end {
		m.t.Fatalf("producer %d at node %d, whose log ends at %d: %+v", producer, node, end, res)
	}
}

func (m *mirrored) retry(node int32, producer int64) partition.AppendResult {
	m.t.Helper()
	raw := plainAt(0, producer)
	info, _ := recordbatch.Validate(raw, recordbatch.Limits{})
	res, _, err := m.on(node).Append(raw, info, time.Now().UnixMilli(), true)
	if r := m.on(node); err != nil {
		m.t.Fatalf("node %d in phase %d, end %d, open transactions %v: %v", node, r.Phase(), r.End(), r.OpenTransactions(), err)
	}
	m.until("the record is committed", func() bool { return m.on(node).HighWatermark() > res.LastOffset })
	return res
}

// X3 to X6: gaps, transactions and the log start reach followers that are in sync, were down, or have lost their disk.
func TestMirrorIsReplicated(t *testing.T) {
	withMirror(t, nil, func(t *testing.T, m *mirrored) {
		leader := m.on(1)
		if _, outcome := m.append(leader, "v", true); !errors.Is(<-outcome, partition.ErrReadOnly) {
			t.Error("a client has appended")
		}
		if _, err := leader.AdvanceStart(0); !errors.Is(err, partition.ErrReadOnly) {
			t.Errorf("delete records: %v", err)
		}
		if err := m.on(2).AppendGap(leader.LeaderEpoch(), 5); !errors.Is(err, ErrNotLeader) {
			t.Errorf("copy to a follower: %v", err)
		}
		const first = 5 << 31
		m.copyTo(1, plainAt(first, 0), openAt(first+10, 1))
		m.equal(m.id, first+11, 1, 2, 3)
		if err := leader.AdvanceMirroredStart(leader.LeaderEpoch(), first+12); !errors.Is(err, partition.ErrOutOfRange) {
			t.Errorf("a start above the high watermark: %v", err)
		}
		m.crash(3)
		m.inSync(1, 2)
		for i := range int64(40) {
			m.copyTo(1, sourceBatch(first+20+3*i, 2, false, "k", make([]byte, 64<<10)))
		}
		if err := leader.AppendAbort(leader.LeaderEpoch(), partition.Abort{Offset: first + 200, ProducerID: 1}); err != nil {
			t.Fatal(err)
		}
		m.copyTo(1, openAt(first+300, 1))
		m.start(3)
		m.inSync(1, 2, 3)
		m.stop(2)
		m.nodes[2].fs = vfs.NewMem()
		m.start(2)
		m.equal(m.id, first+301, 1, 2, 3)
		if err := leader.AdvanceMirroredStart(leader.LeaderEpoch(), first); err != nil {
			t.Fatal(err)
		}
		m.until("followers have the start", func() bool { return m.on(2).Start() == first && m.on(3).Start() == first })
		m.inSync(1, 2, 3)
		m.crash(1)
		m.lead("m", 2, 2, 3)
		m.start(1)
		m.copyTo(2, plainAt(first+400, 0))
		m.equal(m.id, first+401, 1, 2, 3)
		for id := range m.nodes {
			r := m.on(id)
			aborted, err := r.Log().Aborted(first, first+300)
			if err != nil || len(aborted) != 1 || aborted[0].FirstOffset != first+10 || r.LastStableOffset() != first+300 || !r.ReadOnly() {
				t.Errorf("node %d: aborted %v, stable offset %d: %v", id, aborted, r.LastStableOffset(), err)
			}
		}
	})
}

func TestMirrorWaitsForReplicas(t *testing.T) {
	withMirror(t, nil, func(t *testing.T, m *mirrored) {
		var calls atomic.Int32
		set := m.nodes[1].set
		set.OnMirrorRoles(func() { calls.Add(1) })
		m.topic("ordinary", 8, 1, 2, 3)
		if led := set.LedMirrors(); calls.Load() != 0 || len(led) != 1 || led[0] != m.on(1) {
			t.Fatalf("%d calls, %d partitions", calls.Load(), len(led))
		}
		old := m.on(1).LeaderEpoch()
		m.stop(2)
		m.stop(3)
		m.lead("m", 1, 1)
		if err := m.on(1).AppendMirrored(old, plainAt(0, 0)); !errors.Is(err, ErrNotLeader) || calls.Load() == 0 {
			t.Errorf("in the old epoch: %v, %d calls", err, calls.Load())
		}
		if err := m.on(1).AppendMirrored(old+1, plainAt(0, 0)); !errors.Is(err, ErrBusy) || !errors.Is(err, ErrNotEnoughReplicas) || m.on(1).End() != 0 {
			t.Errorf("below min.insync.replicas: %v", err)
		}
		before := calls.Load()
		if set.SetIsolated(true); calls.Load() == before || len(set.LedMirrors()) != 0 {
			t.Error("the isolation was not reported")
		}
	})
}

// X15: node 1 has a tail that was never committed, with an open transaction, and was down during the cut-over. It is then elected.
func TestCutOverTruncatesStaleTail(t *testing.T) {
	withMirror(t, nil, func(t *testing.T, m *mirrored) {
		m.copyTo(1, plainAt(0, 0))
		m.equal(m.id, 1, 1, 2, 3)
		m.set(&m.still, true)
		m.stop(2)
		m.stop(3)
		m.copyTo(1, openAt(1, 1), plainAt(9, 2))
		m.until("the tail is durable", func() bool { return m.on(1).Log().DurableEnd() == 10 })
		m.crash(1)
		m.start(2)
		m.start(3)
		m.set(&m.still, false)
		m.lead("m", 2, 2, 3)
		m.close()
		if offset := m.cutOver(2); offset != 1 {
			t.Fatalf("cut-over offset %d", offset)
		}
		for range 2 { // the truncation may be lost
			m.crash(1)
			m.start(1)
		}
		m.inSync(1, 2, 3)
		m.lead("m", 1, 1, 2, 3)
		m.write(1, 0)
		m.write(1, 2)
		m.equal(m.id, 3, 1, 2, 3)
		if r := m.on(1); r.LastStableOffset() != 3 || r.ReadOnly() || r.Log().CleanPoints().Verbatim > 1 {
			t.Errorf("stable offset %d, phase %d, %+v", r.LastStableOffset(), r.Phase(), r.Log().CleanPoints())
		}
	})
}

// X15: each replica forgets the source's producers, and remembers the local ones with the same ids.
func TestCutOverForgetsProducers(t *testing.T) {
	for _, absence := range []string{"none", "behind", "new disk", "old metadata"} {
		t.Run(absence, func(t *testing.T) {
			withMirror(t, nil, func(t *testing.T, m *mirrored) { testCutOverForgetsProducers(t, m, absence) })
		})
	}
}

func testCutOverForgetsProducers(t *testing.T, m *mirrored, absence string) {
	m.copyTo(1, plainAt(3, 0), plainAt(4, 1))
	m.equal(m.id, 5, 1, 2, 3)
	copying := m.im
	if absence == "behind" || absence == "new disk" {
		m.crash(3)
		m.inSync(1, 2)
	}
	m.copyTo(1, plainAt(8, 2), openAt(9, 3))
	m.close()
	offset := m.cutOver(1)
	m.write(1, 0)
	switch absence {
	case "new disk":
		m.nodes[3].fs = vfs.NewMem()
	case "old metadata":
		m.crash(3)
		m.nodes[3].recovers = copying
	}
	if absence != "none" {
		m.set(&m.still, true) // so that it keeps its own table of producers, if the leader sends none
		m.start(3)
	}
	m.equal(m.id, offset+1, 1, 2, 3)
	m.set(&m.still, false)
	m.inSync(1, 2, 3)
	for i, node := range []int32{3, 2, 1} {
		m.crash(node)
		m.start(node)
		m.lead("m", node, 1, 2, 3)
		if res := m.retry(node, 0); !res.Duplicate || res.BaseOffset != offset {
			t.Fatalf("a retry at node %d: %+v", node, res)
		}
		m.write(node, int64(i+1))
		m.equal(m.id, offset+int64(i)+2, 1, 2, 3)
		r := m.on(node)
		if aborted, err := r.Log().Aborted(0, r.End()); err != nil || len(aborted) != 1 || r.LastStableOffset() != r.End() {
			t.Fatalf("node %d: aborted %v, stable offset %d: %v", node, aborted, r.LastStableOffset(), err)
		}
	}
}

// X15: a follower passes the cut-over offset within one push. It is in the ISR, so it gets no table of producers from its leader.
func TestFollowerPassesCutOver(t *testing.T) {
	withMirror(t, nil, func(t *testing.T, m *mirrored) {
		m.copyTo(1, plainAt(0, 1))
		m.close()
		m.cutOver(1)
		m.write(1, 0)
		m.set(&m.still, true)
		m.stop(3)
		m.nodes[3].fs = vfs.NewMem()
		m.start(3)
		m.equal(m.id, 2, 1, 3)
		if got := m.on(3).Log().Producers(); len(got) != 1 || got[0].ProducerID != 0 {
			t.Errorf("producers %+v", got)
		}
	})
}

// X14: an unclean election makes a leader of a replica that lacks the end of the copy, or has another one.
func TestUncleanLeaderReopensCutOver(t *testing.T) {
	for _, tail := range []int64{0, 5} {
		withMirror(t, nil, func(t *testing.T, m *mirrored) {
			m.copyTo(1, openAt(0, 1))
			m.equal(m.id, 1, 1, 2, 3)
			m.set(&m.still, true)
			m.stop(2)
			m.stop(3)
			for i := range tail {
				m.copyTo(1, openAt(1+i, 1))
			}
			m.stop(1)
			m.start(2)
			m.start(3)
			m.lead("m", 2, 2, 3)
			m.close()
			m.cutOver(2)
			m.write(2, 0)
			m.stop(2)
			m.stop(3)
			m.start(1)
			p := m.im.Topic("m").Partitions[0]
			m.apply(&metadata.SetLeader{Name: "m", TopicID: m.id, Leader: 1, ISR: []int32{1}, LeaderEpoch: p.LeaderEpoch + 1, PartitionEpoch: p.PartitionEpoch + 1, Unclean: true})
			r := m.on(1)
			epoch, phase, _ := r.MirrorLead()
			if _, outcome := m.append(r, "v", false); phase != core.Reopening || <-outcome == nil {
				t.Fatalf("phase %d, or a client has appended", phase)
			}
			if err := r.AppendAbort(epoch, partition.Abort{Offset: r.End(), ProducerID: 1}); !errors.Is(err, ErrNotLeader) {
				t.Fatalf("abort before the cut-over is reopened: %v", err)
			}
			m.apply(&metadata.PartitionCutOver{Name: "m", TopicID: m.id, LeaderEpoch: epoch, Offset: r.End(), Reopen: true, TimestampMs: 1})
			m.set(&m.still, false)
			m.start(2)
			m.start(3)
			m.inSync(1, 2, 3)
			offset := m.cutOver(1)
			m.write(1, 1)
			m.equal(m.id, offset+1, 1, 2, 3)
			for id := range m.nodes {
				if stable := m.on(id).LastStableOffset(); stable != offset+1 {
					t.Errorf("node %d has the stable offset %d, the cut-over is at %d", id, stable, offset)
				}
			}
		})
	}
}

// X4: the replicas of a compacted mirror topic clean their logs while gaps arrive.
func TestMirrorIsCompacted(t *testing.T) {
	settings := map[string]string{"cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0", "delete.retention.ms": "0"}
	withMirror(t, settings, func(t *testing.T, m *mirrored) {
		want, offset := map[string]string{}, int64(0)
		for i := range 60 {
			key, value := strconv.Itoa(i%7), []byte(strconv.Itoa(i))
			if want[key] = string(value); i%5 == 0 {
				delete(want, key)
				value = nil
			}
			offset += int64(1 + i%3)
			m.copyTo(1, sourceBatch(offset, 0, false, key, value))
			time.Sleep(3 * time.Millisecond)
		}
		for id := range m.nodes {
			m.until("the log is clean", func() bool { return m.on(id).Log().CleanPoints().Purge == offset })
			if got, tombstones := m.table(m.on(id)); !maps.Equal(got, want) || tombstones > 0 {
				t.Errorf("node %d has %v and %d tombstones, want %v", id, got, tombstones, want)
			}
		}
		m.stop(3) // the comparison may have reached the end already; a new process makes it begin again
		compared := m.nodes[1].set.stats.compared.Load()
		m.start(3)
		m.until("the replicas are compared", func() bool { return m.nodes[1].set.stats.compared.Load() > compared })
	})
}

// X15: a new replica passes the cut-over offset in a log that was compacted on both sides of it.
func TestCutOverInCompactedLog(t *testing.T) {
	withMirror(t, map[string]string{"cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0"}, func(t *testing.T, m *mirrored) {
		m.copyTo(1, plainAt(5, 0))
		m.close()
		m.cutOver(1)
		for producer := range int64(3) {
			m.write(1, producer)
		}
		m.until("the log is clean", func() bool { return m.on(1).Log().CleanPoints().Clean == 8 })
		m.stop(3)
		m.nodes[3].fs = vfs.NewMem()
		m.start(3)
		m.equal(m.id, 9, 1, 3)
	})
}

// X5: the copied records are older than retention.ms.
func TestRetentionWaitsForCutOver(t *testing.T) {
	withMirror(t, nil, func(t *testing.T, m *mirrored) {
		m.copyTo(1, plainAt(0, 0))
		m.equal(m.id, 1, 1, 2, 3)
		m.stop(2)
		m.stop(3)
		m.set(&m.still, true)
		m.stop(1)
		c := &cluster{t: t, fs: vfs.NewFaulty(m.nodes[1].fs), im: m.im} // without the set's timers, so that hours are cheap
		c.open()
		c.set.o.Incarnation = uuid.UUID{}
		c.set.o.Settings = func(_ *metadata.Image, _, name string) string {
			return map[string]string{"cleanup.policy": "delete"}[name]
		}
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error)
		go func() { done <- c.store.Run(ctx) }()
		defer func() { cancel(); <-done }()
		if err := c.set.Load(c.im); err != nil {
			t.Fatal(err)
		}
		r := c.set.Get(m.id, 0)
		r.Log().SetHighWatermark(1)
		startAfter := func(d time.Duration, want int64) {
			t.Helper()
			if time.Sleep(d); r.Start() != want {
				t.Fatalf("the log starts at %d, want %d", r.Start(), want)
			}
		}
		startAfter(6*time.Minute, 0)
		long := time.Now().Add(-cutOverGrace + 6*time.Minute).UnixMilli()
		c.apply(&metadata.MirrorTopicChanged{Name: "m", TopicID: m.id, State: metadata.MirrorClosing, Kind: metadata.CutOverFailover, TimestampMs: long})
		c.apply(&metadata.PartitionCutOver{Name: "m", TopicID: m.id, LeaderEpoch: r.LeaderEpoch(), Offset: 1, TimestampMs: long})
		startAfter(5*time.Minute, 0)
		startAfter(5*time.Minute, 1)
	})
}

// G5: a backlog is copied at the budget's rate while clients write, and without a limit otherwise.
func TestBacklogYieldsToClients(t *testing.T) {
	withMirror(t, nil, func(t *testing.T, m *mirrored) {
		set := m.nodes[1].set
		admitted := func(clients bool) (bytes int) {
			for end := time.Now().Add(500 * time.Millisecond); time.Now().Before(end); bytes += 1 << 20 {
				if clients {
					set.copies.waits.mu.Lock()
					set.copies.waits.sum, set.copies.waits.n = time.Millisecond, 1
					set.copies.waits.mu.Unlock()
				}
				if err := set.YieldToClients(t.Context(), 1<<20); err != nil {
					t.Fatal(err)
				}
			}
			return bytes
		}
		m.copyTo(1, plainAt(0, 0))
		m.equal(m.id, 1, 1, 2, 3)
		if m.nodes[2].set.copies.awake.Load() {
			t.Error("a follower took the mirror for a client")
		}
		if alone, yielding := admitted(false), admitted(true); alone < 256<<20 || yielding > 80<<20 || yielding < copyLeast/2 {
			t.Errorf("%d bytes were admitted without clients, %d with them", alone, yielding)
		}
		m.until("the stream has ended", func() bool { return !set.copies.busy.Load() })
	})
}
