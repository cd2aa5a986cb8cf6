package mirror

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/remote/mirror/promotion"
	"github.com/chronik-io/chronik/internal/remote/mirror/reconcile"
	"github.com/chronik-io/chronik/internal/remote/mirror/source"
	"github.com/chronik-io/chronik/internal/uuid"
)

const (
	// probeTimeout bounds the question whether the source answers, passTimeout one pass of X11, and recordTimeout the record of X8.
	probeTimeout  = 10 * time.Second
	passTimeout   = 5 * time.Minute
	recordTimeout = 10 * time.Second
	// passWait is how long a request waits for the topics that it has ordered. They are created all the same if it takes longer.
	passWait = 5 * time.Second
	// firstRetry is the pause after a pass has failed. It doubles up to reconcileInterval.
	firstRetry = time.Second
)

// watch is the work for one mirror during one term.
type watch struct {
	d          *Director
	id         uuid.UUID
	spec       source.Spec
	log        *slog.Logger
	began      time.Time
	stop       context.CancelFunc
	rounds     *runner
	reconciler *reconciler
	due        chan struct{} // capacity 1: a pass of X11 is wanted now
	firstPass  chan struct{} // closed when the first pass has ended

	mu       sync.Mutex // guards the fields below
	seen     observations
	nextPass chan struct{} // closed when the next pass to begin has ended
	askers   []asker       // the latest first
}

// observations are what a watch has learned from the source. Maps and slices in them are replaced, never changed.
type observations struct {
	probed    bool // false before the first probe, and while the source is not needed
	answered  time.Time
	sourceErr error
	users     sourceUsers

	reconciled   time.Time
	report       reconcile.Report
	reconcileErr error
	shareGroups  int  // that the mirror selects
	sharesListed bool // in this term

	moved     map[uuid.UUID]movedTopic // by writable topic
	lacking   map[string]bool          // the read-only topics that no broker of the source knows
	recreated map[uuid.UUID]bool       // the topics that have halted as missing, and whose name the source has with a new id
}

func (o *observations) source() string {
	switch {
	case !o.probed:
		return chronikapi.SourceUnknown
	case o.sourceErr != nil:
		return chronikapi.SourceUnreachable
	}
	return chronikapi.SourceReachable
}

// startWatch starts the work for a mirror.
func (d *Director) startWatch(t *term, m *metadata.Mirror) *watch {
	ctx, stop := context.WithCancel(t.ctx)
	w := &watch{d: d, id: m.ID, spec: source.SpecOf(m), log: d.o.Logger.With("mirror", m.Name), began: time.Now(), stop: stop,
		due: make(chan struct{}, 1), firstPass: make(chan struct{})}
	w.nextPass = w.firstPass
	w.reconciler = d.newReconciler(m.ID)
	w.rounds = newRunner(runnerOptions{Mirror: m.ID, Term: t.epoch, Image: d.image, Source: &clientReader{client: w.client}, Leaders: d.o.Leaders,
		Offsets: d.o.Offsets, Reconcile: w.reconcile, CutOver: w.closeTopics, Interval: d.interval(roundInterval), Logger: w.log,
		Promotion: promotion.Options{QuietMs: max(1, d.interval(quietTime).Milliseconds()),
			GiveUpMs: max(d.interval(giveUpTime), giveUpTime/6).Milliseconds(), LapseMs: max(d.interval(lapseTime), lapseTime/5).Milliseconds()}})
	d.Go(func() { w.rounds.Run(ctx) })
	d.Go(func() { w.followSettings(ctx) })
	d.Go(func() { w.followSource(ctx) })
	d.Go(func() { w.followProgress(ctx, t.surveyor) })
	return w
}

func (w *watch) client() *source.Client { return w.d.o.Sources.Client(w.spec) }

func (w *watch) observed() observations {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.seen
}

// observe changes the observations, and returns the former ones.
func (w *watch) observe(change func(o *observations)) observations {
	w.mu.Lock()
	defer w.mu.Unlock()
	before := w.seen
	change(&w.seen)
	return before
}

// followSettings repeats X11.
func (w *watch) followSettings(ctx context.Context) {
	for retry := firstRetry; ; {
		w.mu.Lock()
		done := w.nextPass
		w.nextPass = make(chan struct{})
		w.mu.Unlock()
		err := w.reconcile(ctx)
		close(done)
		wait := reconcileInterval
		if err != nil {
			wait, retry = retry, min(2*retry, reconcileInterval)
		} else {
			retry = firstRetry
			w.readUsers(ctx)
			w.countShareGroups(ctx)
			if err := w.forgetAccepted(ctx); err != nil && ctx.Err() == nil {
				w.log.Warn("cannot forget accepted differences that are gone", "error", err)
			}
		}
		if pause.OrWake(ctx, w.d.interval(wait), w.due) != nil {
			return
		}
	}
}

// countShareGroups keeps the former count if the groups cannot be listed. The rounds report that.
func (w *watch) countShareGroups(ctx context.Context) {
	m := w.d.image().MirrorByID(w.id)
	if m == nil || !w.needsSource() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	if groups, err := w.client().Groups(ctx); err == nil {
		groups = slices.DeleteFunc(groups, func(g source.Group) bool { return !g.IsShare() || !m.SelectsGroup(g.ID) })
		w.observe(func(o *observations) { o.shareGroups, o.sharesListed = len(groups), true })
	}
}

// reconcileSoon orders a pass of X11, and waits a little for it.
func (w *watch) reconcileSoon(ctx context.Context) {
	w.mu.Lock()
	done := w.nextPass
	w.mu.Unlock()
	signal(w.due)
	w.await(ctx, done)
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// await waits for the end of a pass, for at most passWait. It leaves the request time to answer.
func (w *watch) await(ctx context.Context, done <-chan struct{}) {
	wait := passWait
	if deadline, ok := ctx.Deadline(); ok {
		wait = min(wait, time.Until(deadline)/2)
	}
	_ = pause.OrWake(ctx, wait, done)
}

// reconcile makes one pass of X11. Promotions call it too; the reconciler runs one pass at a time.
func (w *watch) reconcile(ctx context.Context) error {
	bounded, cancel := context.WithTimeout(ctx, passTimeout)
	defer cancel()
	report, err := w.reconciler.Run(bounded)
	if ctx.Err() != nil {
		return cmp.Or(err, ctx.Err())
	}
	before := w.observe(func(o *observations) {
		if o.reconcileErr = err; err == nil {
			o.reconciled = time.Now()
		}
		if err == nil || len(report.Topics)+len(report.Settings)+len(report.ACLs)+len(report.Access) > 0 {
			o.report = report
		}
	})
	w.logChange(before.reconcileErr, err, "cannot copy topics, settings and ACLs", "copying topics, settings and ACLs again")
	return err
}

// logChange logs the beginning and the end of a failure.
func (w *watch) logChange(before, now error, begins, ends string) {
	switch {
	case before == nil && now != nil:
		w.log.Warn(begins, "error", now)
	case before != nil && now == nil:
		w.log.Info(ends)
	}
}

// followSource checks that the source answers, and that it has the copied topics, and that nobody writes to the moved ones.
func (w *watch) followSource(ctx context.Context) {
	for {
		w.probe(ctx)
		w.checkDeletions(ctx)
		w.checkRecreations(ctx)
		w.checkGrowth(ctx)
		if pause.For(ctx, w.d.interval(roundInterval)) != nil {
			return
		}
	}
}

// needsSource is false once all topics of the mirror have left it: its source is then expected to go away.
func (w *watch) needsSource() bool {
	im := w.d.image()
	if m := im.MirrorByID(w.id); m == nil || m.CutOverMs == 0 {
		return m != nil
	}
	return len(awaiting(slices.Collect(im.MirrorTopics(w.id)))) > 0
}

func (w *watch) probe(ctx context.Context) {
	if !w.needsSource() {
		w.observe(func(o *observations) { o.probed, o.sourceErr = false, nil })
		return
	}
	bounded, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	_, err := w.client().Cluster(bounded)
	if ctx.Err() != nil {
		return
	}
	before := w.observe(func(o *observations) {
		if o.probed, o.sourceErr = true, err; err == nil {
			o.answered = time.Now()
		}
	})
	w.logChange(before.sourceErr, err, "cannot reach the source of a mirror", "the source of a mirror answers again")
}

// followProgress samples the progress, so that rates are known when somebody asks, and writes the records of X8 and X23.
func (w *watch) followProgress(ctx context.Context, surveyor *surveyor) {
	var tried time.Time // a mirror without compacted topics writes no record
	var failed, unrecorded error
	risen := time.Now()
	for every := w.d.interval(roundInterval); pause.For(ctx, every) == nil; {
		s := surveyor.last.Load()
		if time.Since(s.at) > every/2 {
			if s, _ = surveyor.take(ctx); s == nil {
				return
			}
		}
		rising := time.Since(risen) >= w.d.interval(alarmInterval)
		if rising {
			risen = time.Now()
		}
		if err := w.recordAlarms(ctx, s, rising); ctx.Err() == nil {
			w.logChange(unrecorded, err, "cannot record the losses of a mirror", "recorded the losses of a mirror")
			unrecorded = err
		}
		m := s.image.MirrorByID(w.id)
		if m == nil || time.Since(latest(tried, time.UnixMilli(max(m.CreatedMs, m.Progress.RecordedMs)))) < w.d.interval(recordInterval) {
			continue
		}
		times := s.caughtUp(w.id)
		if len(times) == 0 { // the leaders have not answered
			continue
		}
		bounded, cancel := context.WithTimeout(ctx, recordTimeout)
		err := w.d.o.Controller.RecordMirrorProgress(bounded, w.id, times)
		cancel()
		if err == nil {
			tried = time.Now()
		}
		if ctx.Err() == nil {
			w.logChange(failed, err, "cannot record the progress of a mirror", "recorded the progress of a mirror")
			failed = err
		}
	}
}
