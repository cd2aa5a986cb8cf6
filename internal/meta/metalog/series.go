package metalog

import (
	"context"
	"iter"
)

// Series runs several operations so that their proposals enter the log together and in order, and share one commit. Each proposal still
// succeeds or fails alone. One goroutine calls Add for each operation, then Submit, then Wait. The zero value is ready to use.
type Series struct {
	log         *Log
	first, last *proposal
	paused      []func() (struct{}, bool) // resume the operations that have proposed
}

type seriesKey struct{}

// seriesPlace is the place of one operation in a Series.
type seriesPlace struct {
	series *Series
	pause  func(struct{}) bool // nil once the operation has proposed
}

// Add runs op until it returns, or until its first call of Propose with the context that it gets. op must make that call on its own
// goroutine and hold no lock during it. Further proposals of op are not part of the series. All must go to the same Log.
func (s *Series) Add(ctx context.Context, op func(ctx context.Context)) {
	resume, _ := iter.Pull(func(pause func(struct{}) bool) {
		op(context.WithValue(ctx, seriesKey{}, &seriesPlace{series: s, pause: pause}))
	})
	if _, paused := resume(); paused {
		s.paused = append(s.paused, resume)
	}
}

// joinSeries adds p to the series of ctx and returns during Wait. It returns false at once if p is not part of a series.
func (l *Log) joinSeries(ctx context.Context, p *proposal) bool {
	place, _ := ctx.Value(seriesKey{}).(*seriesPlace)
	if place == nil || place.pause == nil {
		return false
	}
	s, pause := place.series, place.pause
	place.pause = nil
	if s.first == nil {
		s.log, s.first = l, p
	} else {
		s.last.next = p
	}
	s.last = p
	pause(struct{}{})
	return true
}

// Submit queues the proposals. Those that are made after it has returned follow them.
func (s *Series) Submit(ctx context.Context) {
	if s.first == nil {
		return
	}
	if err := s.log.enqueue(ctx, s.first); err != nil {
		for p := s.first; p != nil; p = p.next {
			p.finish(0, err)
		}
	}
}

// Wait runs the operations to their ends.
func (s *Series) Wait() {
	for _, resume := range s.paused {
		resume()
	}
}
