package fetcher

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/cluster/replica"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/mirror/source"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/storage/vfs"
	"github.com/chronik-io/chronik/internal/storage/wal"
	"github.com/chronik-io/chronik/internal/uuid"
)

var mirrorID = uuid.UUID{9}

// rig is a node with a fetcher, and a fake source with two brokers, on virtual time. It plays the controller too.
type rig struct {
	*testing.T
	*Fetcher
	source   *kfake.Cluster
	network  kfake.VirtualNetwork
	producer *kgo.Client
	replicas *replica.Set
	handlers map[peer.Method]peer.CallHandler
	image    atomic.Pointer[metadata.Image]

	received     atomic.Int64 // bytes from the source
	noController atomic.Bool

	mu     sync.Mutex // guards the rest, and changes of the image
	down   bool       // the source is unreachable
	conns  []net.Conn
	dials  int
	logged bytes.Buffer
}

// run runs a test with a rig.
func run(t *testing.T, test func(r *rig), opts ...kfake.Opt) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{T: t, handlers: map[peer.Method]peer.CallHandler{}}
		r.source = kfake.MustCluster(append(opts, kfake.Ports(9092, 9093), kfake.ClusterID("source"), kfake.ListenFn(r.network.Listen))...)
		defer r.source.Close()
		r.producer = r.client()
		defer r.producer.Close()

		quiet := slog.New(slog.DiscardHandler)
		store, err := partition.OpenStore(partition.StoreOptions{FS: vfs.NewMem(), Dir: "data", Logger: quiet,
			WAL: wal.Options{SlotBytes: 4 << 20, ZeroStep: 1 << 20, MaxBytes: 64 << 20, SealAfter: -1}})
		r.must(err)
		defer store.Close()
		r.replicas = replica.NewSet(replica.Options{NodeID: 1, Store: store, Logger: quiet,
			ChangeISR: func(context.Context, []metadata.ISRChange) ([]error, error) { return nil, errors.New("no controller") },
			Settings: func(im *metadata.Image, topic, name string) string {
				return im.Config(metadata.ResourceTopic, topic)[name]
			}})
		r.image.Store(metadata.Empty())
		r.must(r.replicas.Load(metadata.Empty()))
		r.must(r.apply(
			&metadata.ClusterFounded{ClusterID: "here", MetadataVersion: metadata.MirrorVersion, Founders: []metadata.Voter{{NodeID: 1, DiskID: uuid.UUID{1}}}},
			&metadata.BrokerRegistered{BrokerID: 1, BrokerEpoch: 1, Incarnation: uuid.UUID{1}, DiskID: uuid.UUID{1}},
			&metadata.MirrorCreated{Mirror: metadata.Mirror{Name: "m", ID: mirrorID, Bootstrap: r.source.ListenAddrs(), SourceClusterID: "source"}}))

		pool := source.NewPool(source.Options{Dial: r.dial})
		defer pool.Close()
		r.Fetcher = New(Options{NodeID: 1, Image: r.image.Load, Replicas: r.replicas, Mesh: r, Controller: r, Sources: pool,
			Logger: slog.New(slog.NewTextHandler(r, nil))})
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		defer running.Wait()
		defer stop()
		running.Go(func() { _ = r.replicas.Run(ctx) })
		running.Go(func() { _ = r.Fetcher.Run(ctx) })
		test(r)
	})
}

func (r *rig) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

func (r *rig) client(opts ...kgo.Opt) *kgo.Client {
	c, err := kgo.NewClient(append(opts, kgo.SeedBrokers(r.source.ListenAddrs()...), kgo.Dialer(r.network.DialContext), kgo.DisableClientMetrics(),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(0))...)
	r.must(err)
	return c
}

func (r *rig) Write(line []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.logged.Write(line)
}

type countedConn struct {
	net.Conn
	received *atomic.Int64
}

func (c countedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.received.Add(int64(n))
	return n, err
}

func (r *rig) dial(ctx context.Context, network, address string) (net.Conn, error) {
	r.mu.Lock()
	r.dials++
	down := r.down
	r.mu.Unlock()
	if down {
		return nil, &net.OpError{Op: "dial", Err: errors.New("connection refused")}
	}
	c, err := r.network.DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.conns = append(r.conns, c)
	return countedConn{c, &r.received}, nil
}

// cut makes the source unreachable for the fetcher, or reachable again.
func (r *rig) cut(down bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, c := range r.conns {
		_ = c.Close()
	}
	r.down, r.conns = down, nil
}

func (r *rig) Handle(method peer.Method, fn peer.CallHandler) { r.handlers[method] = fn }

// Call makes every other node answer like this one.
func (r *rig) Call(ctx context.Context, _ int32, method peer.Method, payload []byte) ([]byte, error) {
	return r.handlers[method](ctx, nil, payload)
}

func (r *rig) apply(events ...metadata.Event) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	old := r.image.Load()
	b := metadata.NewBatch(old)
	for i, e := range events {
		if err := b.Apply(old.Offset()+1+int64(i), e); err != nil {
			return err
		}
	}
	im, d := b.Done()
	r.image.Store(im)
	r.replicas.Apply(old, im, d)
	return nil
}

func (r *rig) ReportMirrors(_ context.Context, halts []metadata.MirrorHaltReport, cutOvers []metadata.CutOverReport) error {
	if r.noController.Load() {
		return errors.New("no controller")
	}
	var events []metadata.Event
	for _, h := range halts {
		events = append(events, &metadata.MirrorHalted{Name: r.image.Load().TopicByID(h.TopicID).Name, TopicID: h.TopicID, Partition: h.Partition,
			LeaderEpoch: h.LeaderEpoch, Halt: metadata.MirrorHalt{Code: h.Code, Offset: h.Offset, Text: h.Text}})
	}
	for _, c := range cutOvers {
		events = append(events, &metadata.PartitionCutOver{Name: r.image.Load().TopicByID(c.TopicID).Name, TopicID: c.TopicID, Partition: c.Partition,
			LeaderEpoch: c.LeaderEpoch, Offset: c.Offset, Reopen: c.Reopen, TimestampMs: 1})
	}
	return r.apply(events...)
}

// mirror begins to copy a topic of the source. Its id is pinned if byID is set.
func (r *rig) mirror(topic string, byID bool) {
	e := &metadata.TopicCreated{Name: topic, TopicID: uuid.New(), TimestampMs: time.Now().UnixMilli(),
		Mirror: &metadata.MirrorOrigin{MirrorID: mirrorID, MirrorName: "m", SourceName: topic}}
	if byID {
		e.Mirror.SourceID = r.source.TopicInfo(topic).TopicID
	}
	for range r.source.PartitionInfos(topic) {
		e.Partitions = append(e.Partitions, metadata.PartitionState{Replicas: []int32{1}, ISR: []int32{1}, Leader: 1, FirstEpoch: metadata.MirrorEpochGap})
	}
	r.must(r.apply(e))
}

func (r *rig) topic(name string) *metadata.Topic { return r.image.Load().Topic(name) }

func (r *rig) change(topic string, state metadata.MirrorState) {
	e := &metadata.MirrorTopicChanged{Name: topic, TopicID: r.topic(topic).ID, State: state, TimestampMs: 1}
	if state == metadata.MirrorClosing {
		e.Kind = metadata.CutOverFailover
	}
	r.must(r.apply(e))
}

// produce writes one batch for each value.
func (r *rig) produce(topic string, n int32, values ...string) {
	r.Helper()
	for _, v := range values {
		r.must(r.producer.ProduceSync(r.Context(), &kgo.Record{Topic: topic, Partition: n, Value: []byte(v)}).FirstErr())
	}
}

// progress asks as the controller on another node does.
func (r *rig) progress(topic string) []Progress {
	all, err := r.Progress(r.Context(), 2, Query{Mirror: mirrorID, Topics: []uuid.UUID{r.topic(topic).ID}})
	r.must(err)
	return all
}

// expect waits, and checks the committed end and the halt of each partition.
func (r *rig) expect(after time.Duration, topic string, want ...string) {
	r.Helper()
	time.Sleep(after)
	var got []string
	for _, p := range r.progress(topic) {
		var code metadata.HaltCode
		if h := r.topic(topic).Partition(p.Partition).Halt(); h != nil {
			code = h.Code
		}
		got = append(got, strings.TrimSpace(fmt.Sprint(p.HighWatermark, " ", code)))
	}
	if !slices.Equal(got, want) {
		r.Fatalf("%s is %q, want %q\n%+v", topic, got, want, r.progress(topic))
	}
}
