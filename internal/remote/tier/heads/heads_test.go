package heads

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/replica"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/storage/vfs"
	"github.com/chronik-io/chronik/internal/storage/wal"
	"github.com/chronik-io/chronik/internal/uuid"
)

var topic = uuid.UUID{7}

// single is a node that leads two partitions with five records each, and its controller.
type single struct {
	t      *testing.T
	set    *replica.Set
	client *Client

	mu   sync.Mutex // guards the rest
	im   *metadata.Image
	down bool // requests do not arrive
	mute bool // answers are lost
	sent [][]metadata.HeadChange
}

func withNode(t *testing.T, test func(n *single)) {
	synctest.Test(t, func(t *testing.T) {
		quiet := slog.New(slog.DiscardHandler)
		store, err := partition.OpenStore(partition.StoreOptions{FS: vfs.NewMem(), Dir: "d", Logger: quiet,
			WAL: wal.Options{SlotBytes: 1 << 20, ZeroStep: 1 << 20, MaxBytes: 16 << 20, OnFatal: func(err error) { t.Error(err) }}})
		if err != nil {
			t.Fatal(err)
		}
		defer store.Close()
		n := &single{t: t, im: metadata.Empty(), set: replica.NewSet(replica.Options{NodeID: 1, Store: store, Logger: quiet})}
		n.client = New(n.set, n.send)
		defer n.client.Close()
		n.set.OnHeads(n.client.Commit, time.Minute)
		led := metadata.PartitionState{Replicas: []int32{1}, ISR: []int32{1}, Leader: 1}
		n.apply(&metadata.ClusterFounded{ClusterID: "c", TimestampMs: 1, MetadataVersion: metadata.StoreVersion, Founders: []metadata.Voter{{NodeID: 1, DiskID: uuid.UUID{1}}}})
		n.apply(&metadata.BrokerRegistered{BrokerID: 1, BrokerEpoch: 1, Incarnation: uuid.UUID{1}, DiskID: uuid.UUID{1}})
		n.apply(&metadata.StoreCreated{URL: "s3://bucket/prefix", TimestampMs: 1})
		n.apply(&metadata.TopicCreated{Name: "t", TopicID: topic, TimestampMs: 1, Partitions: []metadata.PartitionState{led, led}})
		n.setTiering("true")
		for _, r := range n.set.All() {
			b := recordbatch.NewBuilder()
			for range 5 {
				b.Append(1, nil, []byte("v"))
			}
			batch, err := b.Build(recordbatch.None)
			if err == nil {
				err = r.AppendInternal(batch, 0, func(error) {})
			}
			if err = errors.Join(err, r.AwaitHighWatermark(t.Context(), 0, 5)); err != nil {
				t.Fatal(err)
			}
		}
		test(n)
	})
}

func (n *single) setTiering(value string) {
	n.apply(&metadata.ConfigChanged{Resource: metadata.ResourceTopic, Name: "t", Set: map[string]string{"remote.storage.enable": value}})
}

func (n *single) apply(ev metadata.Event) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.commit(ev)
}

func (n *single) commit(ev metadata.Event) {
	old, b := n.im, metadata.NewBatch(n.im)
	if err := b.Apply(old.Offset()+1, ev); err != nil {
		n.t.Error(err)
	}
	im, d := b.Done()
	n.im = im
	n.set.Apply(old, im, d)
}

func (n *single) send(_ context.Context, changes []metadata.HeadChange) ([]error, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.sent = append(n.sent, changes); n.down {
		return nil, errors.New("no controller")
	}
	ev, outcomes := metadata.DecideHeads(n.im, 1, changes)
	if ev != nil {
		n.commit(ev)
	}
	if n.mute {
		return nil, errors.New("no answer")
	}
	return outcomes, nil
}

func (n *single) setDown(down bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.down = down
}

func (n *single) delete(offset int64, partitions ...int32) (all []replica.Deletion) {
	for _, p := range partitions {
		all = append(all, replica.Deletion{Replica: n.set.Get(topic, p), Offset: offset})
	}
	ctx, cancel := context.WithTimeout(n.t.Context(), time.Second)
	defer cancel()
	n.set.DeleteRecords(ctx, all)
	return all
}

func head(p int32, sequence int64, tiered bool) metadata.HeadChange {
	return metadata.HeadChange{TopicID: topic, Partition: p, Sequence: sequence, Manifest: metadata.ManifestRef{Sequence: sequence, Size: 1}, End: 5,
		Tiered: tiered, Bytes: 1}
}

func TestStaleHeadFailsAlone(t *testing.T) {
	withNode(t, func(n *single) {
		got := n.client.Commit(n.t.Context(), []metadata.HeadChange{head(0, 2, false), head(1, 1, false), head(2, 1, false)})
		if !errors.Is(got[0], metadata.ErrHeadSequence) || got[1] != nil || !errors.Is(got[2], metadata.ErrHeadEpoch) || len(n.sent) != 1 {
			n.t.Errorf("%v after %d requests", got, len(n.sent))
		}
	})
}

func TestOutcomeIsReadFromTheImage(t *testing.T) {
	withNode(t, func(n *single) {
		n.mute = true
		if err := n.client.Commit(n.t.Context(), []metadata.HeadChange{head(0, 1, false)})[0]; err != nil {
			n.t.Errorf("without an answer: %v", err)
		}
		n.setDown(true)
		time.AfterFunc(time.Second, func() {
			n.apply(&metadata.SetLeader{Name: "t", TopicID: topic, Leader: 1, ISR: []int32{1}, LeaderEpoch: 1, PartitionEpoch: 1})
		})
		if err := n.client.Commit(n.t.Context(), []metadata.HeadChange{head(0, 2, false)})[0]; !errors.Is(err, metadata.ErrHeadEpoch) {
			n.t.Errorf("after an election: %v", err)
		}
		if retries := n.sent[1:]; len(retries) < 2 || !slices.Equal(retries[0], retries[len(retries)-1]) {
			n.t.Errorf("not retried unchanged: %v", retries)
		}
	})
}

// The uploader has read the start 0. One deletion comes before its head is sent, and one while the outcome is unknown.
func TestDeletedRecordsDoNotReturnWhenTieringBegins(t *testing.T) {
	withNode(t, func(n *single) {
		r := n.set.Get(topic, 0)
		if d := n.delete(1, 0)[0]; d.Err != nil {
			n.t.Fatal(d.Err)
		}
		n.setDown(true)
		ctx, cancel := context.WithTimeout(n.t.Context(), time.Second)
		defer cancel()
		if err := n.client.Commit(ctx, []metadata.HeadChange{head(0, 1, true), head(1, 1, true)})[0]; !errors.Is(err, ErrUnknown) {
			n.t.Fatal(err)
		}
		if d := n.delete(2, 0)[0]; !errors.Is(d.Err, replica.ErrTimeout) || r.Start() != 1 {
			n.t.Fatalf("start %d while the head is in flight: %v", r.Start(), d.Err)
		}
		n.setDown(false)
		time.Sleep(time.Second)
		if !r.Tiered() || r.LogStart() != 1 {
			n.t.Fatalf("head %+v", r.Head())
		}
		before := n.im.Offset()
		if all := n.delete(3, 0, 1); all[0].LogStart != 3 || all[1].LogStart != 3 || n.im.Offset() != before+1 {
			n.t.Errorf("%+v in %d events", all, n.im.Offset()-before)
		}

		n.setTiering("false")
		end := head(0, 2, false)
		if err := n.client.Commit(n.t.Context(), []metadata.HeadChange{end})[0]; err == nil || !r.Tiered() {
			n.t.Error("tiering has ended with an older log start")
		}
		end.LogStart = 3
		if err := n.client.Commit(n.t.Context(), []metadata.HeadChange{end})[0]; err != nil || r.Tiered() || r.LogStart() != 3 {
			n.t.Errorf("log start %d after tiering: %v", r.LogStart(), err)
		}
		if d := n.delete(4, 0)[0]; d.Err != nil || r.Start() != 4 {
			n.t.Errorf("after tiering: %+v", d)
		}
	})
}

func TestRefusalEndsTheFreeze(t *testing.T) {
	withNode(t, func(n *single) {
		n.setTiering("false")
		if err := n.client.Commit(n.t.Context(), []metadata.HeadChange{head(0, 1, true)})[0]; !errors.Is(err, metadata.ErrHeadPolicy) {
			n.t.Fatal(err)
		}
		if d := n.delete(2, 0)[0]; d.Err != nil || d.LogStart != 2 {
			n.t.Errorf("%+v", d)
		}
	})
}
