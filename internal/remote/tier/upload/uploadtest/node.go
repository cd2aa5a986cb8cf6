package uploadtest

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/storage/vfs"
	"github.com/chronik-io/chronik/internal/storage/wal"
	"github.com/chronik-io/chronik/internal/uuid"
)

// Cluster is the id of the cluster, and Topic the name of its topic.
const Cluster, Topic = "c", "t"

// Node leads all partitions of one topic.
type Node struct {
	Objects  *objstore.Mem
	Store    *objstore.Faulty // in front of Objects
	Replicas []*Replica
	// Events counts those with heads. OwnerLag is how far the object owner is behind the metadata log.
	Events, OwnerLag atomic.Int64

	t     *testing.T
	topic uuid.UUID
	mu    sync.Mutex // orders changes of image
	image atomic.Pointer[metadata.Image]
}

// New returns a node with an empty topic.
func New(t *testing.T, partitions int, settings map[string]string) *Node {
	n := &Node{t: t, Objects: objstore.NewMem(), topic: uuid.UUID{9: 9}}
	n.Store = objstore.NewFaulty(n.Objects)
	n.image.Store(metadata.Empty())
	n.must(n.Objects.Put(t.Context(), ownerName, []byte("owner")))
	logs, err := partition.OpenStore(partition.StoreOptions{FS: vfs.NewMem(), Dir: "/data", MinFreeBytes: 1, CarryBytes: 1,
		WAL: wal.Options{SlotBytes: 1 << 20}, Logger: slog.New(slog.DiscardHandler)})
	n.must(err)
	var running sync.WaitGroup
	running.Go(func() { _ = logs.Run(t.Context()) })
	t.Cleanup(func() {
		running.Wait()
		n.must(logs.Close())
	})
	created := &metadata.TopicCreated{Name: Topic, TopicID: n.topic, Configs: settings}
	cfg := partition.DefaultLogConfig()
	cfg.SegmentBytes, cfg.RetentionMs, cfg.Compact = 64<<10, -1, settings["cleanup.policy"] == "compact"
	for i := range int32(partitions) {
		l, err := logs.Create(partition.ID{Topic: n.topic, Partition: i}, 0, cfg)
		n.must(err)
		n.Replicas = append(n.Replicas, newReplica(n, l))
		created.Partitions = append(created.Partitions, metadata.PartitionState{Replicas: []int32{1}, ISR: []int32{1}, Leader: 1})
	}
	disk := uuid.UUID{1}
	n.Apply(&metadata.ClusterFounded{ClusterID: Cluster, MetadataVersion: metadata.StoreVersion, Founders: []metadata.Voter{{NodeID: 1, DiskID: disk}}},
		&metadata.BrokerRegistered{BrokerID: 1, Incarnation: disk, DiskID: disk}, &metadata.StoreCreated{URL: "s3://bucket", TimestampMs: 1}, created)
	return n
}

func (n *Node) must(err error) {
	if err != nil {
		n.t.Helper()
		n.t.Fatal(err)
	}
}

// Apply commits events.
func (n *Node) Apply(events ...metadata.Event) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.apply(events...)
}

func (n *Node) apply(events ...metadata.Event) {
	im := n.image.Load()
	b := metadata.NewBatch(im)
	for i, ev := range events {
		n.must(b.Apply(im.Offset()+1+int64(i), ev))
	}
	im, _ = b.Done()
	n.image.Store(im)
}

// Set changes settings of the topic: a name, its value, and so on.
func (n *Node) Set(pairs ...string) {
	set := map[string]string{}
	for i := 0; i < len(pairs); i += 2 {
		set[pairs[i]] = pairs[i+1]
	}
	n.Apply(&metadata.ConfigChanged{Resource: metadata.ResourceTopic, Name: Topic, Set: set})
}

// Commit commits heads as the controller does.
func (n *Node) Commit(_ context.Context, changes []metadata.HeadChange) []error {
	n.mu.Lock()
	defer n.mu.Unlock()
	ev, outcomes := metadata.DecideHeads(n.image.Load(), 1, changes)
	if ev != nil {
		n.apply(ev)
		n.Events.Add(1)
	}
	return outcomes
}

const ownerName = Cluster + "/owner"

// Check implements upload.Owner.
func (n *Node) Check(ctx context.Context) (int64, error) {
	_, _, err := n.Store.Read(ctx, ownerName, 100)
	return n.image.Load().Offset() - n.OwnerLag.Load(), err
}
