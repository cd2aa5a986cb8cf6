package repairsim

import (
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/cluster/replica/core"
)

const (
	keys      = 5
	producers = 3
	none      = -1
)

type kind uint8

const (
	gap kind = iota
	value
	tombstone
	commit
	abort
)

// batch has one record.
type batch struct {
	kind     kind
	id, key  int
	producer int // from 1; 0 outside of transactions
}

func (b batch) data() bool   { return b.kind == value || b.kind == tombstone }
func (b batch) marker() bool { return b.kind == commit || b.kind == abort }

// slot is an offset of a log.
type slot struct {
	batch
	epoch    int32
	first    int64 // the entry of an abort marker in the index of aborted transactions, or none
	begins   bool  // a segment begins here
	bad      bool  // only the checker may read the batch
	listLost bool  // only the checker may read first
	written  batch // what the client wrote, for the checker
}

func (s slot) String() string {
	text := [...]string{"_", fmt.Sprintf("k%d=%d", s.key, s.id), fmt.Sprintf("k%d=nil", s.key), "commit", fmt.Sprint("abort", s.first)}[s.kind]
	if s.producer != 0 {
		text += fmt.Sprint("/p", s.producer)
	}
	if s.bad {
		text += "!"
	}
	return text
}

// log is what a replica has on disk. It starts at offset 0.
type log struct {
	slots               []slot
	hw, clean, verbatim int64
	// basis is the end of the history that the gaps depend on. A shorter log is an incomplete copy.
	basis int64
	// halfway: a discard has replaced only some segments. What is hidden in the others does not fit the new markers.
	halfway bool
}

func (l *log) end() int64 { return int64(len(l.slots)) }

// Start, End, Verbatim, EpochAt and EpochEnd implement core.FollowerLog.
func (l *log) Start() int64    { return 0 }
func (l *log) End() int64      { return l.end() }
func (l *log) Verbatim() int64 { return l.verbatim }

func (l *log) EpochAt(offset int64) (epoch int32, ok bool) {
	if offset < 0 || offset >= l.end() {
		return -1, false
	}
	return l.slots[offset].epoch, true
}

func (l *log) EpochEnd(epoch int32) (found int32, end int64) {
	if l.end() == 0 || epoch > l.slots[l.end()-1].epoch {
		return -1, -1
	}
	for found = epoch; end < l.end() && l.slots[end].epoch <= epoch; end++ {
		found = l.slots[end].epoch
	}
	return found, end
}

func (l *log) clone() *log {
	c := *l
	c.slots = slices.Clone(l.slots)
	return &c
}

// common returns the end of the history that two logs share.
func (l *log) common(o *log) (end int64) {
	for end < min(l.end(), o.end()) && l.slots[end].epoch == o.slots[end].epoch {
		end++
	}
	return end
}

// openAt returns the first offset of a producer's transaction that has no marker below end, or none.
func (l *log) openAt(producer int, end int64) int64 {
	first := int64(none)
	for i := end - 1; i >= 0; i-- {
		if s := &l.slots[i]; s.producer == producer {
			if s.marker() {
				break
			}
			first = i
		}
	}
	return first
}

// stable returns the last stable offset for a high watermark.
func (l *log) stable(hw int64) int64 {
	stable := hw
	for p := 1; p <= producers; p++ {
		if first := l.openAt(p, hw); first != none {
			stable = min(stable, first)
		}
	}
	return stable
}

func (l *log) append(s slot) {
	if s.first = none; s.kind == abort {
		s.first = l.openAt(s.producer, l.end())
	}
	s.begins = s.begins || l.end() > 0 && l.slots[l.end()-1].listLost
	l.slots = append(l.slots, s)
}

// abortOf returns the offset of the marker whose index entry covers a batch, or none.
func (l *log) abortOf(at int64) int64 {
	for i := at; i < l.end() && l.slots[at].producer != 0; i++ {
		if s := &l.slots[i]; s.kind == abort && s.producer == l.slots[at].producer && s.first != none && s.first <= at {
			return i
		}
	}
	return none
}

// settled returns a batch as K2 leaves it of its transaction.
func (l *log) settled(at int64) batch {
	b := l.slots[at].batch
	if b.data() {
		if b.producer = 0; l.abortOf(at) != none {
			return batch{}
		}
	}
	return b
}

// compact is a run of the cleaner that gets as far as stop. Like the real one, it looks up only the keys above the old clean point.
func (l *log) compact(clean, purge, stop int64) {
	var latest [keys]int64
	for i := l.clean; i < clean; i++ {
		if b := l.settled(i); b.data() {
			latest[b.key] = i
		}
	}
	l.verbatim, l.basis = max(l.verbatim, clean), max(l.basis, l.hw)
	for i := range min(stop, clean) {
		s := &l.slots[i]
		if s.batch = l.settled(i); s.data() && i < latest[s.key] || s.kind != value && i < purge {
			s.batch, s.first = batch{}, none
		}
	}
	if stop >= clean {
		l.clean = clean
	}
}

// consume returns what a read_committed consumer delivers below end. It skips a producer from an entry's first offset to the next abort marker.
func (l *log) consume(end int64) (delivered []batch) {
	var skips [producers + 1]bool
	begins := make([][producers + 1]bool, l.end())
	for i, s := range l.slots {
		if s.listLost { // no consumer gets this far until the index is derived again
			s.first = l.openAt(s.producer, int64(i))
		}
		if s.kind == abort && s.first != none {
			begins[s.first][s.producer] = true
		}
	}
	for i, s := range l.slots[:end] {
		for p, begun := range begins[i] {
			skips[p] = skips[p] || begun
		}
		if s.kind == abort {
			skips[s.producer] = false
		} else if s.data() && !skips[s.producer] {
			delivered = append(delivered, s.batch)
		}
	}
	return delivered
}

// segment returns the segment that contains an offset.
func (l *log) segment(at int64) core.Range {
	r := core.Range{From: at, To: at + 1}
	for r.From > 0 && !l.slots[r.From].begins {
		r.From--
	}
	for r.To < l.end() && !l.slots[r.To].begins {
		r.To++
	}
	return r
}

func (l *log) listLost(segment core.Range) bool { return l.slots[segment.From].listLost }

// damage returns the damaged ranges. None spans two segments.
func (l *log) damage() (all []core.Range) {
	for i := range l.end() {
		switch s := &l.slots[i]; {
		case !s.bad:
		case i > 0 && l.slots[i-1].bad && !s.begins:
			all[len(all)-1].To++
		default:
			all = append(all, core.Range{From: i, To: i + 1})
		}
	}
	return all
}
