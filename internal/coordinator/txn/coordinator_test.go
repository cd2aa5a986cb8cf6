package txn

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/coordinator/statelog/statelogtest"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/uuid"
)

// rig is a coordinator with two topics whose partitions are led by node 1. The markers that arrive there are recorded.
type rig struct {
	*Coordinator
	t     *testing.T
	log   *statelogtest.Log
	epoch int32
	cfg   Config
	stop  func()
	next  int64 // producer id
	im    atomic.Pointer[metadata.Image]

	mu      sync.Mutex
	away    map[uuid.UUID]bool // topics that commit no marker
	markers map[uuid.UUID][]recordbatch.Marker
}

var topics = map[string]uuid.UUID{"a": {1}, "b": {2}}

func newRig(t *testing.T) *rig {
	b := metadata.NewBatch(metadata.Empty())
	offset := int64(0)
	apply := func(ev metadata.Event) {
		if err := b.Apply(offset, ev); err != nil {
			t.Fatal(err)
		}
		offset++
	}
	apply(&metadata.BrokerRegistered{BrokerID: 1, BrokerEpoch: 1, Incarnation: uuid.UUID{1}, DiskID: uuid.UUID{1}})
	for name, id := range topics {
		apply(&metadata.TopicCreated{Name: name, TopicID: id, Partitions: []metadata.PartitionState{{Replicas: []int32{1}, ISR: []int32{1}, Leader: 1}}})
	}
	im, _ := b.Done()
	r := &rig{t: t, log: statelogtest.NewLog(time.Millisecond), away: map[uuid.UUID]bool{}, markers: map[uuid.UUID][]recordbatch.Marker{}}
	r.start(im)
	return r
}

// start begins with an empty memory in the next leader epoch.
func (r *rig) start(im *metadata.Image) {
	if r.stop != nil {
		r.stop()
	} else {
		r.im.Store(im)
	}
	r.epoch++
	r.log.Lead(0, r.epoch)
	r.Coordinator = New(Options{Config: r.cfg, Log: r.log, Image: r.im.Load, SendMarkers: r.send, NewProducerID: func(context.Context) (int64, error) {
		r.next++
		return r.next, nil
	}})
	ctx, cancel := context.WithCancel(r.t.Context())
	ended := make(chan struct{})
	go func() {
		_ = r.Run(ctx)
		close(ended)
	}()
	r.stop = func() { cancel(); <-ended }
	r.SetPartitions(1)
	r.Elected(0, r.epoch)
}

func (r *rig) send(_ context.Context, _ int32, m *Markers) ([]error, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	errs := make([]error, len(m.Partitions))
	for i, p := range m.Partitions {
		if r.away[p.Topic] {
			errs[i] = errNotEnded
			continue
		}
		r.markers[p.Topic] = append(r.markers[p.Topic], m.Marker)
	}
	return errs, nil
}

func (r *rig) setAway(topic string, away bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.away[topics[topic]] = away
}

func (r *rig) init(id string) Producer {
	r.t.Helper()
	p, err := r.Init(r.t.Context(), InitRequest{ID: id, Timeout: time.Minute, ProducerID: -1, Epoch: -1})
	if err != nil {
		r.t.Fatalf("init %s: %v", id, err)
	}
	return p
}

func (r *rig) begin(id string, p Producer, names ...string) {
	r.t.Helper()
	add := AddRequest{ID: id, Producer: p}
	for _, name := range names {
		add.Partitions = append(add.Partitions, Partition{name, 0})
	}
	if _, err := r.Add(r.t.Context(), add); err != nil {
		r.t.Fatalf("add to %s: %v", id, err)
	}
}

func (r *rig) expect(id string, want State) {
	r.t.Helper()
	if d, err := r.Describe(r.t.Context(), id); err != nil || d.State != want {
		r.t.Errorf("%s is %v, want %v (%v)", id, d.State, want, err)
	}
}

func run(t *testing.T, fn func(t *testing.T, r *rig)) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		fn(t, r)
		r.stop()
	})
}

// A partition that commits no marker delays only its own transaction, for however long (T2, T3), and the next coordinator continues.
func TestMarkersAreSentUntilCommitted(t *testing.T) {
	run(t, func(t *testing.T, r *rig) {
		r.setAway("a", true)
		x, y := r.init("x"), r.init("y")
		r.begin("x", x, "a", "b")
		r.begin("y", y, "b")
		for id, p := range map[string]Producer{"x": x, "y": y} {
			if _, err := r.End(t.Context(), EndRequest{ID: id, Producer: p, Commit: true}); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Hour)
		r.expect("x", PrepareCommit)
		r.expect("y", CompleteCommit)
		if _, err := r.Init(t.Context(), InitRequest{ID: "x", Timeout: time.Second, ProducerID: -1, Epoch: -1}); !errors.Is(err, ErrConcurrent) {
			t.Errorf("init before the end: %v", err)
		}
		r.start(nil)
		r.setAway("a", false)
		time.Sleep(time.Minute)
		r.expect("x", CompleteCommit)
		if m := r.markers[topics["a"]]; len(m) != 1 || !m[0].Commit || m[0].Started <= 0 {
			t.Errorf("markers %+v", m)
		}
	})
}

// The next transaction begins although the markers of the previous one are still on their way. A client of the first protocol that was refused, and then
// aborts, would seem to abort the previous transaction (T4).
func TestNextTransactionWaitsForTheMarkers(t *testing.T) {
	run(t, func(t *testing.T, r *rig) {
		p := r.init("x")
		for range 3 {
			r.begin("x", p, "a")
			r.setAway("a", true)
			if _, err := r.End(t.Context(), EndRequest{ID: "x", Producer: p, Commit: true}); err != nil {
				t.Fatal(err)
			}
			time.AfterFunc(50*time.Millisecond, func() { r.setAway("a", false) })
		}
		r.begin("x", p, "a")
		if _, err := r.End(t.Context(), EndRequest{ID: "x", Producer: p}); err != nil {
			t.Errorf("abort: %v", err)
		}
	})
}

// A transaction that exceeds its timeout is aborted once, and its producer is fenced (T7).
func TestTimeoutFencesTheProducer(t *testing.T) {
	run(t, func(t *testing.T, r *rig) {
		p := r.init("x")
		r.begin("x", p, "a")
		time.Sleep(5 * time.Minute)
		r.expect("x", CompleteAbort)
		if m := r.markers[topics["a"]]; len(m) != 1 || m[0].Commit {
			t.Errorf("markers %+v", m)
		}
		if _, err := r.End(t.Context(), EndRequest{ID: "x", Producer: p, Commit: true}); !errors.Is(err, ErrFenced) {
			t.Errorf("end by the old producer: %v", err)
		}
		if next := r.init("x"); next.ID != p.ID || next.Epoch != p.Epoch+2 {
			t.Errorf("next producer %+v after %+v", next, p)
		}
	})
}

// If the outcome of a write is unknown, memory may differ from the log: the answer comes from the log (T8).
func TestUnknownOutcomeLoadsAgain(t *testing.T) {
	run(t, func(t *testing.T, r *rig) {
		p := r.init("x")
		r.begin("x", p, "a")
		r.log.Set(func(f *statelogtest.Faults) { f.Fail = errors.New("timed out") })
		if _, err := r.End(t.Context(), EndRequest{ID: "x", Producer: p, Commit: true}); !errors.Is(err, statelog.ErrNotAvailable) {
			t.Errorf("end: %v", err)
		}
		r.log.Set(func(f *statelogtest.Faults) { f.Fail = nil })
		time.Sleep(time.Minute)
		r.expect("x", CompleteCommit)
		if _, err := r.End(t.Context(), EndRequest{ID: "x", Producer: p, Commit: true}); err != nil {
			t.Errorf("repeated: %v", err)
		}
	})
}

// A delayed EndTxn of an earlier transaction is not answered (T9).
func TestEndOnAnOlderConnection(t *testing.T) {
	run(t, func(t *testing.T, r *rig) {
		p := r.init("x")
		if _, err := r.Add(t.Context(), AddRequest{ID: "x", Producer: p, Partitions: []Partition{{"a", 0}}, Connection: 5}); err != nil {
			t.Fatal(err)
		}
		if _, err := r.End(t.Context(), EndRequest{ID: "x", Producer: p, Connection: 4}); !errors.Is(err, ErrStaleConnection) {
			t.Errorf("older connection: %v", err)
		}
		if _, err := r.End(t.Context(), EndRequest{ID: "x", Producer: p, Commit: true, Connection: 6}); err != nil {
			t.Errorf("newer connection: %v", err)
		}
	})
}

// Cleaning keeps the state of every id, also of those that change meanwhile, and unused ids expire.
func TestCleaningAndExpiration(t *testing.T) {
	run(t, func(t *testing.T, r *rig) {
		p := r.init("x")
		for range 20 {
			r.begin("x", p, "a")
			if _, err := r.End(t.Context(), EndRequest{ID: "x", Producer: p, Commit: true}); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
		}
		var adding sync.WaitGroup
		adding.Go(func() { r.begin("x", p, "a") })
		synctest.Wait() // the record is appended, and not committed
		s, err := r.shardOf(t.Context(), "x")
		if err == nil {
			err = s.Clean()
		}
		if err != nil {
			t.Fatal(err)
		}
		adding.Wait()
		if start, _ := r.log.Range(0); start < 60 {
			t.Errorf("the log begins at %d", start)
		}
		r.cfg.UpkeepEvery = time.Hour
		r.start(nil)
		time.Sleep(time.Second)
		r.expect("x", Ongoing)
		time.Sleep(8 * 24 * time.Hour)
		if _, err := r.Describe(t.Context(), "x"); !errors.Is(err, ErrNotFound) {
			t.Errorf("after a week: %v", err)
		}
	})
}
