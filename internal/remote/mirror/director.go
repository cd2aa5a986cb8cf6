package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/cluster/controllerloop"
	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/coordinator/group"
	"github.com/chronik-io/chronik/internal/coordinator/group/copied"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/remote/mirror/fetcher"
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

// Leaders reaches the leaders of this cluster's partitions. fetcher.Fetcher implements it.
type Leaders interface {
	Progress(ctx context.Context, node int32, q fetcher.Query) ([]fetcher.Progress, error)
	MoveStarts(ctx context.Context, node int32, starts []fetcher.Start) error
}

// Coordinators reaches this cluster's group coordinators; see group.CopyClient.
type Coordinators interface {
	Store(ctx context.Context, r *copied.Request) []copied.Result
	StoreShare(ctx context.Context, id string, starts []group.ShareStart) (kept []copied.Partition, err error)
	GroupsWithCopies(ctx context.Context, topics []uuid.UUID) ([]string, error)
	CommittedHere(ctx context.Context, topics []uuid.UUID) ([]group.OwnOffsets, error)
}

// Options are the parts and settings of a Director.
type Options struct {
	NodeID     int32
	Controller *controller.Mirrors
	Sources    *source.Pool
	Mesh       peer.Calls
	Leaders    Leaders
	Offsets    Coordinators
	Logger     *slog.Logger
	// Usage returns the state of any node's disk.
	Usage func(ctx context.Context, node int32) (controller.Usage, error)
	// MaxBatchBytes is the size of the largest batch that fits into the WAL.
	MaxBatchBytes int
	// EnforcesACLs reports whether this cluster has an authorizer that does more than audit.
	EnforcesACLs func() bool
	// OpenWithoutACL reports whether that authorizer lets everyone use a resource to which no ACL applies.
	OpenWithoutACL func() bool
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
	*controllerloop.Loop[*term]
	o            Options
	checkTimeout time.Duration
	started      atomic.Bool   // by Run; no watch may begin before
	checking     chan struct{} // holds a value for each check of a source
	changing     chan struct{} // capacity 1: held from the check of a change until it is committed
}

// term is the state of one period as the controller.
type term struct {
	ctx      context.Context
	epoch    int64
	surveyor *surveyor

	mu      sync.Mutex // guards watches
	watches map[uuid.UUID]*watch
}

// New returns a director. Subscribe Apply and Lead to the metadata log, and call Serve and Run.
func New(o Options) *Director {
	o.Speedup, o.Logger = max(o.Speedup, 1), cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	d := &Director{o: o, checkTimeout: 40 * time.Second, checking: make(chan struct{}, maxChecks), changing: make(chan struct{}, 1)}
	d.Loop = controllerloop.New(controllerloop.Options[*term]{Begin: d.newTerm, Step: d.step, Idle: d.closeUnusedSources})
	return d
}

// Serve makes this node answer the controller's probes of a source, and its questions about names there (X21).
func (d *Director) Serve() {
	d.probeCall().Serve()
	d.o.Controller.AskSourcesWith(d.sourceHas)
}

func (d *Director) image() *metadata.Image { return d.o.Controller.Image() }

func (d *Director) interval(usual time.Duration) time.Duration {
	return usual / time.Duration(d.o.Speedup)
}

// Apply takes a change of the metadata.
func (d *Director) Apply(_, _ *metadata.Image, delta *metadata.Delta) {
	if delta.Mirrors {
		d.Wake()
	}
}

func (d *Director) newTerm(ctx context.Context, epoch uint64) *term {
	return &term{ctx: ctx, epoch: int64(epoch), surveyor: newSurveyor(d.image, d.o.Leaders)}
}

// Run starts and stops the work of mirrors until ctx ends.
func (d *Director) Run(ctx context.Context) error {
	d.started.Store(true)
	return d.Loop.Run(ctx)
}

func (d *Director) step(context.Context, *term) (time.Duration, error) {
	_, _, _ = d.current() // it fails only if the term has ended
	d.closeUnusedSources()
	return controllerloop.UntilWoken, nil
}

// closeUnusedSources runs on every node, because the leaders of partitions use the same clients.
func (d *Director) closeUnusedSources() {
	im := d.image()
	d.o.Sources.Retain(func(name string) bool { return im.Mirror(name) != nil })
}

// current gives each mirror its watch, and returns the surveyor of the term and the watches by mirror id.
func (d *Director) current() (*surveyor, map[uuid.UUID]*watch, error) {
	t, err := d.Current()
	if err != nil || !d.started.Load() {
		return nil, nil, metalog.ErrNotController
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	im, old := d.image(), t.watches
	watches := make(map[uuid.UUID]*watch, len(im.Mirrors())) // a new one, because callers keep the old
	for _, m := range im.Mirrors() {
		if watches[m.ID] = old[m.ID]; watches[m.ID] == nil {
			watches[m.ID] = d.startWatch(t, m)
		}
	}
	for id, w := range old {
		if watches[id] == nil {
			w.stop()
		}
	}
	t.watches = watches
	return t.surveyor, watches, nil
}

// watchOf returns the watch of a mirror.
func (d *Director) watchOf(m *metadata.Mirror) (*watch, error) {
	_, watches, err := d.current()
	if err == nil && watches[m.ID] == nil {
		return nil, unknownMirror(m.Name)
	}
	return watches[m.ID], err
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
