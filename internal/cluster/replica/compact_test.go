package replica

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"

	"github.com/chronik-io/chronik/internal/cluster/replica/core"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/storage/vfs"
	"github.com/chronik-io/chronik/internal/uuid"
)

// put appends a record with a key at a leader and waits until it is committed; an empty value deletes the key. seq is the sequence of
// producer 7, or -1.
func (n *network) put(r *Replica, key, value string, seq int32) partition.AppendResult {
	n.t.Helper()
	b := recordbatch.NewBuilder()
	if seq >= 0 {
		b.SetProducer(7, 0, seq)
	}
	var v []byte
	if value != "" {
		v = []byte(value)
	}
	b.Append(1, []byte(key), v)
	raw, err := b.Build(recordbatch.None)
	if err != nil {
		n.t.Fatal(err)
	}
	info, err := recordbatch.Validate(raw, recordbatch.Limits{})
	if err != nil {
		n.t.Fatal(err)
	}
	res, _, err := r.Append(raw, info, 1, true)
	if err != nil {
		n.t.Fatal(err)
	}
	n.until("the record is committed", func() bool { return r.HighWatermark() > res.LastOffset })
	return res
}

// table reads the latest values in a replica's log, and counts the tombstones that are left.
func (n *network) table(r *Replica) (values map[string]string, tombstones int) {
	n.t.Helper()
	values = map[string]string{}
	for at := r.Start(); at < r.HighWatermark(); {
		b, err := r.Log().Read(nil, at, r.HighWatermark(), 1<<20, true)
		if err != nil {
			n.t.Fatal(err)
		}
		for b, err := range recordbatch.Batches(b) {
			if err != nil {
				n.t.Fatal(err)
			}
			for x, err := range recordbatch.Records(b.Bytes, 0) {
				if err != nil {
					n.t.Fatal(err)
				}
				if x.Value == nil {
					delete(values, string(x.Key))
					tombstones++
				} else {
					values[string(x.Key)] = string(x.Value)
				}
			}
			at = b.LastOffset() + 1
		}
	}
	return values, tombstones
}

// TestCompactedReplicas verifies that all replicas of a compacted topic have the final value of each key, whether they have compacted their
// logs or copied a compacted one, that deleted keys stay deleted, and that comparisons go on.
func TestCompactedReplicas(t *testing.T) {
	n := newNetwork(t, 3)
	n.settings = map[string]string{"cleanup.policy": "compact", "delete.retention.ms": "0", "min.cleanable.dirty.ratio": "0.1"}
	topic := n.topic("t", 9, 1, 2, 3)
	want := map[string]string{}
	write := func(leader int32, from, to int) {
		for i := from; i < to; i++ {
			key, value := fmt.Sprint("k", i%17), fmt.Sprint("v", i)
			if i%5 == 0 {
				value = ""
			}
			n.put(n.replica(leader, topic), key, value, -1)
			if want[key] = value; value == "" {
				delete(want, key)
			}
		}
	}
	check := func(what string, nodes ...int32) {
		t.Helper()
		end := n.replica(nodes[0], topic).End()
		for _, id := range nodes {
			r := n.replica(id, topic)
			n.until(what+": "+strconv.Itoa(int(id))+" has purged its log", func() bool {
				p := r.Log().CleanPoints()
				return r.HighWatermark() == end && p.Purge == p.Verbatim && p.Clean == p.Purge && p.Purge > r.Start()
			})
			if got, tombstones := n.table(r); !maps.Equal(got, want) || tombstones > 60 {
				t.Errorf("%s: node %d has %v and %d tombstones, want %v", what, id, got, tombstones, want)
			}
		}
	}
	write(1, 0, 200)
	check("after the first run", 1, 2, 3)

	n.stop(3)
	n.until("node 3 has left the ISR", func() bool { return slices.Equal(n.isr("t"), []int32{1, 2}) })
	purged := n.replica(1, topic).Log().CleanPoints().Purge
	write(1, 200, 400)
	n.until("the others have compacted without it", func() bool { return n.replica(1, topic).Log().CleanPoints().Clean > 300 })
	if p := n.replica(1, topic).Log().CleanPoints().Purge; p > 220 || p < purged {
		t.Errorf("tombstones are purged up to %d, while node 3 has not seen them", p)
	}
	n.start(3)
	n.until("node 3 is back in the ISR", func() bool { return len(n.isr("t")) == 3 })
	n.lead("t", 3, 1, 2, 3)
	write(3, 400, 600)
	check("after node 3 has copied a compacted log", 1, 2, 3)

	leader := n.replica(3, topic)
	n.until("both followers compare at the leader's clean point", func() bool { // which may still move after the last write
		clean := leader.Log().CleanPoints().Clean
		x := Range{Topic: topic, LeaderEpoch: leader.LeaderEpoch(), From: leader.Start(), To: clean, Clean: clean}
		_, err := x.read(leader.Log(), 1<<30)
		if !x.comparable(leader.Log()) {
			return false
		}
		if err != nil || x.To != clean || x.Records == 0 {
			t.Fatalf("digest: %+v, %v", x, err)
		}
		for id := range int32(2) {
			got := n.nodes[id+1].set.Compare(&x)
			if !got.Done {
				return false
			}
			if !got.equal(&x) {
				t.Errorf("node %d answers %+v for %+v", id+1, got, x)
			}
		}
		return true
	})
	for id, x := range n.nodes {
		if s := x.set.Stats(); s.Differ > 0 || s.Damaged > 0 {
			t.Errorf("node %d: %+v", id, s)
		}
	}
}

// TestProducersAreHandedOver verifies K6 for a follower that begins at a log start above 0: as leader, it recognizes a producer's retry of a
// batch that was deleted before it copied the log.
func TestProducersAreHandedOver(t *testing.T) {
	n := newNetwork(t, 3)
	topic := n.topic("t", 9, 1, 2, 3)
	n.stop(3)
	n.nodes[3].fs = vfs.NewMem()
	n.until("node 3 has left the ISR", func() bool { return slices.Equal(n.isr("t"), []int32{1, 2}) })
	var last partition.AppendResult
	for seq := range int32(3) {
		last = n.put(n.replica(1, topic), "k", "v", seq)
	}
	if _, err := n.replica(1, topic).AdvanceStart(-1); err != nil {
		t.Fatal(err)
	}
	n.start(3)
	n.until("node 3 is back in the ISR", func() bool { return len(n.isr("t")) == 3 })
	n.lead("t", 3, 1, 2, 3)
	n.until("node 3 leads", func() bool { return n.replica(3, topic).Leads() })
	if again := n.put(n.replica(3, topic), "k", "v", 2); !again.Duplicate || again.LastOffset != last.LastOffset {
		t.Errorf("the retry is %+v, the original was %+v", again, last)
	}
}

// TestCompactionFrames verifies that pushes and reports are read as they were written, and that truncated ones are refused.
func TestCompactionFrames(t *testing.T) {
	p := testPush()
	id := partition.ID{Topic: uuid.UUID{1}, Partition: 2}
	b := make([]byte, headSize(&p))
	b = appendProducers(append(b, "batches"...), &p)
	putPushHead(b, id, &p, 7)
	gotID, got, batches, rest, err := nextPart(append(b, 1, 2))
	if err != nil || gotID != id || string(batches) != "batches" || len(rest) != 2 || fmt.Sprint(got) != fmt.Sprint(p) {
		t.Errorf("read %v %+v %q %v, %v; want %+v", gotID, got, batches, rest, err, p)
	}
	for i := range b {
		if _, _, _, _, err := nextPart(b[:i]); err == nil {
			t.Errorf("the first %d of %d bytes are accepted", i, len(b))
		}
	}
	x := reachedOf{id: id, epoch: 3, next: 4}
	if got, err := readReached(reachedFrame(nil, &x)); err != nil || got != x {
		t.Errorf("read %+v, %v; want %+v", got, err, x)
	}
}

func testPush() core.Push {
	return core.Push{LeaderEpoch: 1, PrevEpoch: -1, Base: 5, HighWatermark: 6, LogStart: 4, Producers: []byte{8, 9}, Compacted: true,
		Points: core.Points{Clean: 3, Purge: 2, Verbatim: 4, NextPurge: 3, WaitedMs: -1}}
}

// Node 3 has copied a gap at offset 0, but not the key's later value, which the election of node 2 loses.
func TestIncompleteCopyIsResetAfterUncleanElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t, 3)
		n.set(&n.blind, true)
		n.stop(3)
		topic := n.topic("t", 9, 1, 2, 3)
		n.put(n.replica(1, topic), "a", "old", -1)
		n.put(n.replica(1, topic), "b", "old", -1)
		n.stop(1)
		n.start(3)
		l := n.replica(3, topic).log
		if err := l.RaiseVerbatim(3); err != nil {
			t.Fatal(err)
		}
		if _, err := l.AppendReplicated(0, recordbatch.AppendGap(nil, 0, 0, 0), 1); err != nil {
			t.Fatal(err)
		}
		n.lead("t", 1, 1)
		p := n.im.Topic("t").Partitions[0]
		n.apply(&metadata.SetLeader{Name: "t", TopicID: topic, Leader: 2, ISR: []int32{2}, LeaderEpoch: p.LeaderEpoch + 1, PartitionEpoch: p.PartitionEpoch + 1, Unclean: true})
		n.equal(topic, 2, 2, 3)
	})
}
