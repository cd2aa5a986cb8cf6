package restore

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/backup/restore/steps"
	"github.com/chronik-io/chronik/internal/remote/objstore"
)

const (
	// lookInterval is the least time between two looks at all partitions of a restore, and retryDelay the pause after an error.
	lookInterval = 50 * time.Millisecond
	retryDelay   = time.Second
)

// DirectorOptions are the parts of a Director.
type DirectorOptions struct {
	Controller *controller.Controller
	Calls      *Calls
	// Open returns the store at a URL, reached with this node's endpoint and credentials.
	Open         func(url string) (objstore.Store, error)
	EnforcesACLs func() bool
	// SetupError says why the metadata has no store yet, or returns nil.
	SetupError func() error
	Logger     *slog.Logger
}

// Director takes a restore through its phases while this node is the controller.
type Director struct {
	o        DirectorOptions
	changed  chan struct{} // capacity 1: the restore or this node's role has changed
	planning chan struct{} // capacity 1: held while a plan has a backup in memory

	mu      sync.Mutex // guards the fields below
	leads   bool
	stop    context.CancelFunc // of the current step
	waiting string             // the error of the last step
}

// NewDirector returns a director. Subscribe Apply and Lead to the metadata log, and call Run.
func NewDirector(o DirectorOptions) *Director {
	return &Director{o: o, changed: make(chan struct{}, 1), planning: make(chan struct{}, 1), stop: func() {}}
}

// Apply takes a change of the metadata.
func (d *Director) Apply(old, cur *metadata.Image, _ *metadata.Delta) {
	r := cur.Restore()
	if r == nil || old != nil && old.Restore() == r {
		return
	}
	if r.Phase == metadata.RestoreCancelling {
		d.mu.Lock()
		d.stop() // the step may wait for a store
		d.mu.Unlock()
	}
	signal(d.changed)
}

// Lead takes a change of this node's role.
func (d *Director) Lead(leads bool, _ uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.leads, d.waiting = leads, ""
	d.stop()
	signal(d.changed)
}

// Run directs restores until ctx ends.
func (d *Director) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		var again <-chan time.Time
		if pause, runs := d.step(ctx); runs {
			again = time.After(pause)
		}
		select {
		case <-d.changed:
		case <-again:
		case <-ctx.Done():
		}
	}
	return nil
}

// step takes one step if this node directs a restore, and returns when to take the next.
func (d *Director) step(ctx context.Context) (pause time.Duration, runs bool) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	r := d.o.Controller.Image().Restore()
	d.mu.Lock()
	runs, d.stop = d.leads && r != nil && r.Failure == "", cancel
	d.mu.Unlock()
	if !runs {
		return 0, false
	}
	began := time.Now()
	err := (&steps.Direction{Controller: d.o.Controller, Nodes: d.o.Calls, Open: d.o.Open}).Step(ctx)
	if ctx.Err() != nil {
		return 0, true
	}
	d.note(err)
	if err != nil {
		return retryDelay, true
	}
	switch last := d.o.Controller.Image().LastRestore(); {
	case last.Phase == metadata.RestoreEnded:
		d.o.Logger.Info("restored a backup", "backup", r.Backup, "cluster", r.Cluster, "topics", r.Topics)
	case last.Failure != "":
		d.o.Logger.Error("the restore has failed", "error", last.Failure)
	}
	return restAfter(began), true
}

// note records the outcome of a step, and logs an error once.
func (d *Director) note(err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err == nil {
		d.waiting = ""
		return
	}
	if d.waiting == "" {
		d.o.Logger.Warn("the restore is held up", "error", err)
	}
	d.waiting = err.Error()
}

// restAfter returns a pause that keeps looking at many partitions to a tenth of a core.
func restAfter(began time.Time) time.Duration {
	return min(lookInterval+10*time.Since(began), retryDelay)
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
