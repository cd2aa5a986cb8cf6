package restore

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/cluster/controllerloop"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/backup/catalog"
	"github.com/chronik-io/chronik/internal/remote/backup/restore/steps"
	"github.com/chronik-io/chronik/internal/remote/objstore"
)

const (
	// lookInterval is the least time between two looks at all partitions of a restore, and retryDelay the pause after an error.
	lookInterval = 50 * time.Millisecond
	retryDelay   = time.Second
	// disksInterval is the least time between two looks at the disks during a restore of topics.
	disksInterval = time.Second
)

// DirectorOptions are the parts of a Director.
type DirectorOptions struct {
	Controller *controller.Restores
	Calls      *Calls
	// Open returns the store at a URL, reached with this node's endpoint and credentials.
	Open                         func(url string) (objstore.Store, error)
	EnforcesACLs, OpenWithoutACL func() bool
	// Damage is that of steps.Here.
	Damage func(catalog.ID) string
	// SetupError says why the metadata has no store yet, or returns nil.
	SetupError func() error
	Logger     *slog.Logger
}

// Director takes a restore through its phases while this node is the controller.
type Director struct {
	*controllerloop.Loop[struct{}]
	o        DirectorOptions
	planning chan struct{} // capacity 1: held while a plan has a backup in memory

	// Only step uses these: the state of the restore at the last look at the disks, and the time of the next.
	disksOf *metadata.Restore
	disksAt time.Time

	mu      sync.Mutex         // guards the fields below
	stop    context.CancelFunc // of the current step
	waiting string             // the error of the last step
}

// NewDirector returns a director. Subscribe Apply and Lead to the metadata log, and call Run.
func NewDirector(o DirectorOptions) *Director {
	d := &Director{o: o, planning: make(chan struct{}, 1), stop: func() {}}
	d.Loop = controllerloop.New(controllerloop.Options[struct{}]{Begin: d.begin, Step: d.step, FirstRetry: retryDelay, LastRetry: retryDelay})
	return d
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
	d.Wake()
}

// begin forgets the error of an earlier term.
func (d *Director) begin(context.Context, uint64) struct{} {
	d.note(nil)
	return struct{}{}
}

// step takes one step if a restore runs, and returns when to take the next.
func (d *Director) step(ctx context.Context, _ struct{}) (time.Duration, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	d.mu.Lock()
	d.stop = cancel
	d.mu.Unlock()
	r := d.o.Controller.Image().Restore()
	if r == nil || r.Failure != "" {
		return controllerloop.UntilWoken, nil
	}
	began := time.Now()
	x := steps.Direction{Controller: d.o.Controller, Nodes: d.o.Calls, Open: d.o.Open}
	if d.disksAt.Before(began) || d.disksOf != r {
		x.CheckRoom = func(ctx context.Context) error {
			defer func() {
				d.disksOf, d.disksAt = r, time.Now().Add(min(disksInterval+10*time.Since(began), 10*disksInterval))
			}()
			return d.o.Controller.CheckRestoreRoom(ctx)
		}
	}
	err := x.Step(ctx)
	if ctx.Err() != nil {
		return 0, nil
	}
	d.note(err)
	if err != nil {
		return 0, err
	}
	switch last := d.o.Controller.Image().LastRestore(); {
	case last.Phase == metadata.RestoreEnded:
		d.o.Logger.Info("restored a backup", "backup", r.Backup, "cluster", r.Cluster, "topics", r.Topics)
	case last.Failure != "":
		d.o.Logger.Error("the restore has failed", "error", last.Failure)
	}
	return restAfter(began), nil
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
