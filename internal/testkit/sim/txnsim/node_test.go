package txnsim

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/cluster/replica"
	"github.com/chronik-io/chronik/internal/coordinator/group"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/coordinator/txn"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/storage/vfs"
	"github.com/chronik-io/chronik/internal/storage/wal"
	"github.com/chronik-io/chronik/internal/uuid"
)

// node is one process of a node: a store on a disk in memory, and the real coordinators.
type node struct {
	w      *world
	id     int32
	disk   *vfs.Mem
	store  *partition.Store
	ctx    context.Context
	cancel context.CancelFunc
	ended  sync.WaitGroup

	txns     *txn.Coordinator
	groups   *group.Coordinator
	client   *txn.Client
	handlers map[peer.Method]peer.CallHandler

	// Guarded by world.mu.
	dead   bool
	im     *metadata.Image
	copies map[*part]*copyOf
}

var discard = slog.New(slog.DiscardHandler)

// start starts a process on a disk, which is new if it is nil.
func (w *world) start(id int32, disk *vfs.Mem) {
	if disk == nil {
		disk = vfs.NewMem()
		if err := errors.Join(disk.MkdirAll("/data", 0o755), disk.SyncDir("/")); err != nil {
			panic(err)
		}
	}
	n := &node{w: w, id: id, disk: disk, copies: map[*part]*copyOf{}, handlers: map[peer.Method]peer.CallHandler{}, im: metadata.Empty()}
	store, err := partition.OpenStore(partition.StoreOptions{FS: disk, Dir: "/data", MinFreeBytes: 1, CarryBytes: 700, Logger: discard,
		Place: partition.PlaceOptions{BusyBytes: 1, PendingBytes: 1, BatchBytes: 1},
		WAL: wal.Options{SlotBytes: 128 << 10, MaxBytes: 8 * 128 << 10, ZeroStep: 128 << 10, RingBytes: 64 << 10, ChunkBytes: 16 << 10, SealAfter: -1,
			OnFatal: func(err error) { w.fail("node %d: %v", id, err) }}})
	if err != nil {
		w.fail("start node %d: %v", id, err)
		panic(err)
	}
	n.store = store
	store.SetPlacing(id == 1) // so that both ways to store a batch are compared
	n.ctx, n.cancel = context.WithCancel(w.ctx)
	n.txns = txn.New(txn.Options{Config: txn.Config{IDExpiration: w.p.idExpiration, UpkeepEvery: time.Second + time.Duration(id)*time.Microsecond},
		Log: stateLog{n, states}, Image: n.image, NewProducerID: w.newProducerID, SendMarkers: func(ctx context.Context, to int32, m *txn.Markers) ([]error, error) {
			return n.participant().Send(ctx, to, m)
		}})
	n.groups = group.New(group.Config{MinSessionTimeout: time.Second, NewMemberTimeout: 4 * time.Second, CleanBytes: 1, CleanRecords: int64(w.p.cleanRecords),
		Image: n.image}, stateLog{n, offsets})
	n.client = &txn.Client{NodeID: id, Coordinator: n.txns, Image: n.image, Mesh: n}
	n.client.Serve()
	n.participant().Serve()
	w.mu.Lock()
	for _, p := range w.parts {
		log := store.Get(p.id())
		if log == nil {
			if log, err = store.Create(p.id(), 0, partition.DefaultLogConfig()); err != nil {
				w.fail("create %v: %v", p, err)
				panic(err)
			}
		}
		n.copies[p] = &copyOf{part: p, node: n, log: log, epoch: -1}
		log.OnDurable(func(int64) {
			w.mu.Lock()
			defer w.mu.Unlock()
			p.advance()
		})
	}
	w.nodes[id-1] = n
	w.mu.Unlock()
	for _, run := range []func(context.Context) error{store.Run, n.txns.Run, n.groups.Run} {
		n.ended.Go(func() { _ = run(n.ctx) })
	}
	n.refresh()
}

func (n *node) participant() *txn.Participant {
	return &txn.Participant{NodeID: n.id, Replicas: n, Groups: n.groups, Image: n.image, Mesh: n}
}

func (n *node) image() *metadata.Image {
	n.w.mu.Lock()
	defer n.w.mu.Unlock()
	return n.im
}

func (w *world) newProducerID(ctx context.Context) (int64, error) {
	if pause.For(ctx, between(w.dice("id"), 0, time.Millisecond)) != nil {
		return 0, ctx.Err()
	}
	w.count(&w.n.NewProducers)
	return w.ids.Add(1), nil
}

// refresh applies the newest metadata, and then tells the coordinators what this node leads.
func (n *node) refresh() {
	w := n.w
	w.mu.Lock()
	if n.dead {
		w.mu.Unlock()
		return
	}
	n.im = w.im
	type lead struct {
		p     *part
		epoch int32
		leads bool
	}
	var leads []lead
	for _, p := range w.parts {
		r := n.copies[p]
		t, cfg := n.im.TopicByID(p.topic.id), r.log.Config()
		if cfg.ResumedMs != t.RestoredMs {
			cfg.ResumedMs = t.RestoredMs
			r.log.SetConfig(cfg)
		}
		finish(w, r.apply(t.Partition(p.n)), replica.ErrNotLeader)
		leads = append(leads, lead{p, r.epoch, r.leads})
	}
	w.mu.Unlock()
	for _, l := range leads {
		var c interface {
			SetPartitions(int32)
			Elected(partition, leaderEpoch int32)
			Resigned(partition int32)
		}
		switch l.p.topic.name {
		case states.name:
			c = n.txns
		case offsets.name:
			c = n.groups
		default:
			continue
		}
		c.SetPartitions(l.p.topic.partitions)
		if l.leads {
			c.Elected(l.p.n, l.epoch)
		} else {
			c.Resigned(l.p.n)
		}
	}
}

// kill ends the process at once, and returns what is on its disk.
func (n *node) kill() *vfs.Mem {
	w := n.w
	w.mu.Lock()
	n.dead = true
	disk := n.disk.Crash(w.rng)
	for _, p := range w.parts {
		r := n.copies[p]
		r.leads = false
		finish(w, r.waits, replica.ErrNotLeader)
		r.waits = nil
	}
	w.mu.Unlock()
	w.spawn(n.stop)
	return disk
}

// stop ends the goroutines of the process.
func (n *node) stop() {
	n.cancel()
	n.w.mu.Lock()
	for _, p := range n.w.parts {
		finish(n.w, n.copies[p].waits, replica.ErrNotLeader)
		n.copies[p].waits = nil
	}
	n.w.mu.Unlock()
	n.ended.Wait()
	n.w.mu.Lock()
	n.w.n.PlacedBytes += n.store.PlacedBytes()
	n.w.mu.Unlock()
	if err := n.store.Close(); err != nil {
		n.w.fail("close node %d: %v", n.id, err)
	}
}

// copyOf returns this node's replica of a partition, or nil.
func (n *node) copyOf(id uuid.UUID, number int32) *copyOf {
	n.w.mu.Lock()
	defer n.w.mu.Unlock()
	for _, p := range n.w.parts {
		if p.topic.id == id && p.n == number {
			return n.copies[p]
		}
	}
	return nil
}

// AppendMarker implements txn.Replicas.
func (n *node) AppendMarker(topic uuid.UUID, number int32, batch []byte, started int64, done func(error)) error {
	r := n.copyOf(topic, number)
	epoch, _ := r.role()
	_, err := r.appendBatch(batch, epoch, partition.AppendOptions{Internal: true, Transaction: started}, done)
	return err
}

func (r *copyOf) role() (epoch int32, leads bool) {
	r.part.w.mu.Lock()
	defer r.part.w.mu.Unlock()
	return r.epoch, r.leads && !r.node.dead
}

var errLost = errors.New("connection lost")

// Handle implements peer.Calls.
func (n *node) Handle(method peer.Method, fn peer.CallHandler) { n.handlers[method] = fn }

// Call implements peer.Calls. Requests are delayed, lost, and delivered after the caller has given up.
func (n *node) Call(ctx context.Context, to int32, method peer.Method, payload []byte) ([]byte, error) {
	w := n.w
	r := w.dice(fmt.Sprint("call", to, method, len(payload))) // the order of partitions may differ
	there, back := between(r, 10*time.Microsecond, time.Millisecond), between(r, 10*time.Microsecond, time.Millisecond)
	faults := !w.calm.Load()
	late := faults && oneIn(r, w.p.lateMarker)
	lost := faults && oneIn(r, w.p.loseCall)
	if late { // the connection breaks, but the request has left the node
		d := between(r, time.Millisecond, 8*time.Second)
		w.spawn(func() {
			if !w.sleep(d) {
				return
			}
			if x := w.node(to); x != nil {
				w.count(&w.n.LateCalls)
				w.trace("late call %d to node %d: %s", method, to, payload)
				_, _ = x.handlers[method](x.ctx, nil, payload)
			}
		})
	}
	if pause.For(ctx, there) != nil {
		return nil, ctx.Err()
	}
	x := w.node(to)
	if x == nil || lost || late && r.IntN(2) == 0 {
		return nil, errLost
	}
	out, err := x.handlers[method](ctx, nil, payload)
	if pause.For(ctx, back) != nil {
		return nil, ctx.Err()
	}
	if faults && oneIn(r, w.p.loseCall) {
		return nil, errLost
	}
	return out, err
}

// node returns the present process of a node, or nil.
func (w *world) node(id int32) *node {
	w.mu.Lock()
	defer w.mu.Unlock()
	if id < 1 || w.nodes[id-1].dead {
		return nil
	}
	return w.nodes[id-1]
}

// stateLog is the log of a coordinator. It implements statelog.Log as statelog/storage does.
type stateLog struct {
	node  *node
	topic topic
}

func coordinatorError(err error) error {
	if errors.Is(err, replica.ErrNotLeader) || errors.Is(err, partition.ErrStaleLeaderEpoch) || errors.Is(err, partition.ErrDropped) {
		return fmt.Errorf("%w: %w", statelog.ErrNotCoordinator, err)
	}
	return err
}

func (l stateLog) copyOf(n int32) *copyOf { return l.node.copyOf(l.topic.id, n) }

func (l stateLog) Append(n, epoch int32, batch []byte, done func(error)) error {
	_, err := l.AppendTransactional(n, epoch, batch, 0, done)
	return err
}

func (l stateLog) AppendTransactional(n, epoch int32, batch []byte, started int64, done func(error)) (repeated bool, err error) {
	res, err := l.copyOf(n).appendBatch(batch, epoch, partition.AppendOptions{Internal: true, Transaction: started}, func(err error) { done(coordinatorError(err)) })
	return res.Duplicate, coordinatorError(err)
}

func (l stateLog) StableOffset(n, epoch int32) (int64, error) {
	r := l.copyOf(n)
	_, _, err := r.bounds(epoch)
	return r.log.StableOffset(), coordinatorError(err)
}

func (l stateLog) Bounds(n, epoch int32) (start, end int64, err error) {
	start, end, err = l.copyOf(n).bounds(epoch)
	return start, end, coordinatorError(err)
}

func (l stateLog) AwaitHighWatermark(ctx context.Context, n, epoch int32, offset int64) error {
	return coordinatorError(l.copyOf(n).awaitHighWatermark(ctx, epoch, offset))
}

func (l stateLog) Read(n, epoch int32, dst []byte, from int64, maxBytes int) ([]byte, error) {
	r := l.copyOf(n)
	if _, _, err := r.bounds(epoch); err != nil {
		return dst, coordinatorError(err)
	}
	out, err := r.log.Read(dst, from, r.log.HighWatermark(), maxBytes, true)
	return out, coordinatorError(err)
}

func (l stateLog) AdvanceStart(n, epoch int32, offset int64) error {
	r := l.copyOf(n)
	if _, _, err := r.bounds(epoch); err != nil {
		return coordinatorError(err)
	}
	l.node.w.count(&l.node.w.n.Cleaned)
	return coordinatorError(r.log.AdvanceStart(offset))
}

// Confirm returns nil if no other node leads the partition, which the controller would know.
func (l stateLog) Confirm(ctx context.Context, n, epoch int32) error {
	r := l.copyOf(n)
	l.node.w.mu.Lock()
	defer l.node.w.mu.Unlock()
	if err := r.check(epoch); err != nil || r.part.epoch != epoch {
		return statelog.ErrNotCoordinator
	}
	return ctx.Err()
}
