package store

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

func TestReads(t *testing.T) {
	t.Parallel()
	r := startInRacks(t, 3)
	for name, test := range map[string]func(*rig){
		"all kinds of records": allKindsOfRecords, "offsets": offsets, "many partitions": manyAtOnce, "lost objects": lostObjects,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(r.in(t))
		})
	}
}

func allKindsOfRecords(r *rig) {
	t := r.topic("kinds", 2)
	t.write(r.client, 300, 10_000, true)
	t.write(r.connect(kgo.ProducerBatchCompression(kgo.ZstdCompression())), 50, 1000, true)
	producer := r.connect(kgo.TransactionalID("kinds"), kgo.ProducerBatchCompression(kgo.Lz4Compression()))
	for i := range 6 {
		commit := i%2 == 1
		r.must(producer.BeginTransaction())
		t.write(producer, 3, 100, commit)
		t.write(r.client, 2, 100, true)
		t.write(producer, 3, 100, commit)
		r.must(producer.EndTransaction(r.ctx, kgo.TransactionEndTry(commit)))
	}
	t.offload()
	t.keepLocal()
	t.write(r.client, 5, 100, true)

	leader := t.leader()
	follower := leader%3 + 1
	t.expect(t.consumer())
	near := t.consumer(kgo.FetchMaxPartitionBytes(1), kgo.Rack(fmt.Sprint("rack", follower))) // each batch has its own list of aborted transactions
	t.expect(near)
	for _, version := range []int16{4, 6, 11, 12, 18} {
		if p := t.fetch(leader, version, 0, time.Minute)[0]; p.ErrorCode != 0 || len(p.RecordBatches) == 0 || version > 4 && p.LogStartOffset != 0 {
			r.Errorf("version %d: error %d, %d bytes, log start %d", version, p.ErrorCode, len(p.RecordBatches), p.LogStartOffset)
		}
	}
	r.until("the follower to refuse", func() error {
		p := t.fetch(follower, 12, 0, 0)[0]
		if p.ErrorCode == 0 {
			return errors.New("it still has the records")
		}
		if p.ErrorCode != kerr.NotLeaderForPartition.Code {
			r.Errorf("the follower answers %v", kerr.ErrorForCode(p.ErrorCode))
		}
		return nil
	})
	// The consumer now reads from the follower, and has to return to the leader for what is only in the store.
	near.SetOffsets(map[string]map[int32]kgo.EpochOffset{t.name: {0: {Epoch: -1}, 1: {Epoch: -1}}})
	t.expect(near)
	shareGroup(t)
	agesOfUnreadRecords(t)
}

// agesOfUnreadRecords puts groups at offsets in the store and on disk, also at markers and aborted records.
func agesOfUnreadRecords(t *topic) {
	written := t.written[0]
	var names []string
	for offset := int64(300); offset <= written[len(written)-1].Offset; offset += 3 {
		names = append(names, fmt.Sprint("at-", offset))
		t.commit(names[len(names)-1], t.name, 0, offset)
	}
	c, err := metaclient.OpenTarget("chronikctl", metaclient.Target{Bootstrap: t.Addresses()})
	t.must(err)
	defer c.Close()
	now := time.Now().Add(24 * time.Hour)
	groups, err := c.Groups(t.ctx, now, names...)
	t.must(err)
	for _, g := range groups {
		p := g.Partitions[0]
		next := written[slices.IndexFunc(written, func(r *kgo.Record) bool { return r.Offset >= p.Committed })]
		if want := now.UnixMilli() - next.Timestamp.UnixMilli(); p.BehindMs != want {
			t.Errorf("%+v, want %d ms for the record at offset %d", p, want, next.Offset)
		}
	}
}

func shareGroup(t *topic) {
	t.want(0, "config set group/workers share.auto.offset.reset=by_duration:PT2H share.isolation.level=read_committed")
	consumer := t.connect(kgo.ShareGroup("workers"), kgo.ConsumeTopics(t.name), kgo.ShareMaxRecords(50))
	left := map[[2]int64][]byte{}
	for _, r := range slices.Concat(t.written...) {
		left[[2]int64{int64(r.Partition), r.Offset}] = r.Value
	}
	for len(left) > 0 {
		fetches := consumer.PollFetches(t.ctx)
		t.must(fetches.Err())
		for _, r := range fetches.Records() {
			at := [2]int64{int64(r.Partition), r.Offset}
			if !bytes.Equal(left[at], r.Value) {
				t.Fatalf("the share group got a wrong, aborted or repeated record at %v", at)
			}
			delete(left, at)
		}
	}
}

func offsets(r *rig) {
	t := r.topic("offsets", 1)
	for range 4 {
		t.write(r.client, 25, 100, true)
	}
	t.offload()
	t.keepLocal()
	t.write(r.client, 20, 100, true)
	check := func(start int64) {
		local := t.list(earliestLocal).Offset
		stored := t.list(earliestPending).Offset
		if first := t.list(earliest); first.Offset != start || first.LeaderEpoch != -1 || local < 100 || stored < local || t.list(latestTiered).Offset < stored-1 {
			r.Errorf("start %+v, want %d; on disk from %d, stored up to %d", first, start, local, stored)
		}
		newest := slices.MaxFunc(t.written[0], func(a, b *kgo.Record) int { return a.Timestamp.Compare(b.Timestamp) })
		if got := t.list(largest); got.Offset != newest.Offset {
			r.Errorf("largest timestamp: %+v, want offset %d", got, newest.Offset)
		}
		for _, at := range []*kgo.Record{t.written[0][0], t.written[0][30], t.written[0][len(t.written[0])-1], newest} {
			want := t.written[0][slices.IndexFunc(t.written[0], func(r *kgo.Record) bool { return !r.Timestamp.Before(at.Timestamp) })]
			if got := t.list(at.Timestamp.UnixMilli()); got.Offset != want.Offset || got.Timestamp != want.Timestamp.UnixMilli() {
				r.Errorf("time of offset %d: %+v, want offset %d", at.Offset, got, want.Offset)
			}
		}
		t.expect(t.consumer())
	}
	check(0)

	r.must(r.deleteRecords(t.name, 37))
	t.written[0] = t.written[0][37:]
	check(37)
	if p := t.fetch(t.leader(), 12, 36, 0)[0]; p.ErrorCode != kerr.OffsetOutOfRange.Code {
		r.Errorf("a deleted offset: error %d", p.ErrorCode)
	}
	if out := r.want(0, "consume "+t.name+" --from-beginning -o :end"); strings.Count(out, "\n") < 83 || !strings.Contains(out, string(t.written[0][0].Value)) {
		r.Errorf("consume printed:\n%s", out)
	}
}

func manyAtOnce(r *rig) {
	n := int32(200)
	if testing.Short() {
		n = 20
	}
	t := r.topic("many", n)
	for range 3 {
		t.write(r.client, 2, 1000, true)
	}
	t.offload()
	t.expect(t.consumer(kgo.FetchMaxPartitionBytes(1024)))
	found, err := r.admin.ListOffsetsAfterMilli(r.ctx, 0, t.name)
	r.must(errors.Join(err, found.Error()))
	found.Each(func(o kadm.ListedOffset) {
		if o.Offset != 0 {
			r.Errorf("search by time: %+v", o)
		}
	})
}

// expectStuck checks that reads from the store fail with errors that clients retry.
func (t *topic) expectStuck() {
	for version, want := range map[int16]*kerr.Error{5: kerr.NotLeaderForPartition, 13: kerr.KafkaStorageError} {
		t.until("a fetch to fail", func() error {
			began := time.Now()
			p := t.fetch(t.leader(), version, 0, 0)[0]
			if len(p.RecordBatches) > 0 || p.ErrorCode != 0 && p.ErrorCode != want.Code || time.Since(began) < 400*time.Millisecond {
				t.Fatalf("version %d: error %d and %d bytes after %v", version, p.ErrorCode, len(p.RecordBatches), time.Since(began))
			}
			if p.ErrorCode == 0 {
				return errors.New("the download has not failed yet")
			}
			return nil
		})
	}
	if got := t.list(0); got.ErrorCode != kerr.KafkaStorageError.Code {
		t.Errorf("search by time: %+v", got)
	}
	if got := t.list(earliest); got.ErrorCode != 0 || got.Offset != 0 {
		t.Errorf("log start: %+v", got)
	}
}

func lostObjects(r *rig) {
	t := r.topic("lost", 1)
	t.write(r.client, 20, 100, true)
	t.offload()
	path := t.chunks(t.name, 0)[0]
	intact, err := os.ReadFile(path)
	r.must(err)
	r.must(os.Remove(path))
	consumer := t.consumer()
	t.expectStuck()
	damaged := bytes.Clone(intact)
	damaged[100] ^= 1
	r.must(os.WriteFile(path, damaged, 0o600))
	t.expectStuck()
	node := r.Nodes[t.leader()-1]
	if log := node.Log(); !strings.Contains(log, "stored records are missing or damaged") || !strings.Contains(log, filepath.Base(path)) {
		r.Errorf("the log names no object:\n%s", log)
	}
	r.must(os.WriteFile(path, intact, 0o600))
	t.expect(consumer)
}

func TestOutageAndNewLeader(t *testing.T) {
	long(t, "restarts a node, and adds one")
	r := startInRacks(t, 3)
	old, recent := r.topic("old", 1), r.topic("recent", 1)
	old.write(r.client, 400, 50_000, true)
	old.offload()
	recent.keepLocal()
	recent.write(r.client, 1, 100, true)

	r.must(os.Rename(r.dir, r.dir+".away"))
	consumer := old.consumer()
	old.expectStuck()
	r.until("the recent record", func() error {
		if parts := old.fetch(old.leader(), 13, 0, time.Hour, recent); len(parts[1].RecordBatches) == 0 {
			return fmt.Errorf("error %d", parts[1].ErrorCode)
		}
		return nil
	})
	first := r.Nodes[old.leader()-1]
	r.must(first.Stop())
	first.Restart()
	r.must(os.Rename(r.dir+".away", r.dir))
	old.keepLocal()
	old.write(r.client, 5, 100, true)
	old.expect(consumer)

	added, ready := r.Prepare(), make(chan error, 1) // not among the nodes that chronikctl is given
	go func() { ready <- added.TryRestart() }()
	r.want(0, "cluster add-node 4 --kafka "+added.Kafka+" --wal "+added.WAL+" --raft "+added.Raft+" --no-rebalance --yes --wait")
	r.must(<-ready)
	var move kadm.AlterPartitionAssignmentsReq
	move.Assign(old.name, 0, []int32{4})
	r.until("the partition to move", func() error {
		if old.leader() == 4 {
			return nil
		}
		_, err := r.admin.AlterPartitionAssignments(r.ctx, move)
		time.Sleep(200 * time.Millisecond)
		return errors.Join(err, errors.New("node 4 does not lead yet"))
	})
	dirs, err := r.admin.DescribeBrokerLogDirs(r.ctx, 4, nil)
	r.must(err)
	if p, ok := dirs.LookupPartition(old.name, 0); !ok || p.Size > 2_000_000 {
		r.Errorf("the new node has %+v of 20 MB\n%s", p, added.Log())
	}
	old.expect(old.consumer())
}
