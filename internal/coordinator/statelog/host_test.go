package statelog_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/coordinator/statelog/statelogtest"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

// table is a machine that stores strings by key.
type table struct {
	r       *rig
	j       *statelog.Journal
	values  map[string]string
	pending map[int64][2]string
}

func record(key, value string) statelog.Record {
	return statelog.Record{Key: []byte(key), Value: []byte(value)}
}

func (m *table) set(key, value string) {
	if old, ok := m.values[key]; ok {
		m.j.Live.Add(-1, -int64(record(key, old).Size()))
	}
	m.values[key] = value
	m.j.Live.Add(1, int64(record(key, value).Size()))
}

func (m *table) Load(key, value []byte) error {
	if m.r.reading != nil {
		m.r.reading()
	}
	m.set(string(key), string(value))
	return nil
}

func (m *table) LoadPending(producer int64, key, value []byte) error {
	m.pending[producer] = [2]string{string(key), string(value)}
	return nil
}

func (m *table) LoadMarker(producer int64, commit bool) {
	if p, ok := m.pending[producer]; ok && commit {
		m.set(p[0], p[1])
	}
	delete(m.pending, producer)
}

func (m *table) Loaded()       {}
func (m *table) Len() int      { return len(m.values) }
func (m *table) IDs() []string { return slices.Collect(maps.Keys(m.values)) }
func (m *table) Drop(error)    { m.r.machines.Add(-1) }

func (m *table) LiveRecords(id string, into []statelog.Record) []statelog.Record {
	return append(into, record(id, m.values[id]))
}

var (
	errStopped = errors.New("stopped")
	errMissing = errors.New("no such key")
)

// rig is a host that leads partition 0.
type rig struct {
	*statelog.Host[*table]
	t        *testing.T
	log      *statelogtest.Log
	epoch    int32
	stop     func()
	machines atomic.Int32 // made and not dropped
	reading  func()       // called for each record that is loaded
	// meanwhile is called once, when the host has decided to replace a term and has not done so yet.
	meanwhile atomic.Pointer[func()]
}

func run(t *testing.T, fn func(t *testing.T, r *rig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{t: t, log: statelogtest.NewLog(time.Millisecond)}
		r.Host = statelog.NewHost(statelog.Options[*table]{Log: r.log, Stopped: errStopped, CleanRecords: 100,
			New: func(_ int32, j *statelog.Journal) *table {
				r.machines.Add(1)
				return &table{r, j, map[string]string{}, map[int64][2]string{}}
			}})
		r.Intercept(func() {
			if fn := r.meanwhile.Swap(nil); fn != nil {
				(*fn)()
			}
		})
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { _ = r.Run(ctx) })
		r.stop = func() { cancel(); running.Wait() }
		r.elect(0)
		fn(t, r)
		r.stop()
		if n := r.machines.Load(); n != 0 {
			t.Errorf("%d machines were not dropped", n)
		}
	})
}

func (r *rig) elect(partition int32) {
	r.epoch++
	r.log.Lead(partition, r.epoch)
	r.Elected(partition, r.epoch)
}

func (r *rig) put(partition int32, key, value string) error {
	_, err := statelog.Change(r.t.Context(), r.Host, partition, time.Minute, func(m *table, reply *statelog.Reply[bool]) {
		if err := m.j.Append([]statelog.Record{record(key, value)}, func(err error) { reply.Answer(true, statelog.Unavailable(err)) }); err != nil {
			reply.Answer(false, statelog.Unavailable(err))
			return
		}
		m.set(key, value)
	})
	return err
}

func (r *rig) want(key, value string, wantErr error) {
	r.t.Helper()
	got, err := statelog.Read(r.t.Context(), r.Host, 0, 0, func(m *table, reply *statelog.Reply[string]) {
		if v, ok := m.values[key]; ok {
			reply.Answer(v, nil)
		} else {
			reply.Answer("", errMissing)
		}
	})
	if got != value || !errors.Is(err, wantErr) {
		r.t.Fatalf("%s is %q (%v), want %q (%v)", key, got, err, value, wantErr)
	}
}

func (r *rig) with(fn func(*table)) *statelog.Term[*table] {
	r.t.Helper()
	term, err := r.Enter(r.t.Context(), 0, fn)
	must(r.t, err)
	return term
}

// A new term answers nothing until its log is settled and read, and repeats a load that has failed (L2).
func TestLoading(t *testing.T) {
	run(t, func(t *testing.T, r *rig) {
		must(t, r.put(0, "a", "1"))
		followers := make(chan struct{})
		r.log.Set(func(f *statelogtest.Faults) { f.Short, f.FailRead = map[int32]chan struct{}{0: followers}, errDisk })
		r.elect(0)
		r.want("a", "", statelog.ErrLoading)
		if terms, err := r.Terms(); len(terms) > 0 || err != statelog.ErrLoading || len(r.Led()) != 1 {
			t.Errorf("terms %v, %v, led %v", terms, err, r.Led())
		}
		close(followers)
		r.want("a", "", statelog.ErrLoading)
		r.log.Set(func(f *statelogtest.Faults) { f.FailRead = nil })
		time.Sleep(time.Minute)
		r.want("a", "1", nil)
		term := r.with(func(*table) {})
		if r.Elected(0, r.epoch-1); !term.With(func(*table) {}) {
			t.Error("an older leader epoch has ended the term")
		}
		r.TopicDeleted()
		r.want("a", "", statelog.ErrNotCoordinator)
	})
}

// Partitions that wait for their followers occupy none of the four slots (L3).
func TestLoadSlots(t *testing.T) {
	run(t, func(t *testing.T, r *rig) {
		short := map[int32]chan struct{}{}
		for n := range int32(12) {
			r.elect(n)
			must(t, r.put(n, "a", "1"))
			if n < 6 {
				short[n] = make(chan struct{})
			}
		}
		var readers atomic.Int32
		proceed := make(chan struct{})
		r.reading = func() { readers.Add(1); <-proceed }
		r.log.Set(func(f *statelogtest.Faults) { f.Short = short })
		for n := range int32(12) {
			r.elect(n)
		}
		if synctest.Wait(); readers.Load() != 4 {
			t.Errorf("%d partitions are read at once", readers.Load())
		}
		close(proceed)
		synctest.Wait()
		if terms, _ := r.Terms(); len(terms) != 6 {
			t.Errorf("%d partitions are loaded", len(terms))
		}
	})
}

// If the outcome of an append is unknown, the log decides (L6). A refused one changes nothing (L4).
func TestFailedAppendReloads(t *testing.T) {
	run(t, func(t *testing.T, r *rig) {
		before := r.with(func(*table) {})
		for _, faults := range []statelogtest.Faults{{Refuse: errDisk}, {Fail: errDisk}} {
			r.log.Set(func(f *statelogtest.Faults) { *f = faults })
			if err := r.put(0, "a", "1"); !errors.Is(err, statelog.ErrNotAvailable) {
				t.Errorf("%+v: %v", faults, err)
			}
			if goesOn := before.With(func(*table) {}); goesOn != (faults.Fail == nil) {
				t.Errorf("%+v: the term continues: %v", faults, goesOn)
			}
		}
		r.want("a", "1", nil)
	})
}

// A reload in the old leader epoch does not displace an election.
func TestElectionDuringAReload(t *testing.T) {
	run(t, func(t *testing.T, r *rig) {
		old := r.with(func(*table) {})
		synctest.Wait()
		reloaded := false
		r.meanwhile.Store(new(func() {
			r.log.Set(func(f *statelogtest.Faults) { f.Fail = errDisk })
			reloaded = errors.Is(r.put(0, "a", "1"), statelog.ErrNotAvailable) && !old.With(func(*table) {})
			r.log.Lead(0, r.epoch+1)
		}))
		if r.Elected(0, r.epoch+1); !reloaded {
			t.Fatal("no reload came in between")
		}
		if term := r.with(func(*table) {}); term.Epoch() != r.epoch+1 {
			t.Errorf("the term has leader epoch %d", term.Epoch())
		}
	})
}

// The end of a term answers requests without waiting for the log (L7).
func TestEndOfTerm(t *testing.T) {
	for want, end := range map[error]func(*rig){statelog.ErrNotCoordinator: func(r *rig) { r.Resigned(0) }, errStopped: func(r *rig) { r.stop() }} {
		run(t, func(t *testing.T, r *rig) {
			r.log.Set(func(f *statelogtest.Faults) { f.Delay = time.Hour })
			time.AfterFunc(time.Second, func() { end(r) })
			if err := r.put(0, "a", "1"); !errors.Is(err, want) {
				t.Errorf("%v, want %v", err, want)
			}
		})
	}
}

// A leader that is cut off returns neither state nor refusals, but what it has stored (L8).
func TestConfirmation(t *testing.T) {
	run(t, func(t *testing.T, r *rig) {
		r.want("b", "", errMissing)
		r.log.Set(func(f *statelogtest.Faults) { f.CutOff = true })
		must(t, r.put(0, "a", "1"))
		r.want("a", "", statelog.ErrNotCoordinator)
		r.want("b", "", statelog.ErrNotCoordinator)
	})
}

func TestHostFiresTimers(t *testing.T) {
	run(t, func(t *testing.T, r *rig) {
		began := time.Now()
		for _, delay := range []time.Duration{time.Hour, time.Second} {
			r.with(func(m *table) {
				m.j.Arm(&statelog.Timer{Fire: func() { m.set("fired", m.j.Now.Sub(began).String()) }}, delay)
			})
			synctest.Wait()
		}
		time.Sleep(time.Minute)
		r.want("fired", "1s", nil)
	})
}

// The log stays short under concurrent writers, whether it completes appends later or at once, and holds the whole state (L9, L11).
func TestCleaner(t *testing.T) {
	for _, delay := range []time.Duration{0, time.Millisecond} {
		run(t, func(t *testing.T, r *rig) {
			r.log.Set(func(f *statelogtest.Faults) { f.Delay = delay })
			large := string(make([]byte, 100<<10)) // several portions
			for i := range 6 {
				must(t, r.put(0, fmt.Sprint("large", i), large))
			}
			var writers sync.WaitGroup
			for w := range 4 {
				writers.Go(func() {
					for i := range 200 {
						if err := r.put(0, fmt.Sprint(w), fmt.Sprint(i)); err != nil {
							t.Error(err)
						}
					}
				})
			}
			writers.Wait()
			time.Sleep(time.Second)
			if start, end := r.log.Range(0); end-start > 2*10+100 {
				t.Errorf("the log is from %d to %d", start, end)
			}
			r.elect(0)
			for i := range 4 {
				r.want(fmt.Sprint(i), "199", nil)
				r.want(fmt.Sprint("large", i), large, nil)
			}
		})
	}
}

// The log start stays until the rewritten state is durable (L9).
func TestCleanerWaitsForItsRecords(t *testing.T) {
	run(t, func(t *testing.T, r *rig) {
		must(t, r.put(0, "a", "1"))
		term := r.with(func(*table) {})
		r.log.Set(func(f *statelogtest.Faults) { f.Delay = time.Hour })
		cleaned := make(chan error, 1)
		go func() { cleaned <- term.Clean() }()
		synctest.Wait()
		before, _ := r.log.Range(0)
		must(t, <-cleaned)
		if after, _ := r.log.Range(0); before != 0 || after != 1 {
			t.Errorf("the log began at %d while the state was written, and then at %d", before, after)
		}
	})
}

// The records of an open transaction survive cleaning, and take effect with its marker (L10).
func TestCleanerKeepsOpenTransactions(t *testing.T) {
	run(t, func(t *testing.T, r *rig) {
		must(t, r.put(0, "a", "old"))
		txn := &statelog.Transaction{ProducerID: 7, Started: 1}
		term := r.with(func(m *table) { must(t, m.j.AppendIn(txn, []statelog.Record{record("a", "new")}, nil)) })
		must(t, term.Clean())
		if start, _ := r.log.Range(0); start != 1 {
			t.Errorf("the log begins at %d", start)
		}
		r.elect(0)
		r.want("a", "old", nil)
		marker, err := recordbatch.BuildMarker(7, 0, recordbatch.Marker{Commit: true, Started: 1}, 0)
		must(t, err)
		r.with(func(m *table) {
			_, err := m.j.AppendMarker(1, marker, nil)
			must(t, err)
		})
		r.elect(0)
		r.want("a", "new", nil)
	})
}

// Stored groups and transactions are found only while these stay the same (L1). The hashes are Java's.
func TestPartitionOf(t *testing.T) {
	for id, hash := range map[string]int32{"": 0, "hello": 99162322, "\U0001F600": 1772899, "Hello World": -862545276} {
		if got, want := statelog.PartitionOf(id, 50), hash&math.MaxInt32%50; got != want {
			t.Errorf("%q belongs to partition %d, want %d", id, got, want)
		}
	}
}
