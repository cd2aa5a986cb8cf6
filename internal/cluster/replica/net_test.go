package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/storage/vfs"
	"github.com/chronik-io/chronik/internal/storage/wal"
	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/chronik-io/chronik/internal/uuid"
)

// network consists of several nodes with their stores, the metadata that they follow, and in-memory streams
// between them.
type network struct {
	t     testing.TB
	mu    sync.Mutex // guards the rest
	im    *metadata.Image
	nodes map[int32]*netNode
	cut   map[int32]bool    // unreachable nodes
	apart map[[2]int32]bool // pairs of nodes that cannot reach each other, in both orders
	still bool              // ISRs do not change
	blind bool              // nothing is compared
	lies  bool              // followers' checksums are answered wrongly
	idle  bool              // nodes start without comparisons, which read the logs
	open  []*memStream
	links slowLinks
	// refuse delays changes of the ISR that include node 3 until it is closed, and then refuses them; nil
	// disables this.
	refuse  chan struct{}
	donated func(*MendRequest) // called after a request has succeeded
	log     []metadata.Event
	said    said
	// settings of all topics; not changed while topics are.
	settings map[string]string
}

// said contains the log output of the nodes' replicas.
type said struct {
	mu   sync.Mutex
	text strings.Builder
}

func (s *said) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.Write(p)
}

func (s *said) has(words string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return strings.Contains(s.text.String(), words)
}

type netNode struct {
	faults   []vfs.Rule      // are injected at each start, once the store is open
	injected []*vfs.Injected // by the last start

	id       int32
	nonce    uint64
	fs       *vfs.Mem
	disk     *vfs.Faulty // fs, as the running process sees it
	store    *partition.Store
	set      *Set
	shown    *metadata.Image
	slot     int64             // size of a WAL slot in bytes
	recovers *metadata.Image   // what start loads; nil for everything that is committed
	file     map[string]string // the settings that it is started with
	lag      bool              // does not follow the metadata
	version  int32             // metadata.version of its build
	frames   int32             // peer.StreamVersion of its build
	cancel   context.CancelFunc
	done     chan struct{}
	fatal    error
}

func newNetwork(t testing.TB, nodes int32) *network {
	return newNetworkAt(t, nodes, metadata.LatestVersion)
}

func newNetworkAt(t testing.TB, nodes, version int32) *network {
	n := &network{t: t, im: metadata.Empty(), nodes: map[int32]*netNode{}, cut: map[int32]bool{}}
	var founders []metadata.Voter
	for id := int32(1); id <= nodes; id++ {
		founders = append(founders, metadata.Voter{NodeID: id, DiskID: uuid.UUID{byte(id)}})
	}
	n.apply(&metadata.ClusterFounded{ClusterID: "c", TimestampMs: 1, MetadataVersion: version, Founders: founders})
	n.apply(&metadata.ConfigChanged{Resource: metadata.ResourceBroker, Set: map[string]string{"min.insync.replicas": "2"}})
	for id := int32(1); id <= nodes; id++ {
		n.nodes[id] = &netNode{id: id, fs: vfs.NewMem(), slot: 1 << 20, version: metadata.LatestVersion, frames: peer.StreamVersion}
		n.start(id)
	}
	t.Cleanup(func() {
		for id := range n.nodes {
			n.stop(id)
		}
	})
	return n
}

// start opens a node's store as a new process and registers it.
func (n *network) start(id int32) {
	n.t.Helper()
	x := n.nodes[id]
	x.nonce++
	incarnation := uuid.UUID{byte(id)}
	incarnation[15] = byte(x.nonce)
	x.disk = vfs.NewFaulty(x.fs)
	store, err := partition.OpenStore(partition.StoreOptions{FS: x.disk, Dir: "d", Logger: slog.New(slog.DiscardHandler),
		WAL: wal.Options{SlotBytes: x.slot, ZeroStep: x.slot, MaxBytes: max(16<<20, 16*x.slot), OnFatal: func(err error) { n.t.Error(err) }}})
	if err != nil {
		n.t.Fatal(err)
	}
	x.injected = nil
	for _, rule := range x.faults {
		x.injected = append(x.injected, x.disk.Inject(rule))
	}
	set := NewSet(Options{NodeID: id, Incarnation: incarnation, Store: store, Logger: slog.New(slog.NewTextHandler(&n.said, nil)),
		Open: func(ctx context.Context, to int32, class peer.Class) (peer.Stream, error) {
			return n.dial(ctx, id, to, class)
		},
		ChangeISR: func(_ context.Context, changes []metadata.ISRChange) ([]error, error) {
			return n.changeISR(id, changes)
		},
		Donate: func(ctx context.Context, to int32, q *MendRequest) (MendAnswer, error) {
			return n.donate(ctx, id, to, q)
		},
		Compare:      func(_ context.Context, to int32, r *Range) (Comparison, error) { return n.compare(id, to, r) },
		CompareEvery: 5 * time.Millisecond, CompactEvery: 5 * time.Millisecond,
		Settings: func(im *metadata.Image, _, name string) string {
			return cmp.Or(im.Config(metadata.ResourceBroker, strconv.Itoa(int(id)))[name], x.file[name], n.settings[name])
		},
		Fatal: func(err error) { x.fatal = err }})
	if n.idle {
		set.o.Compare = nil
	}
	ctx, cancel := context.WithCancel(context.Background())
	n.mu.Lock()
	x.store, x.set, x.cancel, x.done, x.shown = store, set, cancel, make(chan struct{}), n.im
	if x.recovers != nil {
		x.shown, x.recovers = x.recovers, nil
	}
	shown := x.shown
	n.mu.Unlock()
	if err := set.Load(shown); err != nil {
		n.t.Fatal(err)
	}
	go func() {
		defer close(x.done)
		var both sync.WaitGroup
		both.Go(func() { _ = store.Run(ctx) })
		both.Go(func() { _ = set.Run(ctx) })
		both.Wait()
	}()
	events := []metadata.Event{&metadata.BrokerRegistered{BrokerID: id, BrokerEpoch: n.im.Offset() + 1, Incarnation: incarnation, DiskID: uuid.UUID{byte(id)}}}
	n.apply(events...)
}

// stop stops a node's process and its streams.
func (n *network) stop(id int32) {
	x := n.nodes[id]
	n.mu.Lock()
	set := x.set
	x.set = nil
	streams := n.open
	n.mu.Unlock()
	if set == nil {
		return
	}
	x.cancel()
	for _, s := range streams {
		if s.owner == id || s.hello.Member.NodeID == id {
			_ = s.Close()
		}
	}
	<-x.done
	if err := x.store.Close(); err != nil {
		n.t.Error(err)
	}
}

// apply commits a change and applies it on all nodes that follow the metadata.
func (n *network) apply(events ...metadata.Event) {
	n.t.Helper()
	n.mu.Lock()
	defer n.mu.Unlock()
	if err := n.commit(events...); err != nil {
		n.t.Fatal(err)
	}
}

func (n *network) commit(events ...metadata.Event) error {
	b := metadata.NewBatch(n.im)
	for i, e := range events {
		if err := b.Apply(n.im.Offset()+1+int64(i), e); err != nil {
			return err
		}
	}
	n.im, _ = b.Done()
	n.log = append(n.log, events...)
	for _, x := range n.nodes {
		if x.set != nil && !x.lag {
			n.show(x)
		}
	}
	return nil
}

// show applies the current image on a node. mu is held.
func (n *network) show(x *netNode) {
	if x.shown == n.im {
		return
	}
	b := metadata.NewBatch(x.shown)
	from := x.shown.Offset() + 1
	for i, e := range n.log[from:] {
		if err := b.Apply(from+int64(i), e); err != nil {
			n.t.Error(err)
		}
	}
	old := x.shown
	next, d := b.Done()
	x.shown = next
	x.set.Apply(old, next, d)
}

// changeISR acts as the controller: it decides at once.
func (n *network) changeISR(from int32, changes []metadata.ISRChange) ([]error, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.cut[from] || n.still {
		return nil, errors.New("not reached")
	}
	results := make([]error, len(changes))
	for i := range changes {
		c := &changes[i]
		if refuse := n.refuse; refuse != nil && slices.Contains(c.ISR, 3) {
			n.mu.Unlock()
			<-refuse
			n.mu.Lock()
			results[i] = controller.ErrIneligibleReplica
			continue
		}
		t, p := n.im.Partition(c.TopicID, c.Partition)
		if p == nil {
			return nil, fmt.Errorf("partition %s-%d: unknown", c.TopicID, c.Partition)
		}
		ev, err := controller.DecideISR(n.im, from, n.im.Broker(from).Epoch, c, n.im.MinISR(t.Name, len(p.Replicas)))
		if err == nil && c.Yield && !n.mayYield(t, p, c) {
			ev, err = &metadata.UpdateISR{Name: t.Name, TopicID: t.ID, Partition: c.Partition, LeaderEpoch: p.LeaderEpoch,
				PartitionEpoch: p.PartitionEpoch + 1, ISR: p.ISR, ELR: p.ELR, BrokerEpochs: c.BrokerEpochs}, controller.ErrYieldRefused
		}
		results[i] = err
		if ev != nil {
			if err := n.commit(ev); err != nil {
				n.t.Error(err)
			}
		}
	}
	return results, nil
}

// mayYield reports whether enough replicas would send the heartbeats that a leader needs to yield. mu is held.
func (n *network) mayYield(t *metadata.Topic, p *metadata.Partition, c *metadata.ISRChange) bool {
	alive := slices.DeleteFunc(slices.Clone(p.Replicas), func(id int32) bool { return id == p.Leader || n.nodes[id].set == nil || n.cut[id] })
	return !c.Withdrawn && slices.Contains(alive, c.To) && len(alive) >= n.im.MinISR(t.Name, len(p.Replicas))
}

// lead makes a node the leader of a partition.
func (n *network) lead(topic string, leader int32, isr ...int32) {
	n.t.Helper()
	n.mu.Lock()
	defer n.mu.Unlock()
	t := n.im.Topic(topic)
	p := t.Partitions[0]
	if err := n.commit(&metadata.SetLeader{Name: topic, TopicID: t.ID, Leader: leader, ISR: isr, LeaderEpoch: p.LeaderEpoch + 1,
		PartitionEpoch: p.PartitionEpoch + 1}); err != nil {
		n.t.Fatal(err)
	}
}

func (n *network) topic(name string, id byte, replicas ...int32) uuid.UUID {
	n.t.Helper()
	n.apply(&metadata.TopicCreated{Name: name, TopicID: uuid.UUID{id}, TimestampMs: 1,
		Partitions: []metadata.PartitionState{{Replicas: replicas, ISR: replicas, Leader: replicas[0]}}})
	return uuid.UUID{id}
}

func (n *network) replica(node int32, topic uuid.UUID) *Replica {
	return n.nodes[node].set.Get(topic, 0)
}

// produce appends a batch at a leader and returns a channel with the outcome.
func (n *network) produce(r *Replica, value string, all bool) <-chan error {
	n.t.Helper()
	_, result := n.append(r, value, all)
	return result
}

// append is produce, and also reports whether the batch was appended.
func (n *network) append(r *Replica, value string, all bool) (appended bool, outcome <-chan error) {
	n.t.Helper()
	b := recordbatch.NewBuilder()
	b.Append(1, nil, []byte(value))
	raw, err := b.Build(recordbatch.None)
	if err != nil {
		n.t.Fatal(err)
	}
	info, err := recordbatch.Validate(raw, recordbatch.Limits{})
	if err != nil {
		n.t.Fatal(err)
	}
	result := make(chan error, 1)
	res, epoch, err := r.Append(raw, info, 1, all)
	if err != nil {
		result <- err
		return false, result
	}
	r.Await(&Waiter{Done: DoneFunc(func(_ *Waiter, err error) { result <- err })}, epoch, res.LastOffset+1, all, time.Now().Add(time.Minute).UnixMilli())
	return true, result
}

// until waits for a condition.
func (n *network) until(what string, ok func() bool) {
	n.t.Helper()
	poll.True(n.t, 20*time.Second, what, ok)
}

func (n *network) isr(topic string) []int32 {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.im.Topic(topic).Partitions[0].ISR
}

// equal waits until the logs of the nodes are equal up to end and completely committed.
func (n *network) equal(topic uuid.UUID, end int64, nodes ...int32) {
	n.t.Helper()
	var first uint32
	for i, id := range nodes {
		var r *Replica
		n.until(fmt.Sprintf("node %d has all %d records committed", id, end), func() bool {
			r = n.replica(id, topic) // another one once the log of a removed replica is dropped
			return r != nil && r.Log() != nil && r.End() == end && r.HighWatermark() == end && r.Log().DurableEnd() == end
		})
		sum, _, err := r.Log().Checksum(r.Start(), end)
		if err != nil {
			n.t.Fatal(err)
		}
		if i == 0 {
			first = sum
		} else if sum != first {
			n.t.Errorf("node %d has other records than node %d", id, nodes[0])
		}
	}
}

// memStream is an in-memory stream; it copies its frames.
type memStream struct {
	owner int32 // the node at this end
	hello peer.Hello
	in    chan memFrame
	out   chan memFrame
	quit  chan struct{}
	once  sync.Once
	other *memStream   // the other end
	deaf  *atomic.Bool // frames are silently lost in both directions

	deadline atomic.Int64 // of reads, Unix nanoseconds
	link     *slowLinks
	onRead   func()
}

// slowLinks limits and counts the bytes that followers receive.
type slowLinks struct {
	bytesPerSecond atomic.Int64     // of each stream; 0 for no limit
	delivered      [10]atomic.Int64 // by node
}

type memFrame struct {
	t peer.FrameType
	b []byte
}

func (n *network) dial(ctx context.Context, from, to int32, class peer.Class) (peer.Stream, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	x, y := n.nodes[from], n.nodes[to]
	if y.set == nil || x.set == nil || n.cut[from] || n.cut[to] || n.apart[[2]int32{from, to}] {
		return nil, peer.ErrUnreachable
	}
	deaf := &atomic.Bool{}
	ab, ba := make(chan memFrame, 16), make(chan memFrame, 16)
	hello := func(x *netNode) peer.Hello {
		return peer.Hello{Member: peer.Member{NodeID: x.id, DiskID: uuid.UUID{byte(x.id)}}, Nonce: x.nonce, MetadataMax: x.version,
			StreamVersion: x.frames}
	}
	near := &memStream{owner: from, hello: hello(y), in: ba, out: ab, quit: make(chan struct{}), deaf: deaf}
	far := &memStream{owner: to, hello: hello(x), in: ab, out: ba, quit: make(chan struct{}), deaf: deaf, other: near, link: &n.links}
	near.other = far
	n.open = append(n.open, near)
	serve := y.set.Serve
	if class == peer.ClassCatchUp {
		serve = y.set.ServeCatchUp
	}
	go serve(context.Background(), far)
	return near, nil
}

func (s *memStream) Peer() *peer.Hello { return &s.hello }

func (s *memStream) WriteFrame(t peer.FrameType, payload []byte) error {
	if s.deaf.Load() {
		return nil
	}
	select {
	case s.out <- memFrame{t, append([]byte(nil), payload...)}:
		return nil
	case <-s.quit:
		return peer.ErrClosed
	}
}

func (s *memStream) OnRead(fn func()) { s.onRead = fn }

// receiveSlowly takes as long as n bytes need on the links of the network.
func (s *memStream) receiveSlowly(n int) error {
	const step = 16 << 10
	for ; n > 0; n -= step {
		if rate := s.link.bytesPerSecond.Load(); rate > 0 {
			time.Sleep(time.Duration(min(n, step)) * time.Second / time.Duration(rate))
		}
		if deadline := s.deadline.Load(); deadline != 0 && time.Now().UnixNano() > deadline {
			return os.ErrDeadlineExceeded
		}
		s.link.delivered[s.owner].Add(int64(min(n, step)))
		s.onRead()
	}
	return nil
}

func (s *memStream) Flush() error { return nil }

func (s *memStream) ReadFrame(dst []byte) (peer.FrameType, []byte, error) {
	late := time.NewTimer(time.Until(time.Unix(0, s.deadline.Load())))
	defer late.Stop()
	if s.deadline.Load() == 0 {
		late.Stop()
	}
	select {
	case f := <-s.in:
		if s.onRead != nil { // only at the follower
			if err := s.receiveSlowly(len(f.b)); err != nil {
				return 0, dst, err
			}
		}
		return f.t, append(dst, f.b...), nil
	case <-late.C:
		return 0, dst, os.ErrDeadlineExceeded
	case <-s.quit:
		return 0, dst, peer.ErrClosed
	}
}

func (s *memStream) SetDeadline(t time.Time) error {
	s.deadline.Store(t.UnixNano())
	return nil
}

func (s *memStream) Close() error {
	s.once.Do(func() { close(s.quit) })
	if !s.deaf.Load() {
		s.other.once.Do(func() { close(s.other.quit) })
	}
	return nil
}

// compare calls another node's set, as an RPC would.
func (n *network) compare(from, to int32, x *Range) (Comparison, error) {
	n.mu.Lock()
	y := n.nodes[to].set
	cut, lies := n.cut[from] || n.cut[to] || n.blind, n.lies
	n.mu.Unlock()
	if lies {
		return Comparison{Done: true, CRC: 1, Batches: 1}, nil
	}
	if y == nil || cut {
		return Comparison{}, peer.ErrUnreachable
	}
	return y.Compare(x), nil
}
