package core

import "slices"

// Tail is the end of a log in memory: all uncommitted entries and the most recent committed ones. A copy stays valid while the core continues,
// because entries in memory are never overwritten.
type Tail struct {
	base  Position // before the first entry in memory
	ents  []Entry
	bytes int64
}

// Start returns the offset of the first entry in memory.
func (t *Tail) Start() int64 { return t.base.End }

// End returns the offset after the last entry.
func (t *Tail) End() int64 { return t.base.End + int64(len(t.ents)) }

func (t *Tail) last() Position {
	p, _ := t.at(t.End())
	return p
}

// at returns the position before offset end, if it is in memory.
func (t *Tail) at(end int64) (Position, bool) {
	if end == t.base.End {
		return t.base, true
	}
	if end < t.base.End || end > t.End() {
		return Position{}, false
	}
	e := &t.ents[end-t.base.End-1]
	return Position{End: end, Epoch: e.Epoch, Hash: e.Hash}, true
}

func (t *Tail) get(offset int64) *Entry { return &t.ents[offset-t.base.End] }

func (t *Tail) append(e Entry) {
	t.ents = append(t.ents, e)
	t.bytes += e.Size()
}

// cut removes the entries from an offset on. It copies the others, so that earlier copies of the tail stay valid.
func (t *Tail) cut(to int64) {
	n := to - t.base.End
	for i := range t.ents[n:] {
		t.bytes -= t.ents[int(n)+i].Size()
	}
	t.ents = slices.Clone(t.ents[:n])
}

// trim drops the oldest groups below an offset while the tail exceeds maxBytes. It never splits a group, because replication starts at the
// tail's base.
func (t *Tail) trim(below, maxBytes int64) {
	cut, bytes, left := 0, t.bytes, t.bytes
	for n := 0; left > maxBytes && n < len(t.ents) && t.base.End+int64(n) < below; n++ {
		left -= t.ents[n].Size()
		if !t.ents[n].More {
			cut, bytes = n+1, left
		}
	}
	if cut == 0 {
		return
	}
	t.base, _ = t.at(t.base.End + int64(cut))
	t.ents, t.bytes = t.ents[cut:], bytes
}

// Slice returns whole groups from an offset in memory up to limit: about maxBytes, and at least one group if there is one.
func (t *Tail) Slice(from, limit int64, maxBytes int64) []Entry {
	i := from - t.base.End
	n := groupsWithin(t.ents[i:limit-t.base.End], maxBytes)
	return t.ents[i : i+int64(n) : i+int64(n)]
}

// groupsWithin returns the number of leading entries that form whole groups of about maxBytes, at least one group.
func groupsWithin(ents []Entry, maxBytes int64) int {
	n, size := 0, int64(0)
	for i := range ents {
		size += ents[i].Size()
		if size > maxBytes && n > 0 {
			break
		}
		if !ents[i].More {
			n = i + 1
		}
	}
	return n
}

// lineageFork returns the largest offset up to which two logs can be equal, according to the epochs of their entries.
func lineageFork(a []EpochSpan, aEnd int64, b []EpochSpan, bEnd int64) int64 {
	i := 0
	for i < len(a) && i < len(b) && a[i] == b[i] {
		i++
	}
	end := func(l []EpochSpan, logEnd int64) int64 {
		if i < len(l) {
			return l[i].Start
		}
		return logEnd
	}
	return min(end(a, aEnd), end(b, bEnd))
}
