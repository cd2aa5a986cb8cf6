package metalog

import (
	"sort"
	"sync"

	"github.com/chronik-io/chronik/internal/storage/wal"
)

// indexed is a WAL record of entries with its first offset and the time of writing in Unix milliseconds.
type indexed struct {
	first int64
	ms    int64
	ref   wal.Ref
}

// index finds the WAL record that contains an offset. A commit takes at least 4 KiB on disk and adds at most one record, so the index
// takes at most 1/100 of the size of the history. The owner writes it and any goroutine reads it; mu guards all fields.
type index struct {
	mu   sync.Mutex
	recs []indexed
}

// add appends a record and removes the records that start at or after its first offset: their entries were truncated.
func (x *index) add(r indexed) {
	x.mu.Lock()
	x.cutLocked(r.first)
	x.recs = append(x.recs, r)
	x.mu.Unlock()
}

// cut removes the records that start at or after an offset.
func (x *index) cut(to int64) {
	x.mu.Lock()
	x.cutLocked(to)
	x.mu.Unlock()
}

func (x *index) cutLocked(to int64) {
	n := len(x.recs)
	for n > 0 && x.recs[n-1].first >= to {
		n--
	}
	x.recs = x.recs[:n]
}

func (x *index) clear() {
	x.mu.Lock()
	x.recs = nil
	x.mu.Unlock()
}

// find returns the record that contains an offset and the first offset of the next record, where reading must stop; -1 if there is none.
func (x *index) find(offset int64) (rec indexed, next int64, ok bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	i := sort.Search(len(x.recs), func(i int) bool { return x.recs[i].first > offset }) - 1
	if i < 0 {
		return indexed{}, 0, false
	}
	if i+1 < len(x.recs) {
		return x.recs[i], x.recs[i+1].first, true
	}
	return x.recs[i], -1, true
}

// start returns the first indexed offset.
func (x *index) start() (int64, bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if len(x.recs) == 0 {
		return 0, false
	}
	return x.recs[0].first, true
}

// endOf returns the end of the entries that are in commits up to seq, and the time at which the last of them was written.
func (x *index) endOf(seq uint64) (end, ms int64, ok bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	i := sort.Search(len(x.recs), func(i int) bool { return x.recs[i].ref.Seq > seq })
	if i == len(x.recs) {
		return 0, 0, false // the index does not know the end of the last record
	}
	if i > 0 {
		ms = x.recs[i-1].ms
	}
	return x.recs[i].first, ms, true
}

// recycle removes the records in commits up to seq.
func (x *index) recycle(seq uint64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	i := sort.Search(len(x.recs), func(i int) bool { return x.recs[i].ref.Seq > seq })
	x.recs = append([]indexed(nil), x.recs[i:]...)
}
