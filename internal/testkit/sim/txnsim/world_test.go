package txnsim

import (
	"context"
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/txn"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/testkit/sim/seeds"
	"github.com/chronik-io/chronik/internal/uuid"
)

// counts are events that must occur occasionally for the runs to be meaningful.
type counts struct {
	Committed, Aborted, Unknown, Fenced, Overtaken, Crashes, Elections, Truncated, Resets, LateRequests, LateCalls, Lost, Outages,
	Inputs, Rebalances, Unstable, NewProducers, SkippedAborted, Cleaned, Deletes, ToolMarkers, Restores, PlacedBytes, DeletedIDs int64
}

// topic is a topic of the simulation.
type topic struct {
	name       string
	id         uuid.UUID
	partitions int32
	stored     bool // it has logs
}

var (
	inputs  = topic{"inputs", uuid.UUID{1}, 2, false} // its records are numbers, so it needs no log
	outputs = topic{"outputs", uuid.UUID{2}, 2, true}
	others  = topic{"others", uuid.UUID{3}, 1, true}
	states  = topic{txn.TopicName, uuid.UUID{4}, 1, true}
	offsets = topic{metadata.OffsetsTopic, uuid.UUID{5}, 1, true}
	topics  = []topic{inputs, outputs, others, states, offsets}
)

// world is one run: two nodes, a history of metadata, clients, and faults until calm is set.
type world struct {
	o        seeds.Run
	p        profile
	rng      *rand.Rand // of the faults
	began    time.Time
	ctx      context.Context // ends with the run
	work     sync.WaitGroup
	spare    chan func() // idle goroutines receive work here
	calm     atomic.Bool // there are no more faults
	stopping atomic.Bool // clients end after their present transactions
	clients  sync.WaitGroup

	ids   atomic.Int64  // producer ids
	conns atomic.Uint64 // connections

	mu     sync.Mutex // guards the rest, and the state of all partitions
	nodes  [2]*node   // the present processes
	im     *metadata.Image
	parts  []*part
	ledger ledger
	n      counts

	failure atomic.Pointer[string]
}

// maxLength bounds a run: some mistakes make clients wait for ever.
const maxLength = 5 * time.Minute

// run runs one seed and returns a description of the failure, or "".
func run(t *testing.T, o seeds.Run) (failure string, seen map[string]int) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(context.Background())
		w := &world{o: o, rng: rand.New(rand.NewPCG(o.Seed, 1)), began: time.Now(), ctx: ctx, spare: make(chan func())}
		limit := time.AfterFunc(maxLength, func() {
			w.fail("clients still wait")
			cancel()
		})
		defer limit.Stop()
		w.draw()
		w.boot()
		w.runFaults()
		w.calm.Store(true)
		w.trace("calm")
		w.settle()
		cancel()
		w.mu.Lock()
		nodes := w.nodes
		w.mu.Unlock()
		for _, n := range nodes {
			n.stop()
		}
		w.work.Wait()
		close(w.spare)
		if f := w.failure.Load(); f != nil {
			failure = *f
		}
		seen = seeds.Seen(w.n)
	})
	return failure, seen
}

func (w *world) fail(format string, args ...any) {
	text := fmt.Sprintf("after %v: ", time.Since(w.began).Round(time.Microsecond)) + fmt.Sprintf(format, args...)
	if w.failure.CompareAndSwap(nil, &text) {
		w.trace("FAILED: %s", text)
	}
}

func (w *world) trace(format string, args ...any) {
	if w.o.Trace != nil {
		w.o.Trace("%12.6f "+format, append([]any{time.Since(w.began).Seconds()}, args...)...)
	}
}

func (w *world) count(n *int64) {
	w.mu.Lock()
	*n++
	w.mu.Unlock()
}

// spawn runs work that ends soon after the run's context. It reuses goroutines, because growing new stacks would take a tenth of the time.
func (w *world) spawn(work func()) {
	w.work.Add(1)
	select {
	case w.spare <- work:
	default:
		go func() {
			for ; work != nil; work = <-w.spare {
				work()
				w.work.Done()
			}
		}()
	}
}

// sleep returns false if the run has ended meanwhile.
func (w *world) sleep(d time.Duration) bool {
	time.Sleep(d)
	return w.ctx.Err() == nil
}

// dice returns the randomness for an event that servers cause. It depends on the time and on what happens, not on the order in which goroutines ask.
func (w *world) dice(what string) *rand.Rand {
	h := fnv.New64a()
	h.Write([]byte(what))
	return rand.New(rand.NewPCG(w.o.Seed^h.Sum64(), uint64(time.Since(w.began))))
}

// between returns a random duration. All are different, so that no two events coincide.
func between(r *rand.Rand, from, to time.Duration) time.Duration {
	return from + time.Duration(r.Int64N(int64(to-from)))
}

// oneIn reports true once in n calls; never if n is 0.
func oneIn(r *rand.Rand, n int) bool { return n > 0 && r.IntN(n) == 0 }

// publish adds events to the metadata, which the nodes see later. mu is held.
func (w *world) publish(events ...metadata.Event) {
	b := metadata.NewBatch(w.im)
	for i, ev := range events {
		if err := b.Apply(w.im.Offset()+1+int64(i), ev); err != nil {
			w.fail("the simulation publishes invalid metadata: %v", err)
			return
		}
	}
	w.im, _ = b.Done()
	for _, n := range w.nodes {
		if n != nil {
			d := between(w.dice(fmt.Sprint("metadata", n.id, w.im.Offset())), time.Microsecond, w.p.metadataDelay)
			w.spawn(func() {
				if w.sleep(d) {
					n.refresh()
				}
			})
		}
	}
}

// boot creates the topics and starts both nodes.
func (w *world) boot() {
	w.ids.Store(100)
	w.mu.Lock()
	w.im = metadata.Empty()
	for id := int32(1); id <= 2; id++ {
		w.publish(&metadata.BrokerRegistered{BrokerID: id, BrokerEpoch: int64(id), Incarnation: uuid.UUID{byte(id)}, DiskID: uuid.UUID{byte(id)}})
	}
	w.publish(&metadata.ClusterFounded{ClusterID: "c", MetadataVersion: metadata.LatestVersion, Founders: []metadata.Voter{{NodeID: 1, DiskID: uuid.UUID{1}}}})
	for _, t := range topics {
		ev := &metadata.TopicCreated{Name: t.name, TopicID: t.id, Internal: t.name[0] == '_'}
		for n := range t.partitions {
			leader := 1 + int32(w.rng.IntN(2))
			ev.Partitions = append(ev.Partitions, metadata.PartitionState{Replicas: []int32{leader, 3 - leader}, ISR: []int32{1, 2}, Leader: leader})
			if t.stored {
				w.parts = append(w.parts, newPart(w, t, n, leader))
			}
		}
		w.publish(ev)
	}
	w.mu.Unlock()
	for i := range w.nodes {
		w.start(int32(i+1), nil)
	}
	w.seedEpochs()
	w.startClients()
}
