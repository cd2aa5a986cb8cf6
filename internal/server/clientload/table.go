package clientload

import (
	"cmp"
	"hash/maphash"
	"slices"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

// period is how long counts are added up. A list covers the current period and the one before.
const period = 5 * time.Second

const (
	sets           = 64
	clientsInSet   = 64
	sendersInSet   = 16
	listedOfSender = 100 // further client IDs of a sender are listed as one sum, so that a flood of them stands out
)

// Table holds the recent load of a node's clients.
type Table struct {
	seed                   maphash.Seed // random, so that nobody can choose names that share a set
	clients, senders, rest [sets]set

	mu           sync.Mutex // guards the times, and keeps a period from ending during a list
	began, older time.Time  // when the current period and the one before began
}

// set holds the entries whose keys have the same hash modulo sets.
type set struct {
	mu             sync.Mutex // guards the entries
	current, older []entry
}

type entry struct {
	hash uint64
	rank int64 // the weight, plus the rank of the entry that it has replaced
	key  key
	load load
}

// New returns an empty table.
func New(now time.Time) *Table { return &Table{seed: maphash.MakeSeed(), began: now, older: now} }

func (t *Table) add(k key, l *load) {
	h := maphash.Comparable(t.seed, k)
	t.clients[h%sets].add(h, k, l, clientsInSet, func(k key, l *load) { // the locks of sets are taken in this order
		h := maphash.Comparable(t.seed, k.sender())
		t.senders[h%sets].add(h, k.sender(), l, sendersInSet, func(_ key, l *load) {
			t.rest[h%sets].add(0, key{others: true}, l, 1, nil)
		})
	})
}

// add adds a load to the entry of a key. If the set is full, it passes another entry to evict and reuses its memory.
func (s *set) add(hash uint64, k key, l *load, most int, evict func(key, *load)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var e, lowest *entry
	for i := 0; i < len(s.current) && e == nil; i++ {
		if c := &s.current[i]; c.hash == hash && c.key == k {
			e = c
		} else if lowest == nil || c.rank < lowest.rank {
			lowest = c
		}
	}
	switch {
	case e != nil:
	case len(s.current) < most:
		s.current = append(s.current, entry{hash: hash, key: k})
		e = &s.current[len(s.current)-1]
	default:
		e = lowest
		evict(e.key, &e.load)
		e.hash, e.key, e.load = hash, k, load{topics: e.load.topics[:0]}
	}
	e.rank += l.weight(false)
	e.load.add(l)
}

// each calls f with each set locked in turn. An entry that is evicted meanwhile may be seen twice, but is never missed.
func (t *Table) each(f func(*set)) {
	for _, tier := range []*[sets]set{&t.clients, &t.senders, &t.rest} {
		for i := range tier {
			tier[i].mu.Lock()
			f(&tier[i])
			tier[i].mu.Unlock()
		}
	}
}

// Advance begins a new period if it is due. Call it about once a second, after the meters have been flushed.
func (t *Table) Advance(now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if now.Sub(t.began) >= period {
		t.older, t.began = t.began, now
		t.each(func(s *set) { s.older, s.current = s.current, nil })
	}
}

// List fills in the clients of a response, in no order: all, or those of a topic.
func (t *Table) List(now time.Time, topic string, resp *chronikapi.ListClientsResponse) {
	loads := map[key]*load{}
	sum := func(k key, l *load) {
		if loads[k] == nil {
			loads[k] = &load{}
		}
		loads[k].add(l)
	}
	t.mu.Lock()
	resp.WindowMs = max(now.Sub(t.older), time.Second).Milliseconds()
	t.each(func(s *set) {
		for _, entries := range [][]entry{s.older, s.current} {
			for i := range entries {
				sum(entries[i].key, &entries[i].load)
			}
		}
	})
	t.mu.Unlock()
	var keys []key
	for k, l := range loads {
		if topic == "" || l.narrow(topic) {
			keys = append(keys, k)
			continue
		}
		if delete(loads, k); l.moreTopics {
			resp.Unchecked++
		}
	}
	slices.SortFunc(keys, func(a, b key) int { return cmp.Compare(loads[b].weight(topic != ""), loads[a].weight(topic != "")) })
	listed := map[key]int{}
	for _, k := range keys {
		if listed[k.sender()]++; !k.others && listed[k.sender()] > listedOfSender {
			sum(k.sender(), loads[k])
			delete(loads, k)
		}
	}
	for k, l := range loads {
		resp.Clients = append(resp.Clients, l.export(k))
	}
}

// Size returns upper bounds for the clients that List returns, and for their topics together.
func (t *Table) Size() (clients, topics int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.each(func(s *set) {
		for _, entries := range [][]entry{s.older, s.current} {
			clients += len(entries)
			for i := range entries {
				topics += len(entries[i].load.topics)
			}
		}
	})
	return clients, topics
}
