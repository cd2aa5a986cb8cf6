package torture

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
	"github.com/chronik-io/chronik/internal/testkit/teststore"
	"github.com/chronik-io/chronik/internal/uuid"
)

const (
	backupEvery  = 2 * time.Second
	sweepEvery   = 3 * time.Second
	backupsLast  = 5 * time.Second
	storeSpeedup = 10
	longestSpell = 4 * time.Second // of faults, and of the calm between them
	rereadFor    = 4 * time.Second
	spellsWithin = 3 * time.Minute // time for each fault of the store to occur, after the faults of the nodes
)

var tieredTopics = []string{topic, transferOutput}

// An outage or a hang hits every call. While the store is flaky, one call in flakyOneIn gets one of flakyFaults.
const outage, hang, flakyOneIn = "outage", "hang", 3

var flakyFaults = map[string]objstore.Fault{
	"lost request":     {Err: objstore.ErrInjected},
	"late request":     {Late: true},
	"repeated request": {Repeat: true},
	"lost answer":      {LoseAnswer: true},
	"slow request":     {Delay: 400 * time.Millisecond},
}

// store is the S3 server of a run. The methods that the run without a store calls accept nil.
type store struct {
	objects *objstore.Mem
	faulty  *objstore.Faulty
	server  *teststore.Server
	seed    uint64
	kept    []int64      // numbers of complete backups; only the run uses them
	reread  atomic.Int64 // committed records that were read again from the beginning

	mu      sync.Mutex // guards the rest
	hits    map[string]int
	history map[string][]acked // by topic, in the order of each partition's offsets if it has one producer
}

// acked is an acknowledged record without its headers.
type acked struct {
	kgo.Record
	at time.Time
}

func newStore(t *testing.T, seed uint64) *store {
	s := &store{objects: objstore.NewMem(), seed: seed, hits: map[string]int{}, history: map[string][]acked{}}
	s.faulty = objstore.NewFaulty(s.objects)
	s.server = teststore.Serve(t, s.faulty)
	return s
}

// config returns more lines for the section [kafka].
func (s *store) config() string {
	if s == nil {
		return ""
	}
	return "\"log.retention.check.interval.ms\" = 500\n"
}

func (s *store) env() []string {
	if s == nil {
		return nil
	}
	return slices.Concat(s.server.Env(""), teststore.Intervals(backupEvery, sweepEvery, storeSpeedup), []string{"CHRONIK_STORE_BACKUP_RETENTION=" + backupsLast.String()})
}

// settings returns those of a topic.
func (s *store) settings(name string) map[string]*string {
	if s == nil || !slices.Contains(tieredTopics, name) {
		return nil
	}
	return map[string]*string{"remote.storage.enable": new("true"), "local.retention.ms": new("1000"), "segment.ms": new("1000")}
}

// tiered returns the tiered ones among the topics.
func (s *store) tiered(ids map[string]uuid.UUID) map[uuid.UUID]bool {
	found := map[uuid.UUID]bool{}
	for name, id := range ids {
		found[id] = s.settings(name) != nil
	}
	return found
}

// ack notes an acknowledgement.
func (s *store) ack(r *kgo.Record) {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.history[r.Topic] = append(s.history[r.Topic], acked{kgo.Record{Partition: r.Partition, Offset: r.Offset, Key: r.Key, Value: r.Value}, time.Now()})
}

func (s *store) hit(name string, f objstore.Fault) objstore.Fault {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hits[name]++
	return f
}

// unseen returns the faults that no call has met yet.
func (s *store) unseen() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.DeleteFunc(append(slices.Collect(maps.Keys(flakyFaults)), outage, hang), func(name string) bool { return s.hits[name] > 0 })
}

// lasting gives every call a fault.
func (s *store) lasting(name string, f objstore.Fault) {
	s.faulty.Inject(func(objstore.Op, string) objstore.Fault { return s.hit(name, f) })
}

// flaky gives some calls a fault.
func (s *store) flaky(seed uint64) {
	r, names := rand.New(rand.NewPCG(s.seed, seed)), slices.Sorted(maps.Keys(flakyFaults))
	s.faulty.Inject(func(op objstore.Op, _ string) objstore.Fault {
		name := names[r.IntN(len(names))]
		if f := flakyFaults[name]; r.IntN(flakyOneIn) == 0 && (op.Changes() || !f.Late && !f.Repeat) {
			return s.hit(name, f)
		}
		return objstore.Fault{}
	})
}

// harassStore alternates between calm and faults, but for the rests. Late and repeated requests arrive at the end of the next calm, so they
// may follow a sweep.
func (l *load) harassStore() {
	s, r := l.store, rand.New(rand.NewPCG(l.seed, 11000))
	spell := func() { pause.For(l.ctx, longestSpell/8+time.Duration(r.Int64N(int64(longestSpell*7/8)))) }
	for n := r.IntN(4); ; n++ {
		spell()
		spell()
		s.faulty.Deliver(context.Background()) // nobody waits for the results
		switch {
		case l.ctx.Err() != nil:
			return
		case !l.sending.Load():
			continue
		case n%4 == 0:
			s.lasting(outage, objstore.Fault{Err: objstore.ErrInjected})
		case n%4 == 2:
			s.lasting(hang, objstore.Fault{Hang: true})
		default:
			s.flaky(r.Uint64())
			spell()
		}
		spell()
		s.faulty.Heal()
	}
}

// reread repeatedly reads the committed output of the transactions from its beginning.
func (l *load) reread() {
	for n := 0; l.ctx.Err() == nil; n++ {
		x := newTally()
		ctx, cancel := context.WithTimeout(l.ctx, rereadFor)
		l.watch(ctx, x, kgo.Rack(rackOf(n%4)))
		cancel()
		for _, what := range l.transfers.checkPrefix(x) {
			l.t.Errorf("consumer of committed records from the beginning: %s", what)
		}
		l.store.reread.Add(int64(len(x.copies[0]) + len(x.copies[1])))
	}
}

// checkPrefix returns what is wrong with the copies that a consumer has received before it stopped.
func (x *transfers) checkPrefix(got *tally) []string {
	wrong, wanted := got.strange, 0
	for _, last := range got.last {
		wanted += last/transferPartitions + 1
	}
	if n := len(got.copies[0]) + len(got.copies[1]); n != wanted {
		wrong = append(wrong, fmt.Sprintf("%d of the first %d copies", n, wanted))
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	for name := range got.found {
		if o := x.outcomes[name]; o == withheld || o == abortedOutcome {
			wrong = append(wrong, fmt.Sprintf("transaction %s was not committed, and is visible", name))
		}
	}
	return wrong[:min(len(wrong), 10)]
}

// awaitStoreFaults lets the load run until each fault of the store has occurred, and a backup from now on is kept. That has offsets of
// the transactions, since some are committed.
func (r *run) awaitStoreFaults() {
	s := r.load.store
	if s == nil {
		return
	}
	now := time.Now()
	if !poll.Reached(r.t.Context(), spellsWithin, func() bool { return r.t.Failed() || len(s.unseen()) == 0 && r.keepNewest(now) }) {
		r.t.Errorf("no backup is complete, or these faults of the store have not occurred: %v", s.unseen())
	}
}

// alarms are what a node logs about an object that is lost, and about a store that it must not use. No fault of the run causes that.
var alarms = regexp.MustCompile(`missing or damaged|backup is damaged|uploads and sweeps are stopped|conditional writes|sweep has skipped|restore has failed`)

func (r *run) checkAlarms(nodes []*testcluster.Server) {
	for i, s := range nodes {
		for line := range strings.Lines(s.Log()) {
			if alarms.MatchString(line) {
				r.t.Errorf("node %d: %s", i+1, line)
				break
			}
		}
	}
}
