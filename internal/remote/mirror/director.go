package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/coordinator/group"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/remote/mirror/preflight"
	"github.com/chronik-io/chronik/internal/remote/mirror/runner"
	"github.com/chronik-io/chronik/internal/remote/mirror/source"
	"github.com/chronik-io/chronik/internal/uuid"
)

// Errors of requests, besides those of the controller.
var (
	// ErrInvalid is returned for a request that cannot succeed as it is.
	ErrInvalid = errors.New("invalid request")
	// ErrUnavailable is returned when a request may succeed later. Nothing was changed.
	ErrUnavailable = errors.New("not available")
)

func refuse(reason error, format string, args ...any) error {
	return &controller.Refusal{Reason: reason, Message: fmt.Sprintf(format, args...)}
}

// Coordinators reaches this cluster's group coordinators; see group.CopyClient.
type Coordinators interface {
	runner.Coordinators
	CommittedHere(ctx context.Context, topics []uuid.UUID) ([]group.OwnOffsets, error)
}

// Options are the parts and settings of a Director.
type Options struct {
	Controller *controller.Controller
	Sources    *source.Pool
	Preflight  *preflight.Checker
	Leaders    runner.Leaders
	Offsets    Coordinators
	Logger     *slog.Logger
	// Speedup divides all intervals, and the quiet time before a promotion. It is for tests; 0 means 1.
	Speedup int
}

// The intervals.
const (
	roundInterval     = 5 * time.Second  // X10; also of the progress and of the questions to the source
	reconcileInterval = 30 * time.Second // X11
	recordInterval    = time.Hour        // X8
	quietTime         = 10 * time.Second // X12
	giveUpTime        = time.Minute      // X12
	lapseTime         = 5 * time.Second
)

// Director runs the mirrors of a cluster while this node is its controller.
type Director struct {
	o        Options
	changed  chan struct{} // capacity 1: the mirrors or this node's role have changed
	checking chan struct{} // holds a value for each check of a source
	changing chan struct{} // capacity 1: held from the check of a change until it is committed
	running  sync.WaitGroup

	mu   sync.Mutex      // guards the fields below
	ctx  context.Context // of Run; nil before
	term *term           // nil unless this node is the controller
}

// term is the state of one period as the controller.
type term struct {
	epoch    int64
	surveyor *surveyor
	watches  map[uuid.UUID]*watch // guarded by Director.mu
}

// New returns a director. Subscribe Apply and Lead to the metadata log, and call Run.
func New(o Options) *Director {
	o.Speedup, o.Logger = max(o.Speedup, 1), cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	return &Director{o: o, changed: make(chan struct{}, 1), checking: make(chan struct{}, maxChecks), changing: make(chan struct{}, 1)}
}

func (d *Director) image() *metadata.Image { return d.o.Controller.Image() }

func (d *Director) interval(usual time.Duration) time.Duration {
	return usual / time.Duration(d.o.Speedup)
}

// Apply takes a change of the metadata.
func (d *Director) Apply(_, _ *metadata.Image, delta *metadata.Delta) {
	if delta.Mirrors {
		signal(d.changed)
	}
}

// Lead takes a change of this node's role.
func (d *Director) Lead(leads bool, epoch uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.endTerm()
	if leads {
		d.term = &term{epoch: int64(epoch), surveyor: newSurveyor(d.image, d.o.Leaders), watches: map[uuid.UUID]*watch{}}
		signal(d.changed)
	}
}

func (d *Director) endTerm() {
	if d.term != nil {
		for _, w := range d.term.watches {
			w.stop()
		}
	}
	d.term = nil
}

// Run starts and stops the work of mirrors until ctx ends.
func (d *Director) Run(ctx context.Context) error {
	d.mu.Lock()
	d.ctx = ctx
	d.mu.Unlock()
	for ctx.Err() == nil {
		_, _, _ = d.current() // other nodes have nothing to start
		im := d.image()
		d.o.Sources.Retain(func(name string) bool { return im.Mirror(name) != nil })
		select {
		case <-d.changed:
		case <-ctx.Done():
		}
	}
	d.Lead(false, 0)
	d.running.Wait()
	return nil
}

// current gives each mirror its watch, and returns the surveyor of the term and the watches by mirror id.
func (d *Director) current() (*surveyor, map[uuid.UUID]*watch, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.term == nil || d.ctx == nil || d.ctx.Err() != nil {
		return nil, nil, metalog.ErrNotController
	}
	im, old := d.image(), d.term.watches
	watches := make(map[uuid.UUID]*watch, len(im.Mirrors())) // a new one, because callers keep the old
	for _, m := range im.Mirrors() {
		if watches[m.ID] = old[m.ID]; watches[m.ID] == nil {
			watches[m.ID] = d.startWatch(m)
		}
	}
	for id, w := range old {
		if watches[id] == nil {
			w.stop()
		}
	}
	d.term.watches = watches
	return d.term.surveyor, watches, nil
}

// watchOf returns the watch of a mirror.
func (d *Director) watchOf(m *metadata.Mirror) (*watch, error) {
	_, watches, err := d.current()
	if err == nil && watches[m.ID] == nil {
		return nil, unknownMirror(m.Name)
	}
	return watches[m.ID], err
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// exclusively runs fn while no other change is between its check and its commit.
func (d *Director) exclusively(ctx context.Context, fn func() error) error {
	select {
	case d.changing <- struct{}{}:
		defer func() { <-d.changing }()
		return fn()
	case <-ctx.Done():
		return refuse(ErrUnavailable, "Another change of a mirror has not ended. Try again.")
	}
}
