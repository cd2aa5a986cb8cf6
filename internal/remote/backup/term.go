package backup

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/remote/backup/catalog"
	"github.com/chronik-io/chronik/internal/remote/backup/steps"
)

// term is one period as the controller. It implements steps.Controller.
type term struct {
	*Director
	ctx context.Context

	patrolling sync.Once
	replaced   time.Time // when the patrol, which alone uses it, last replaced a backup that was damaged

	// Only Run uses these.
	retry     time.Duration // the pause after the last failure
	retryAt   time.Time     // no scheduled backup begins before
	restoring bool          // a whole restore has run since the last backup
	records   bool          // the patrol has been woken since the metadata can record damage
	began     int           // suspicions.generation when the running backup began

	// Director.mu guards these.
	known     suspicions
	publishAt time.Time
	roomAt    time.Time     // a full store causes no sweep before
	askAgain  time.Duration // the last wait for the nodes' retentions
	requested *attempt      // has not begun
	attempts  jobs[*attempt]
	checks    jobs[*check]
	checking  int                                  // how many of the checks run
	described map[catalog.ID]chronikapi.BackupInfo // from the descriptors of the backups in the metadata
}

// attempt is a backup that clients may wait for.
type attempt struct {
	author metadata.Author
	done   chan struct{} // closed when the fields below are set

	backup          *catalog.Descriptor
	err, publishErr error
}

func (d *Director) newTerm(ctx context.Context, _ uint64) *term {
	t := &term{Director: d, ctx: ctx, known: newSuspicions(), described: map[catalog.ID]chronikapi.BackupInfo{}}
	unrepaired := t.known.inherit(t.Image())
	d.mu.Lock()
	defer d.mu.Unlock()
	d.stats = d.stats.counts()
	d.stats.Unrepaired = unrepaired
	return t
}

// work does what is due, and returns when to call it again.
func (t *term) work() time.Time {
	now, im := time.Now(), t.Image()
	stamp := t.o.Clock.Now()
	at, ok := scheduled(im, t.o.Interval, stamp)
	if ok {
		at = now.Add(at.Sub(stamp))
	}
	if t.restoring = t.restoring || im.WholeRestore() != nil; t.restoring && ok {
		at = now
	}
	if at.Before(t.retryAt) {
		at = t.retryAt
	}
	t.mu.Lock()
	requested, publishAt := t.requested != nil, t.publishAt
	t.mu.Unlock()
	switch {
	case t.ctx.Err() != nil:
		return now.Add(publishInterval) // Lead wakes Run
	case !publishAt.After(now) && !requested:
		_ = t.publish(t.ctx) // it logs the error
		return now
	case requested, ok && !at.After(now):
		_ = holding(t.ctx, t.taking, t.take) // it fails only with the term
		return now
	case ok && at.Before(publishAt):
		return at
	}
	return publishAt
}

// take takes one backup, for all clients that wait for one.
func (t *term) take() error {
	t.mu.Lock()
	a := t.requested
	t.requested = nil
	t.mu.Unlock()
	if a == nil {
		a = &attempt{done: make(chan struct{})}
	}
	t.began = t.generationNow()
	began, o := time.Now(), t.options()
	o.Progress = func(p steps.Progress) { t.update(func(s *Stats) { s.Running, s.Began = &p, began }) }
	o.Sleep = t.yielding(began)
	if a.backup, a.err = steps.Take(metalog.WithAuthor(t.ctx, a.author), o); a.err == nil {
		a.publishErr = t.publish(t.ctx)
	}
	if t.ctx.Err() == nil {
		t.record(a)
		t.makeRoom()
		close(a.done)
	}
	return nil
}

// record counts and logs the outcome of an attempt, and delays the next one after a failure.
func (t *term) record(a *attempt) {
	before := t.Stats().Err
	t.update(func(s *Stats) {
		switch s.Running, s.Err = nil, a.err; {
		case a.err != nil:
			s.Failed++
		case a.backup.Complete:
			s.Last, s.Complete = a.backup, s.Complete+1
		default:
			s.Last, s.Incomplete = a.backup, s.Incomplete+1
		}
	})
	if a.err != nil {
		t.retry = min(max(2*t.retry, firstRetry), longestRetry)
		if t.retryAt = time.Now().Add(t.shortened(t.retry, 0)); before == nil || t.retry == longestRetry && rootCause(before) != rootCause(a.err) {
			t.o.Logger.Warn("cannot take a backup; retrying", "error", a.err)
		}
		return
	}
	b := a.backup
	t.retry, t.restoring = 0, false
	log := t.o.Logger.With("backup", b.ID.Number, "topics", b.Topics, "groups", b.Groups, "bytes", b.Bytes, "duration_ms", b.Finished.Sub(b.Time).Milliseconds())
	if b.Complete {
		log.Info("backup taken")
	} else {
		log.Warn("backup is incomplete", "partitions", b.GapCount, "topic", b.Gaps[0].Topic, "partition", b.Gaps[0].Partition, "reason", b.Gaps[0].Reason)
	}
}

// rootCause returns the text of the innermost error, which lacks the name of the attempt.
func rootCause(err error) string {
	for {
		inner, ok := err.(interface{ Unwrap() error })
		if !ok || inner.Unwrap() == nil {
			return err.Error()
		}
		err = inner.Unwrap()
	}
}

// update changes the statistics, unless the term has ended.
func (t *term) update(change func(*Stats)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.ctx.Err() == nil {
		change(&t.stats)
	}
}

// publish runs steps.Publish, and schedules its next run.
func (t *term) publish(ctx context.Context) error {
	err := holding(ctx, t.publishing, func() error { return steps.Publish(ctx, t.options()) })
	wait := min(t.shortened(publishInterval, 0), max(t.o.Retention, time.Second))
	if err != nil {
		if wait = t.shortened(longestRetry/4, 0); t.ctx.Err() == nil && t.Stats().PublishErr == nil {
			t.o.Logger.Warn("cannot update the list of backups in the store; retrying", "error", err)
		}
	}
	t.update(func(s *Stats) {
		if s.ExpiryPaused == "" {
			t.askAgain = 0
		} else if err == nil { // after a restart of the cluster, the other nodes answer within moments
			t.askAgain = min(max(2*t.askAgain, time.Second), wait)
			wait = t.askAgain
		}
		s.PublishErr, t.publishAt = err, time.Now().Add(wait)
	})
	t.suspecting(func(w *suspicions) { // backups have come or gone, and topics may have been deleted
		if len(w.damaged) > 0 {
			w.lastCopyAt = time.Now()
		}
	})
	t.makeRoom()
	t.Wake()
	return err
}

func (t *term) options() steps.Options {
	return steps.Options{Store: t.o.Store, Controller: t, Owner: t.o.Owner, Nodes: t.o.Nodes, Now: t.o.Clock.Now, Sleep: pause.For, Random: rand.Uint64,
		Vet: t.vet, Parallel: parallel, Limit: t.shortened(steps.Limit, 20*time.Second), Patience: t.shortened(steps.Patience, 5*time.Second)}
}

func parallel(n int, fn func(int)) {
	var wg sync.WaitGroup
	for i := range n {
		wg.Go(func() { fn(i) })
	}
	wg.Wait()
}

// Image implements steps.Controller.
func (t *term) Image() *metadata.Image { return t.o.Controller.Image() }

// Settings implements steps.Controller.
func (t *term) Settings(im *metadata.Image, topic *metadata.Topic) map[string]string {
	all, layers := config.TopicSettings(), t.o.Layers(im, topic.Name)
	values := make(map[string]string, len(all))
	for i := range all {
		value, _ := config.Topic(&all[i], layers)
		values[all[i].Name] = *value
	}
	return values
}

// Commit implements steps.Controller. ctx has no deadline, so the outcome is unknown only if the term ends.
func (t *term) Commit(ctx context.Context, b metadata.Backup) error {
	t.suspecting(func(w *suspicions) { // its heads were vetted against the damage that was known then
		w.passed[catalog.IDOf(&b)] = t.began
	})
	return t.o.Controller.CommitBackup(ctx, b, func(im *metadata.Image) error {
		if im.WholeRestore() != nil {
			return steps.ErrRestoring
		}
		return t.ctx.Err()
	})
}

// Expire implements steps.Controller.
func (t *term) Expire(ctx context.Context) error {
	retention, known := t.retention(ctx)
	if !known {
		return nil
	}
	ctx = metalog.WithAuthor(ctx, metadata.Author{})
	return t.o.Controller.ExpireBackups(ctx, t.withDelay(retention.Milliseconds()), t.lastIntact(t.Image())...)
}
