package partition

import (
	"fmt"
	"sort"

	"github.com/chronik-io/chronik/internal/storage/segment"
)

// indexAborted writes the aborted transactions whose markers are about to move to segments, and syncs them. segs are all segments, and from is
// the segment end so far. Store.maint is held.
func (l *Log) indexAborted(segs []*segment.Segment, from, to int64) error {
	l.mu.Lock()
	var ended []segment.Aborted
	if t := l.producers; t != nil {
		for _, e := range t.ended[t.endedBelow(from):t.endedBelow(to)] {
			if e.aborted && e.first >= 0 {
				ended = append(ended, segment.Aborted{Producer: e.producer, First: e.first, Marker: e.marker, Stable: e.stable})
			}
		}
	}
	l.mu.Unlock()
	for len(ended) > 0 {
		i := segment.Find(segs, ended[0].Marker)
		n := len(ended)
		if i+1 < len(segs) {
			n = sort.Search(n, func(k int) bool { return ended[k].Marker >= segs[i+1].Base })
		}
		if err := segs[i].WriteAborted(l.store.fs, ended[:n]); err != nil {
			return fmt.Errorf("write aborted transactions of %s: %w", segs[i].Path, err)
		}
		ended = ended[n:]
	}
	return nil
}

// abortedIn is segment.Segment.AbortedIn for readers.
func (l *Log) abortedIn(s *segment.Segment, from, end int64) (found []AbortedTransaction, done bool, err error) {
	if _, err := l.examine(s); err != nil && !isDamage(err) { // the next segment and its list may be missing
		return nil, false, err
	}
	listed, done, err := s.AbortedIn(l.store.fs, from, end)
	if isDamage(err) && !KnownDamage(err) {
		err = worse(err, l.scanSegment(l.store.context(), s, true))
	}
	for _, e := range listed {
		found = append(found, AbortedTransaction{ProducerID: e.Producer, FirstOffset: e.First, marker: e.Marker})
	}
	return found, done, err
}
