package mirror

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/mirror/fetcher"
	"github.com/chronik-io/chronik/internal/uuid"
)

const (
	// gatherWait is how long the leaders have to report. The partitions of a slower one are shown as unknown.
	gatherWait = 500 * time.Millisecond
	// Rates are measured over one to two rateWindow, and are unknown for less than minRateWindow.
	rateWindow    = 5 * time.Second
	minRateWindow = 200 * time.Millisecond
)

type partitionKey struct {
	topic     uuid.UUID
	partition int32
}

// known is what the leaders of a read-only partition have reported to this controller.
type known struct {
	fetcher.Progress // the last report
	leader           int32
	// current is set if the partition's present leader has answered the last question.
	current bool
	// These outlast a leader, whose successor may never reach the source. The times are zero while they are unknown.
	sourceEnd            int64
	sourceAt, caughtUpAt time.Time
	watchedSince         time.Time // the first sourceAt
	grew                 change    // of sourceEnd, the latest
	skippedBefore        int64     // by earlier leaders

	older, newer, latest sample
}

// sample is a partition's counters at one time.
type sample struct {
	at                  time.Time
	bytes, records, lag int64
}

// reported is false if no leader has ever answered.
func (k *known) reported() bool { return !k.TopicID.IsZero() }

// lag returns the last known lag, if there is one.
func (k *known) lag() (int64, bool) {
	return max(0, k.sourceEnd-k.HighWatermark), !k.sourceAt.IsZero()
}

// update takes a report that a leader has made at about now.
func (k *known) update(now time.Time, leader int32, p *fetcher.Progress) {
	if leader != k.leader || p.Bytes < k.Bytes || p.Skipped < k.Skipped { // the counters have restarted
		k.skippedBefore += k.Skipped
		k.older, k.newer = sample{}, sample{}
	}
	k.Progress, k.leader, k.current = *p, leader, true
	if p.SourceAgeMs != fetcher.None {
		at := now.Add(-time.Duration(p.SourceAgeMs) * time.Millisecond)
		if k.sourceAt.IsZero() {
			k.watchedSince = at
		} else if p.SourceEnd > k.sourceEnd {
			k.grew = change{k.sourceAt, at}
		}
		k.sourceEnd, k.sourceAt = p.SourceEnd, at
	}
	if p.BehindMs != fetcher.None {
		k.caughtUpAt = now.Add(-time.Duration(p.BehindMs) * time.Millisecond)
	}
	lag, ok := k.lag()
	if !ok {
		return
	}
	k.latest = sample{now, p.Bytes, p.Records, lag}
	switch {
	case k.newer.at.IsZero():
		k.older, k.newer = k.latest, k.latest
	case now.Sub(k.newer.at) >= rateWindow:
		k.older, k.newer = k.newer, k.latest
	}
}

// rate is a change per second.
type rate struct{ bytes, records, gain float64 }

// rate returns how fast the partition is copied, and how fast its lag shrinks.
func (k *known) rate() (rate, bool) {
	d := k.latest.at.Sub(k.older.at)
	if !k.current || k.older.at.IsZero() || d < minRateWindow {
		return rate{}, false
	}
	per := func(n int64) float64 { return float64(n) / d.Seconds() }
	return rate{per(k.latest.bytes - k.older.bytes), per(k.latest.records - k.older.records), per(k.older.lag - k.latest.lag)}, true
}

// survey is the progress of all read-only partitions at one time. It is immutable.
type survey struct {
	image      *metadata.Image
	began, at  time.Time
	partitions map[partitionKey]known
}

// of returns what is known of a partition; the zero value is nothing.
func (s *survey) of(t *metadata.Topic, n int) known {
	return s.partitions[partitionKey{t.ID, int32(n)}]
}

// surveyor asks the leaders. Callers that wait at the same time share one survey.
type surveyor struct {
	image   func() *metadata.Image
	leaders Leaders
	turn    chan struct{} // capacity 1: held during a survey
	last    atomic.Pointer[survey]
}

func newSurveyor(image func() *metadata.Image, leaders Leaders) *surveyor {
	s := &surveyor{image: image, leaders: leaders, turn: make(chan struct{}, 1)}
	s.last.Store(&survey{})
	return s
}

// take returns a survey that has begun after the call. It takes at most twice gatherWait.
func (s *surveyor) take(ctx context.Context) (*survey, error) {
	asked := time.Now()
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	last := s.last.Load()
	if last.began.After(asked) {
		return last, nil
	}
	next := &survey{image: s.image(), began: time.Now(), partitions: map[partitionKey]known{}}
	leaders := next.carryOver(last)
	var mu sync.Mutex // guards next.partitions
	var wg sync.WaitGroup
	asking, cancel := context.WithTimeout(ctx, gatherWait)
	defer cancel()
	for node := range leaders {
		wg.Go(func() {
			if reports, err := s.leaders.Progress(asking, node, fetcher.Query{}); err == nil {
				mu.Lock()
				defer mu.Unlock()
				next.add(time.Now(), node, reports)
			}
		})
	}
	wg.Wait()
	if err := ctx.Err(); err != nil { // the leaders have not had their time
		return nil, err
	}
	next.at = time.Now()
	s.last.Store(next)
	return next, nil
}

// carryOver keeps what an earlier survey knew of the partitions that are still read-only, and returns their leaders.
func (s *survey) carryOver(last *survey) map[int32]bool {
	leaders := map[int32]bool{}
	for t := range s.image.ClientTopics() {
		if !t.ReadOnly() {
			continue
		}
		for n, p := range t.Partitions {
			if !p.ReadOnly() {
				continue
			}
			k := last.of(t, n)
			k.current = false
			s.partitions[partitionKey{t.ID, int32(n)}] = k
			if p.Leader != metadata.NoLeader {
				leaders[p.Leader] = true
			}
		}
	}
	return leaders
}

// add takes a node's reports on the partitions that it leads according to the survey's image.
func (s *survey) add(now time.Time, node int32, reports []fetcher.Progress) {
	for i := range reports {
		p := &reports[i]
		key := partitionKey{p.TopicID, p.Partition}
		if k, ok := s.partitions[key]; ok && s.image.TopicByID(p.TopicID).Partitions[p.Partition].Leader == node {
			k.update(now, node, p)
			s.partitions[key] = k
		}
	}
}

// caughtUp returns, for X8's record, the time from which each topic of a mirror counts as behind. It leaves out topics of which a partition
// has not reported.
func (s *survey) caughtUp(mirror uuid.UUID) map[uuid.UUID]int64 {
	times := map[uuid.UUID]int64{}
	for t := range s.image.MirrorTopics(mirror) {
		for n := range t.Partitions {
			k := s.of(t, n)
			if !k.current || k.SinceMs <= 0 {
				delete(times, t.ID)
				break
			}
			if n == 0 || k.SinceMs < times[t.ID] {
				times[t.ID] = k.SinceMs
			}
		}
	}
	return times
}
