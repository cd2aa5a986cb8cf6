package mirrorsim

import (
	"fmt"
	"slices"
	"sort"

	"github.com/chronik-io/chronik/internal/cluster/replica"
	"github.com/chronik-io/chronik/internal/cluster/replica/core"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/mirror/copier"
)

// entry is a batch in the local logs. Replicas share entries, which never change.
type entry struct {
	batch
	epoch  int32
	origin *sourceBatch         // nil for gaps, the mirror's own markers, and clients' batches
	client bool                 // written after the cut-over
	open   []copier.Transaction // after it
}

// equals reports whether two entries stand for the same batch, of which one may have fewer records.
func (e *entry) equals(o *entry) bool {
	return e == o || !e.client && !o.client && e.kind == o.kind && e.base == o.base && e.end == o.end && e.producer == o.producer &&
		(e.origin == nil) == (o.origin == nil) && (e.origin == nil || e.origin.appendedMs == o.origin.appendedMs)
}

// localLog is one replica of a partition. It keeps the entries below its start, which stand for its table of producers. So all replicas have
// an entry at the same index.
type localLog struct {
	part *part
	node *node

	entries   []*entry
	start, hw int64
	forgotten int // the producers of so many entries are forgotten (X15)

	state    *metadata.Partition // as the node has applied it; nil after a crash
	mirror   *core.Mirror
	verified int         // entries that are known to equal the leader's in this epoch, or -1
	leader   *leadership // nil on a follower
}

func (l *localLog) String() string { return fmt.Sprintf("%v on node %d", l.part.name, l.node.id) }

func (l *localLog) Start() int64         { return l.start }
func (l *localLog) End() int64           { return l.endOf(len(l.entries)) }
func (l *localLog) HighWatermark() int64 { return l.hw }

// endOf returns where the first n entries end.
func (l *localLog) endOf(n int) int64 {
	if n == 0 {
		return 0
	}
	return l.entries[n-1].end
}

// below returns the number of entries that end at or below an offset.
func (l *localLog) below(offset int64) int {
	return sort.Search(len(l.entries), func(i int) bool { return l.entries[i].end > offset })
}

func (l *localLog) EpochAt(offset int64) (int32, bool) {
	if offset < l.start || offset >= l.End() {
		return -1, false
	}
	return l.entries[l.below(offset)].epoch, true
}

func (l *localLog) EpochEnd(epoch int32) (found int32, end int64) {
	n := sort.Search(len(l.entries), func(i int) bool { return l.entries[i].epoch > epoch })
	if n == 0 || epoch > l.state.LeaderEpoch {
		return -1, -1
	}
	return l.entries[n-1].epoch, l.endOf(n)
}

// openAfter returns the transactions that are open after n entries.
func (l *localLog) openAfter(n int) []copier.Transaction {
	if n == 0 {
		return nil
	}
	return l.entries[n-1].open
}

func (l *localLog) Open() []copier.Transaction { return l.openAfter(len(l.entries)) }

func (l *localLog) stableOffset() int64 {
	if open := l.openAfter(l.below(l.hw)); len(open) > 0 {
		return max(open[0].FirstOffset, l.start)
	}
	return l.hw
}

// add appends a new entry on the leader.
func (l *localLog) add(e *entry) {
	e.open = l.Open()
	i := slices.IndexFunc(e.open, func(t copier.Transaction) bool { return t.ProducerID == e.producer })
	switch {
	case e.kind == data && e.transactional && i < 0:
		e.open = append(slices.Clip(e.open), copier.Transaction{ProducerID: e.producer, FirstOffset: e.base})
	case e.kind.marker() && i >= 0 && !(e.kind == abort && e.origin != nil && l.part.w.Mistake == abortsIgnored):
		e.open = slices.Delete(slices.Clone(e.open), i, i+1)
	}
	l.entries = append(l.entries, e)
	l.part.w.tracef("%v: appends %v in epoch %d", l, &e.batch, e.epoch)
}

func (l *localLog) truncate(n int) {
	l.entries, l.forgotten = slices.Clip(l.entries[:n]), min(l.forgotten, n) // pushes in flight share the old array
	l.hw, l.start = min(l.hw, l.End()), min(l.start, l.End())
	l.part.w.tracef("%v: truncates to %d", l, l.End())
}

// apply gives the replica its role in an image, as package replica does.
func (l *localLog) apply(im *metadata.Image, t *metadata.Topic) {
	old, p := l.state, t.Partition(l.part.name.Index)
	if old == nil || old.LeaderEpoch != p.LeaderEpoch {
		l.state, l.mirror, l.verified, l.leader = p, replica.NewView(im, t.Name, p).Mirror, -1, nil
		l.applyCutOver()
		if p.Leader == l.node.id {
			l.lead(im, t)
		}
	}
	if l.state = p; l.leader != nil {
		l.leader.copies = t.Copies(l.part.name.Index)
	}
}

// applyCutOver is X15. Nothing below the high watermark can be truncated.
func (l *localLog) applyCutOver() {
	c := l.mirror.CutOver
	if c == nil {
		return
	}
	if c.Stale(l) {
		if l.hw > c.Offset {
			return
		}
		l.part.w.note("tail truncated at the cut-over")
		l.truncate(l.below(c.Offset))
	}
	l.forget()
}

func (l *localLog) forget() {
	if c := l.mirror.CutOver; c != nil && c.Forgets(l.End()) {
		l.forgotten = len(l.entries)
	}
}

// push is what a leader sends to a follower: its log from the beginning, of which the follower takes what it lacks.
type push struct {
	epoch     int32
	entries   []*entry
	start, hw int64
}

// follow applies a push. It keeps a tail beyond the push, and truncates only where the leader has another epoch (R2).
func (l *localLog) follow(p *push) bool {
	w := l.part.w
	if !l.node.reachable() || l.state == nil || l.state.LeaderEpoch != p.epoch {
		return false
	}
	if n := len(l.entries); l.verified < 0 && n > 0 && !l.state.InISR(l.node.id) && l.state.UncleanEpoch > l.entries[n-1].epoch {
		l.truncate(0)
	}
	for i := max(l.verified, 0); i < len(p.entries); i++ {
		e := p.entries[i]
		if i < len(l.entries) && l.entries[i].epoch != e.epoch {
			if e.base < l.hw && l.state.UncleanEpoch <= l.entries[i].epoch {
				w.failf("%v has committed %v, but its leader has %v", l, &l.entries[i].batch, &e.batch)
			}
			l.truncate(i)
		}
		if i == len(l.entries) {
			if w.Mistake != lateFollowerRemembers {
				l.forget()
			}
			l.entries = append(l.entries, e)
		} else if !e.equals(l.entries[i]) {
			w.failf("%v has %v, and its leader has %v in the same epoch", l, &l.entries[i].batch, &e.batch)
		}
	}
	if w.Mistake != lateFollowerRemembers {
		l.forget()
	}
	l.verified = max(l.verified, len(p.entries))
	l.hw = max(l.hw, min(p.hw, l.endOf(l.verified)))
	l.start = max(l.start, min(p.start, l.hw))
	return true
}

// crash loses what was not durable: the high watermark, and a leader's latest appends.
func (l *localLog) crash() {
	w := l.part.w
	if l.leader != nil {
		if durable := max(l.leader.began, l.below(l.hw)); durable < len(l.entries) {
			l.truncate(int(w.between(int64(durable), int64(len(l.entries)))))
		}
	}
	l.hw = max(l.start, l.endOf(max(l.below(l.hw)-w.rng.IntN(4), 0)))
	l.state, l.leader = nil, nil
}
