package txn

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/budget"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
)

func (r *rig) tryInit(id string) error {
	_, err := r.Init(r.t.Context(), InitRequest{ID: id, Timeout: time.Minute, ProducerID: -1, Epoch: -1})
	return err
}

func (r *rig) commit(id string, p Producer) {
	r.t.Helper()
	if _, err := r.End(r.t.Context(), EndRequest{ID: id, Producer: p, Commit: true}); err != nil {
		r.t.Fatalf("commit %s: %v", id, err)
	}
	time.Sleep(time.Second)
}

func (r *rig) restartWithBudget(bytes int64) *budget.Budget {
	r.cfg.Budget = budget.New(budget.TransactionalIDs, bytes, nil)
	r.start(nil)
	return r.cfg.Budget
}

func (r *rig) ids() (ids []string) {
	r.t.Helper()
	time.Sleep(time.Second) // for the load
	all, err := r.List(Filter{})
	if err != nil {
		r.t.Fatal(err)
	}
	for _, d := range all {
		ids = append(ids, d.ID)
	}
	return ids
}

func TestFullBudgetRefusesOnlyNewIDs(t *testing.T) {
	run(t, func(t *testing.T, r *rig) {
		b := r.restartWithBudget(30_000)
		var err error
		for i := 0; err == nil && i < 1000; i++ {
			err = r.tryInit(fmt.Sprint("sink-", i))
		}
		if !errors.Is(err, statelog.ErrStateFull) || b.Used() > b.Limit() {
			t.Fatalf("with %d bytes: %v", b.Used(), err)
		}
		r.init("payments") // another application
		stored, used := len(r.ids()), b.Used()

		small := r.restartWithBudget(3000)
		if n := len(r.ids()); n != stored || small.Used() != used || b.Used() != 0 {
			t.Errorf("loaded %d of %d ids with %d of %d bytes; %d bytes were not freed", n, stored, small.Used(), used, b.Used())
		}
		if err := r.tryInit("sink-99999"); !errors.Is(err, statelog.ErrStateFull) {
			t.Errorf("a new id above the budget: %v", err)
		}
		r.init("orders") // the reserve for small owners begins above what was loaded
		used = small.Used()
		p := r.init("sink-0")
		r.begin("sink-0", p, "a", "b")
		if small.Used() <= used {
			t.Error("the partitions of a transaction are not charged")
		}
		wide := AddRequest{ID: "sink-0", Producer: p}
		for n := range int32(100) {
			wide.Partitions = append(wide.Partitions, Partition{"a", n})
		}
		if _, err := r.Add(t.Context(), wide); !errors.Is(err, errNoRoom) {
			t.Errorf("partitions beyond the share of open transactions: %v", err)
		}
		r.commit("sink-0", p)
		if small.Used() != used {
			t.Errorf("%d bytes after the transaction, %d before", small.Used(), used)
		}
		r.Resigned(0)
		synctest.Wait()
		if small.Used() != 0 || r.memory.openBytes.Load() != 0 {
			t.Errorf("%d bytes after resigning", small.Used())
		}
	})
}

// This is why a full budget evicts nothing.
func TestOnlyTheIDFencesItsFormerProducer(t *testing.T) {
	run(t, func(t *testing.T, r *rig) {
		zombie := r.init("x")
		r.init("x")
		again := InitRequest{ID: "x", Timeout: time.Minute, ProducerID: zombie.ID, Epoch: zombie.Epoch}
		if _, err := r.Init(t.Context(), again); !errors.Is(err, ErrFenced) {
			t.Fatalf("while the id exists: %v", err)
		}
		time.Sleep(time.Second)
		if deleted, err := r.DeleteIdle(t.Context(), 0, []string{"x"}, 0); err != nil || len(deleted) != 1 {
			t.Fatal(deleted, err)
		}
		for _, v2 := range []bool{false, true} {
			add := AddRequest{ID: "x", Producer: zombie, Partitions: []Partition{{"a", 0}}, V2: v2}
			if _, err := r.Add(t.Context(), add); !errors.Is(err, ErrUnknownProducer) {
				t.Errorf("a transaction with the old producer id: %v", err)
			}
		}
		if p, err := r.Init(t.Context(), again); err != nil || p.ID == zombie.ID {
			t.Errorf("without the id: %v, %v", p, err)
		}
	})
}

func TestOnlyIDsThatAreStillIdleAreDeleted(t *testing.T) {
	run(t, func(t *testing.T, r *rig) {
		b := r.restartWithBudget(1 << 20)
		r.init("abandoned")
		r.init("returns")
		begins, racing := r.init("begins"), r.init("racing")
		r.begin("open", r.init("open"), "a")
		time.Sleep(30 * time.Second)
		r.init("young")
		idle, err := r.IdleIDs(t.Context(), 0, 10*time.Second)
		slices.Sort(idle)
		if err != nil || !slices.Equal(idle, []string{"abandoned", "begins", "racing", "returns"}) {
			t.Fatal(idle, err)
		}
		r.init("returns")
		r.begin("begins", begins, "a")
		var adding sync.WaitGroup
		adding.Go(func() { r.begin("racing", racing, "a") })
		synctest.Wait() // the record is appended, and not committed
		deleted, err := r.DeleteIdle(t.Context(), 0, append(idle, "open", "young", "unknown"), 10*time.Second)
		adding.Wait()
		if err != nil || !slices.Equal(deleted, []string{"abandoned"}) {
			t.Errorf("deleted %v: %v", deleted, err)
		}
		used := b.Used()
		r.start(nil)
		if ids := r.ids(); !slices.Equal(ids, []string{"begins", "open", "racing", "returns", "young"}) || b.Used() > used {
			t.Errorf("after a restart: %v with %d bytes, before %d", ids, b.Used(), used)
		}
	})
}

func TestManyIDsGoInPortions(t *testing.T) {
	run(t, func(t *testing.T, r *rig) {
		r.cfg.IDExpiration = time.Minute
		b := r.restartWithBudget(1 << 30)
		for i := range 200 {
			r.init(fmt.Sprint(strings.Repeat("x", 10_000), i))
		}
		time.Sleep(time.Second)
		idle, _ := r.IdleIDs(t.Context(), 0, 0)
		if deleted, err := r.DeleteIdle(t.Context(), 0, idle[:100], 0); err != nil || len(deleted) != 100 {
			t.Errorf("deleted %d ids: %v", len(deleted), err)
		}
		time.Sleep(70 * time.Second)
		if n := len(r.ids()); n != 0 || b.Used() != 0 {
			t.Errorf("%d ids with %d bytes have not expired", n, b.Used())
		}
	})
}

// loaded returns a machine with n ids, which were used at the time 1.
func loaded(t *testing.T, n int, prefix string, partitions []Partition) *machine {
	m := &machine{
		j:      statelog.NewJournal(nil, 1<<20, time.UnixMilli(2)),
		memory: &memory{budget: budget.OrUnlimited(nil, budget.TransactionalIDs)},
		txns:   map[string]*transaction{},
		active: map[string]*transaction{},
	}
	st := &status{updatedMs: 1, partitions: partitions}
	if len(partitions) > 0 {
		st.state = Ongoing
	}
	value := st.encode()
	for i := range n {
		if err := m.Load(recordKey(fmt.Sprintf("%s%07d", prefix, i)), value); err != nil {
			t.Fatal(err)
		}
	}
	return m
}

func TestEstimatesCoverTheHeap(t *testing.T) {
	live := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	var wide []Partition
	for i := range 20 {
		wide = append(wide, Partition{fmt.Sprint("orders-by-region-", i), 0})
	}
	for _, c := range []struct {
		n, length  int
		partitions []Partition
	}{{30_000, 37, nil}, {28_000, 37, nil}, {2000, 2049, nil}, {4000, 37, wide}} {
		before := live()
		m := loaded(t, c.n, strings.Repeat("x", c.length-7), c.partitions)
		measured, charged := (live()-before)/int64(c.n), m.memory.budget.Used()/int64(c.n)
		report := t.Logf
		if charged < measured || charged > 2*measured {
			report = t.Errorf
		}
		report("%d ids of %d bytes with %d partitions: %d bytes each, charged %d", c.n, c.length, len(c.partitions), measured, charged)
		runtime.KeepAlive(m)
	}
}

// The regular work must not depend on idle ids. To prove that it reads none but the oldest, the test
// removes the others from under it: a visit would panic.
func TestScaleIdleIDsAreNotVisited(t *testing.T) {
	scale, _ := strconv.Atoi(os.Getenv("CHRONIK_SCALE"))
	m := loaded(t, 10_000*max(scale, 1), "sink-", nil)
	open := &status{producer: 7, state: Ongoing, partitions: []Partition{{"a", 0}}}
	if err := m.Load(recordKey("open"), open.encode()); err != nil {
		t.Fatal(err)
	}
	for _, idle := range m.idle[1:] {
		m.txns[idle.id] = nil
	}
	clear(m.idle[1:])
	m.expire(time.Hour)
	late, listed, found := m.chores().late, m.list(Filter{OpenOnly: true}, nil), m.openOf(7)
	if len(late) != 1 || len(listed) != 1 || len(found) != 1 {
		t.Errorf("late %v, listed %v, found %v", late, listed, found)
	}
}
