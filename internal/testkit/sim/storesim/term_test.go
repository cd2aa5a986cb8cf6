package storesim

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/remote/backup/catalog"
	"github.com/chronik-io/chronik/internal/remote/backup/steps"
	"github.com/chronik-io/chronik/internal/remote/tier/owner"
	"github.com/chronik-io/chronik/internal/remote/tier/sweep"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/uuid"
)

const (
	// leaseMs is sweep.Lease.
	leaseMs = 200
	// graceMs is sweep.Grace: a node may learn late of a deletion, and then finish a step with several slow requests.
	graceMs = 5000
)

var errDeposed = errors.New("not the controller")

// term is one period of a controller, which goes on for a while after it was deposed. It is the metadata log of its controller.Controller,
// and the controller of backups and sweeps.
type term struct {
	w          *world
	c          *cluster
	controller *controller.Controller
	deposed    *metadata.Image // its last image
	endMs      int64

	busy            bool // a backup or a claim runs
	keeper, backups *process
}

func (c *cluster) changeController() {
	w := c.w
	if old := c.term; old != nil {
		w.note("controller changes")
		old.deposed, old.endMs = c.image, w.now+w.lasting(2000)
	}
	t := &term{w: w, c: c, endMs: math.MaxInt64}
	t.controller = controller.New(controller.Options{Log: t, History: history{c}, NodeID: 1, Now: w.time, NewID: w.newID, Static: c.static})
	c.term = t
	t.keeper = w.loop(400, t.alive, t.keepOwner)
	t.backups = w.loop(w.backupMs, t.alive, t.backUp)
	w.after(1, func() { t.keeper.wake(w.between(1, w.ownerMs)) })
	w.loop(w.sweepMs, t.alive, func() {
		if !c.quiet {
			_ = t.sweep() // the next one repeats it
		}
	})
	if c.source != nil || c.image.Restore() != nil {
		w.spawn(t.alive, t.direct)
	}
}

func (t *term) alive() bool { return t.c.running && t.w.now < t.endMs }

func (t *term) Image() *metadata.Image { return cmp.Or(t.deposed, t.c.image) }

// Propose commits in one step. A process waits before and after it, and does not learn the outcome if the term has ended meanwhile.
func (t *term) Propose(_ context.Context, p metalog.Proposal) (int64, error) {
	t.pause()
	if t.deposed != nil || !t.c.running {
		return 0, errDeposed
	}
	events, err := p(t.c.image)
	if err == nil && len(events) > 0 {
		err = t.c.commit(events)
		if _, claimed := events[0].(*metadata.HeadsClaimed); claimed && err == nil {
			t.c.checkClaimedEpochs()
		}
	}
	offset := t.c.image.Offset()
	if t.pause(); t.deposed != nil {
		return 0, errDeposed
	}
	return offset, err
}

func (t *term) pause() {
	if t.w.running != nil {
		t.w.sleep(t.c.store().latency())
	}
}

func (t *term) Hash(_ context.Context, offset int64) (owner.Hash, error) {
	return t.c.history[offset].hash, nil
}

func (t *term) Confirm(ctx context.Context) error {
	_, err := t.Propose(ctx, func(*metadata.Image) ([]metadata.Event, error) { return nil, nil })
	return err
}

// keepOwner stands for owner.Keeper.
func (t *term) keepOwner() {
	p := t.c.prefix(t)
	for t.Image().Store() == nil {
		if p.Create(background) != nil || t.controller.Store.CreateStore(background, p.Store.String()) != nil {
			t.w.sleep(30)
		}
	}
	_, err := p.Advance(background, t.Image().Offset())
	t.w.noteIf(errors.Is(err, owner.ErrForeign), "owner is foreign")
}

// exclusively runs do while no backup or claim does.
func (t *term) exclusively(do func()) {
	t.w.within(2*patienceMs, func() bool { return !t.busy || !t.alive() })
	t.busy = true
	do()
	t.busy = false
}

// backUp stands for backup.Director.
func (t *term) backUp() {
	w := t.w
	if t.c.quiet || t.Image().Store() == nil || t.c.source != nil && t.Image().LastRestore() == nil {
		return
	}
	o := steps.Options{Store: t.c.store(), Controller: t, Owner: t.c.prefix(t), Nodes: backupNodes{t.c}, Now: w.time, Random: w.rng.Uint64,
		Parallel: w.shuffled, Limit: time.Duration(w.limitMs) * time.Millisecond, Patience: 400 * time.Millisecond,
		Sleep: func(_ context.Context, d time.Duration) error {
			w.sleep(min(d.Milliseconds(), 80))
			return nil
		}}
	t.exclusively(func() {
		_, err := steps.Take(background, o)
		w.noteIf(errors.Is(err, errDeposed), "backup abandoned")
		_ = steps.Publish(background, o) // the next call repeats it
	})
}

// savedSettings are those that the model has.
var savedSettings = []string{config.CleanupPolicy, config.RetentionMs, config.RetentionBytes, config.RemoteStorageEnable, config.LocalRetentionMs}

func (t *term) Settings(im *metadata.Image, topic *metadata.Topic) map[string]string {
	values := map[string]string{}
	for _, name := range savedSettings {
		values[name] = config.TopicString(name, t.c.layers(im, topic))
	}
	return values
}

func (t *term) Commit(ctx context.Context, b metadata.Backup) error {
	return t.controller.Store.CommitBackup(ctx, b, nil)
}

func (t *term) Expire(ctx context.Context) error {
	return t.controller.Store.ExpireBackups(ctx, t.w.keptMs)
}

// sweep sweeps, and then purges all tombstones that may go.
func (t *term) sweep() error {
	w, s := t.w, t.c.store()
	sweeper := sweep.Sweeper{Store: s, ClusterID: t.c.id, Cluster: t, Owner: t.c.prefix(t), Catalog: catalog.Inventory{Store: s, Cluster: t.c.id},
		NowMs: w.nowMs, Parallel: w.shuffledAll, GraceMs: graceMs, MaxManifests: 8,
		Lease: func(ctx context.Context) (context.Context, context.CancelFunc) {
			ctx, cancel := context.WithCancel(ctx)
			w.after(leaseMs, cancel)
			return ctx, cancel
		}}
	result, err := sweeper.Sweep(background)
	w.tracef("%s has swept: %+v, %v", t.c, result, err)
	w.noteIf(result.Cleared > 0, "tombstone released")
	w.noteIf(result.Objects > 0 && t.deposed != nil, "deposed controller sweeps")
	if t.Image().TombstoneCount() > 0 {
		_, _ = t.controller.PurgeTombstones(background, w.now)
	}
	return err
}

func (t *term) Still(ctx context.Context) (im *metadata.Image, err error) {
	t.exclusively(func() { err, im = t.Confirm(ctx), t.Image() })
	return im, err
}

func (t *term) RecordSweep(ctx context.Context, s metadata.Sweep, cleared []uuid.UUID) error {
	return t.controller.Store.RecordSweep(ctx, s, cleared)
}

// claim stands for owner.ClaimRunner.
func (t *term) claim() (plan chronikapi.ClaimPlan, err error) {
	w := t.w
	claimer := owner.Claimer{Prefix: t.c.prefix(t), Controller: t.controller.Store, Catalog: catalog.Inventory{Store: t.c.store(), Cluster: t.c.id}, Logs: t,
		Parallel: w.shuffledAll, Random: w.rng.Uint64, Progress: func(string) {}, Probe: func(context.Context) error { return nil },
		Drain: func(context.Context) error {
			w.sleep(leaseMs + slowMs + lateMs)
			return nil
		}}
	t.exclusively(func() { plan, err = claimer.Claim(background, owner.Choices{Losses: math.MaxInt32}) })
	w.tracef("%s has claimed: %+v, %v", t.c, plan, err)
	return plan, err
}

func (t *term) Inspect(_ context.Context, id int32, probe owner.Probe) (owner.Local, error) {
	return ask(&t.w.schedule, func() (owner.Local, error) {
		r := t.c.partOf(probe.Topic).replicas[id-1]
		if r.leader == nil {
			return owner.Local{}, errNotLeader
		}
		l := owner.Local{Start: r.start, End: r.end}
		_ = snapshot{r, r.generation}.each(min(probe.Before, r.end)-1, r.end, 0, true, func(b *batch) {
			l.Batch = owner.BatchOf(must(recordbatch.ParseHeader(b.appendTo(nil))))
		}) // below the start there is no batch
		if end := min(probe.Before, r.end); l.Batch != nil {
			l.Open = slices.ContainsFunc(r.transactions, func(t transaction) bool { return t.marker < 0 && t.first < end })
			for _, a := range must(snapshot{r, r.generation}.Aborted(end, end)) {
				l.Aborted = append(l.Aborted, a.ProducerID)
			}
		}
		return l, nil
	})
}

// history is a controller.History without the events.
type history struct{ c *cluster }

func (history) StartOffset() int64 { return 0 }

func (h history) PastImage(_ context.Context, offset int64) (*metadata.Image, error) {
	return h.c.history[offset].image, nil
}

func (h history) Advance(ctx context.Context, _ *metadata.Image, offset int64) (*metadata.Image, error) {
	return h.PastImage(ctx, offset)
}

func (h history) ReadEntries(from int64, _ int) (entries []metalog.Entry, next int64, err error) {
	for next = from; next < min(from+8, int64(len(h.c.history))); next++ {
		entries = append(entries, metalog.Entry{Offset: next, More: h.c.history[next].more})
	}
	return entries, next, nil
}
