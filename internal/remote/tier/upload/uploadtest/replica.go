package uploadtest

import (
	"math"
	"sync/atomic"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
	"github.com/chronik-io/chronik/internal/remote/tier/upload"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

// Replica is a partition. It implements runner.Leader for whatever epoch is current.
type Replica struct {
	upload.Log
	Local  *partition.Log
	Folder object.Folder
	// Policy is what Retention returns, apart from the size.
	Policy            atomic.Pointer[upload.Retention]
	Mirror, Deposed   atomic.Bool
	Released, Corrupt atomic.Int64 // the offset of the last ReleaseLocal; the number of reports

	n         *Node
	sequences map[int64]int32
}

func newReplica(n *Node, l *partition.Log) *Replica {
	r := &Replica{Log: upload.LogOf(l), Local: l, n: n, sequences: map[int64]int32{},
		Folder: object.Folder{Cluster: Cluster, Topic: n.topic, Partition: l.ID().Partition}}
	r.Policy.Store(&upload.Retention{ExpiredBeforeMs: math.MinInt64, Bytes: -1})
	return r
}

// Head returns the committed head, or nil.
func (r *Replica) Head() *metadata.Head { return r.n.image.Load().Head(r.n.topic, r.Folder.Partition) }

// Epoch returns the leader epoch.
func (r *Replica) Epoch() int32 {
	_, p := r.n.image.Load().Partition(r.n.topic, r.Folder.Partition)
	return p.LeaderEpoch
}

// Elect begins the next leader epoch.
func (r *Replica) Elect() {
	_, p := r.n.image.Load().Partition(r.n.topic, r.Folder.Partition)
	r.n.Apply(&metadata.SetLeader{Name: Topic, TopicID: r.n.topic, Partition: r.Folder.Partition, Leader: 1, LeaderEpoch: p.LeaderEpoch + 1,
		PartitionEpoch: p.PartitionEpoch + 1, ISR: p.ISR})
}

// View implements upload.Replica.
func (r *Replica) View() (upload.View, error) {
	if r.Deposed.Load() {
		return upload.View{}, upload.ErrNotLeader
	}
	im := r.n.image.Load()
	t := im.TopicByID(r.n.topic)
	compact := im.Config(metadata.ResourceTopic, t.Name)["cleanup.policy"] == "compact"
	return upload.View{Head: r.Head(), Policy: im.StorePolicy(t, config.Layers{}), Compact: compact, Delete: !compact, Trashed: t.InTrash(),
		Mirror: r.Mirror.Load()}, nil
}

// Retention implements upload.Replica.
func (r *Replica) Retention(end int64) (upload.Retention, error) {
	policy := *r.Policy.Load()
	policy.BytesAbove = r.SizeFrom(max(end, r.Start()), math.MaxInt64)
	return policy, nil
}

// ReportCorrupt implements upload.Replica.
func (r *Replica) ReportCorrupt(int64, error) { r.Corrupt.Add(1) }

// ReleaseLocal implements runner.Leader.
func (r *Replica) ReleaseLocal(offset int64) error {
	r.Released.Store(offset)
	return nil
}

// OpenTransactions implements runner.Leader.
func (r *Replica) OpenTransactions() []partition.OpenTransaction { return r.Local.OpenTransactions() }

// BatchBytes is the size of each batch of Produce.
const BatchBytes = 61 + 8 + 31

// Produce appends and commits n batches of one record, whose timestamp is its offset plus 1.
func (r *Replica) Produce(n int) {
	for range n {
		r.add(r.record(nil, make([]byte, 32)))
	}
	r.commit()
}

// Put appends and commits a record with a key.
func (r *Replica) Put(key string, value []byte) {
	r.add(r.record([]byte(key), value))
	r.commit()
}

// Write appends and commits a batch in the transaction of a producer, whose epoch is 3.
func (r *Replica) Write(producer int64) {
	b := r.record(nil, make([]byte, 32))
	b.SetProducer(producer, 3, r.sequences[producer])
	b.SetTransactional()
	r.sequences[producer]++
	r.add(b)
	r.commit()
}

// Mark appends and commits a marker.
func (r *Replica) Mark(producer int64, commit bool) {
	r.append(recordbatch.BuildMarker(producer, 3, recordbatch.Marker{Commit: commit, Started: -1}, r.End()+1))
	r.commit()
}

// Gap leaves n offsets without records, as a mirror does.
func (r *Replica) Gap(n int64) {
	r.n.must(r.Local.SetLeaderEpoch(r.Epoch()))
	r.Local.SetReadOnly(true)
	r.n.must(r.Local.AppendGap(r.Epoch(), r.End()+n))
	r.Local.SetReadOnly(false)
	r.commit()
}

// Clean waits until the cleaner has reached two points.
func (r *Replica) Clean(clean, purge int64) {
	r.Local.SetCleanGoal(clean, purge)
	for range 600 {
		if p := r.CleanPoints(); p.Clean >= clean && p.Purge >= purge {
			return
		}
		time.Sleep(time.Second)
	}
	r.n.t.Fatalf("the cleaner has only reached %+v", r.CleanPoints())
}

func (r *Replica) record(key, value []byte) *recordbatch.Builder {
	b := recordbatch.NewBuilder()
	b.Append(r.End()+1, key, value)
	return b
}

func (r *Replica) add(b *recordbatch.Builder) { r.append(b.Build(recordbatch.None)) }

func (r *Replica) append(batch []byte, err error) {
	r.n.must(err)
	info, err := recordbatch.Validate(batch, recordbatch.Limits{Internal: true})
	r.n.must(err)
	_, err = r.Local.Append(batch, partition.AppendOptions{Info: info, LeaderEpoch: r.Epoch(), NowMs: time.Now().UnixMilli(), Transaction: 1})
	r.n.must(err)
}

func (r *Replica) commit() {
	for synctest.Wait(); r.Local.DurableEnd() < r.End(); {
		time.Sleep(time.Millisecond)
	}
	r.Local.SetHighWatermark(r.End())
}
