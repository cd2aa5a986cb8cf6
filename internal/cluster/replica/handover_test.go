package replica

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/replica/core"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/testkit/stopwatch"
	"github.com/chronik-io/chronik/internal/uuid"
)

// writer is a non-idempotent producer with acks=1. It retries records that were refused before the append.
type writer struct {
	n      *network
	topic  uuid.UUID
	name   string
	acked  []string
	failed int // appended, but not acknowledged
}

func (w *writer) run(stop *atomic.Bool) {
	for i := 0; !stop.Load(); i++ {
		value := fmt.Sprintf("<%s %d>", w.name, i)
		for !stop.Load() {
			err := w.write(value)
			if err == nil {
				w.acked = append(w.acked, value)
				break
			}
			if !errors.Is(err, errNotAppended) {
				w.failed++
				break
			}
		}
	}
}

var errNotAppended = errors.New("not appended")

func (w *writer) write(value string) error {
	w.n.mu.Lock()
	leader := w.n.im.Topic("t").Partitions[0].Leader
	w.n.mu.Unlock()
	r := w.n.replica(leader, w.topic)
	appended, outcome := w.n.append(r, value, false)
	err := <-outcome
	if errors.Is(err, partition.ErrHeld) {
		r.AwaitHandOver(w.n.t.Context())
	}
	if !appended {
		return errNotAppended
	}
	return err
}

// contents returns the bytes of a replica's log.
func contents(t *testing.T, r *Replica) []byte {
	t.Helper()
	var all []byte
	for at := r.Start(); at < r.End(); {
		raw, next, _, err := r.log.ReadForPush(nil, at, 1<<20)
		if err != nil {
			t.Fatal(err)
		}
		all, at = append(all, raw...), next
	}
	return all
}

// load writes with acks=1 until the returned function is called, which checks that the leader's log contains
// every acknowledged record exactly once.
func (n *network) load(topic uuid.UUID, writers int) (stop func(mayFail int)) {
	n.t.Helper()
	if err := <-n.produce(n.replica(n.im.Topic("t").Partitions[0].Leader, topic), "first", true); err != nil { // all are connected
		n.t.Fatal(err)
	}
	var over atomic.Bool
	var wg sync.WaitGroup
	all := make([]*writer, writers)
	for i := range all {
		all[i] = &writer{n: n, topic: topic, name: fmt.Sprint("w", i)}
		wg.Go(func() { all[i].run(&over) })
	}
	return func(mayFail int) {
		n.t.Helper()
		over.Store(true)
		wg.Wait()
		log := contents(n.t.(*testing.T), n.replica(n.im.Topic("t").Partitions[0].Leader, topic))
		acked, failed := 0, 0
		for _, w := range all {
			acked, failed = acked+len(w.acked), failed+w.failed
			for _, value := range w.acked {
				if count := bytes.Count(log, []byte(value)); count != 1 {
					n.t.Errorf("%s was acknowledged with acks=1 and is there %d times", value, count)
				}
			}
		}
		if acked == 0 || failed > mayFail {
			n.t.Errorf("%d acknowledged, %d appended and refused", acked, failed)
		}
	}
}

func (n *network) handOver(topic uuid.UUID, to int32) error {
	n.t.Helper()
	n.mu.Lock()
	p := n.im.Topic("t").Partitions[0]
	n.mu.Unlock()
	within, cancel := context.WithTimeout(n.t.Context(), 30*time.Second)
	defer cancel()
	return n.nodes[p.Leader].set.HandOver(within, []metadata.HandOver{{TopicID: topic, LeaderEpoch: p.LeaderEpoch, From: p.Leader, To: to}})[0]
}

// Producers with acks=1 do not notice a hand-over: no record is lost, duplicated, or refused after it was
// appended.
func TestHandOverLosesNothing(t *testing.T) {
	n := newNetwork(t, 3)
	id := n.topic("t", 7, 1, 2, 3)
	stop := n.load(id, 4)
	for round := range 30 {
		to := int32(round+1)%3 + 1
		n.until("the leadership moves", func() bool {
			err := n.handOver(id, to)
			if err != nil && !errors.Is(err, errNoSuccessor) { // a new leader has to connect to its followers first
				t.Fatalf("hand-over %d: %v", round, err)
			}
			return err == nil
		})
		n.until("the next one leads", n.replica(to, id).Leads)
	}
	stop(0)
}

// The next leader fails while appends are held for it. They resume, and another replica can be chosen.
func TestHandOverToOneThatDies(t *testing.T) {
	n := newNetwork(t, 3)
	id := n.topic("t", 7, 1, 2, 3)
	leader := n.replica(1, id)
	if err := ended(t, n.produce(leader, "before", true)); err != nil {
		t.Fatal(err)
	}
	n.mu.Lock()
	n.still = true // so that the hand-over does not complete
	n.mu.Unlock()
	done := make(chan error, 1)
	go func() { done <- n.handOver(id, 2) }()
	n.until("appends are held back", func() bool { return errors.Is(<-n.produce(leader, "held", false), partition.ErrHeld) })
	began := time.Now()
	n.stop(2)
	leader.AwaitHandOver(t.Context())
	stopwatch.Limit(t, "resuming the appends", time.Since(began), 5*time.Second)
	n.mu.Lock()
	n.still = false
	n.mu.Unlock()
	if err := <-done; err == nil {
		t.Log("the controller has decided before it knew")
	}
	n.until("somebody leads", func() bool {
		p := n.im.Topic("t").Partitions[0]
		return p.Leader == 2 || ended(t, n.produce(leader, "after", false)) == nil
	})
}

// The controller does not respond. Appends resume within the time limit. Because the hand-over may still be
// committed, they are acknowledged with acks=1 only when the next leader has them too.
func TestHandOverWithoutController(t *testing.T) {
	n := newNetwork(t, 3)
	id := n.topic("t", 7, 1, 2, 3)
	n.mu.Lock()
	n.still = true
	n.mu.Unlock()
	stop := n.load(id, 2)
	ctx, cancel := context.WithTimeout(t.Context(), 1500*time.Millisecond)
	defer cancel()
	results := n.nodes[1].set.HandOver(ctx, n.nodes[1].set.Leaderships(n.im))
	if len(results) != 1 || !errors.Is(results[0], errNotHandedOver) {
		t.Errorf("without a controller: %v", results)
	}
	if r := n.replica(1, id); r.Leader() != 1 || !r.leading.HandingOver() {
		t.Errorf("leader %d", r.Leader())
	}
	before := n.replica(1, id).End()
	n.until("records are appended again", func() bool { return n.replica(1, id).End() > before+10 })
	n.mu.Lock()
	n.still = false
	n.mu.Unlock()
	n.until("another one leads", func() bool {
		n.mu.Lock()
		defer n.mu.Unlock()
		return n.im.Topic("t").Partitions[0].Leader != 1
	})
	time.Sleep(20 * time.Millisecond)
	stop(2) // one record of each writer was appended and had no response yet
}

// A partition that no other replica can lead keeps its leader.
func TestHandOverToNobody(t *testing.T) {
	n := newNetwork(t, 3)
	id := n.topic("t", 7, 1, 2, 3)
	if err := ended(t, n.produce(n.replica(1, id), "a", true)); err != nil {
		t.Fatal(err)
	}
	for node, want := range map[int32]int{1: 1, 2: 0, 3: 0} {
		if got := n.nodes[node].set.Leaderships(n.im); len(got) != want {
			t.Errorf("node %d can hand over %v", node, got)
		}
	}
	n.apply(&metadata.BrokerFenced{BrokerID: 2, BrokerEpoch: n.im.Broker(2).Epoch},
		&metadata.BrokerFenced{BrokerID: 3, BrokerEpoch: n.im.Broker(3).Epoch})
	if got := n.nodes[1].set.Leaderships(n.im); len(got) != 0 {
		t.Errorf("to hand over, with nobody in service: %v", got)
	}
	if err := n.handOver(id, core.AnyReplica); !errors.Is(err, errNoSuccessor) {
		t.Errorf("with nobody in service: %v", err)
	}
}
