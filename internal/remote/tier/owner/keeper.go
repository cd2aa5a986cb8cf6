package owner

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/controllerloop"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/pause"
)

// Options configure a Keeper.
type Options struct {
	Prefix Prefix
	// Probe fails if the store does not enforce conditional writes. It must succeed once before Run writes the object.
	Probe func(ctx context.Context) error
	// Record commits that the object was created at this URL.
	Record func(ctx context.Context, url string) error
	// Spacing is the least time between two writes that Wake causes [200 ms]. Every is the time between the controller's checks [5 min].
	Spacing, Every time.Duration
	Logger         *slog.Logger
}

// Stats is the result of this node's last check.
type Stats struct {
	// Checked is zero before the first check.
	Checked time.Time
	// Reached is the offset of the metadata log that the object names, or -1 if Err is set.
	Reached int64
	Err     error
}

// Keeper checks the object for its node. While the node is the controller, it also creates it, and advances it to the
// image soon after each Wake.
type Keeper struct {
	*controllerloop.Loop[struct{}]
	o Options
	// probed belongs to Run.
	probed bool

	mu    sync.Mutex // guards stats
	stats Stats
}

const (
	firstRetry = 250 * time.Millisecond
	lastRetry  = 30 * time.Second
	// catchUp is the time that Check gives this node to apply the entry that the object names.
	catchUp = 2 * time.Second
)

// NewKeeper returns a Keeper. Subscribe Lead to the metadata log, and call Run.
func NewKeeper(o Options) *Keeper {
	if o.Spacing == 0 {
		o.Spacing = 200 * time.Millisecond
	}
	if o.Every == 0 {
		o.Every = 5 * time.Minute
	}
	if o.Logger == nil {
		o.Logger = slog.Default()
	}
	k := &Keeper{o: o, stats: Stats{Reached: -1}}
	// A step is safe on a deposed controller, and an interrupted probe would leave its object behind.
	k.Loop = controllerloop.New(controllerloop.Options[struct{}]{Step: k.step, FirstRetry: firstRetry, LastRetry: lastRetry, Spacing: o.Spacing, Finish: true})
	return k
}

// Prefix returns what the Keeper checks.
func (k *Keeper) Prefix() Prefix { return k.o.Prefix }

// Check is Prefix.Check. It waits briefly if this node is behind.
func (k *Keeper) Check(ctx context.Context) (reached int64, err error) {
	for wait := catchUp / 32; ; wait *= 2 {
		reached, err = k.o.Prefix.Check(ctx)
		if !errors.Is(err, ErrBehind) || wait >= catchUp || pause.For(ctx, wait) != nil {
			return reached, k.note(ctx, reached, err)
		}
	}
}

// Await is Check, repeated until the object has reached an offset, a check fails, or ctx ends. The controller advances the object within
// moments of a head, if it can.
func (k *Keeper) Await(ctx context.Context, offset int64) (reached int64, err error) {
	for wait := k.o.Spacing / 2; ; wait = min(2*wait, lastRetry) {
		if reached, err = k.Check(ctx); err != nil || reached >= offset {
			return reached, err
		}
		if err := pause.For(ctx, wait); err != nil {
			return reached, err
		}
	}
}

// Advance is Prefix.Advance.
func (k *Keeper) Advance(ctx context.Context, offset int64) (reached int64, err error) {
	reached, err = k.o.Prefix.Advance(ctx, offset)
	return reached, k.note(ctx, reached, err)
}

// Stats returns the result of the last check, without a request.
func (k *Keeper) Stats() Stats {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.stats
}

func (k *Keeper) step(ctx context.Context, _ struct{}) (time.Duration, error) {
	if k.o.Prefix.Log.Image().Cluster().MetadataVersion < metadata.StoreVersion {
		return controllerloop.UntilWoken, nil
	}
	return k.o.Every, k.keep(ctx)
}

func (k *Keeper) keep(ctx context.Context) error {
	created := k.o.Prefix.Log.Image().Store() != nil
	if !k.probed {
		if created { // the probe must not write to an empty mount point, or for an old copy
			if _, err := k.Check(ctx); err != nil {
				return err
			}
		}
		if err := k.o.Probe(ctx); err != nil {
			return k.note(ctx, -1, err)
		}
		k.probed = true
	}
	if !created {
		if err := k.create(ctx); err != nil {
			return k.note(ctx, -1, err)
		}
	}
	_, err := k.Advance(ctx, k.o.Prefix.Log.Image().Offset())
	return err
}

func (k *Keeper) create(ctx context.Context) error {
	if err := k.o.Prefix.Create(ctx); err != nil {
		return err
	}
	return k.o.Record(ctx, k.o.Prefix.Store.String())
}

// note records the result of a check, logs it if it is news, and returns err.
func (k *Keeper) note(ctx context.Context, reached int64, err error) error {
	if errors.Is(ctx.Err(), context.Canceled) {
		return err
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	was := k.stats
	if errors.Is(err, ErrNotCreated) && was.Err != nil { // keep the reason for which the controller could not create it
		return err
	}
	k.stats = Stats{Checked: time.Now(), Reached: reached, Err: err}
	switch {
	case !was.Checked.IsZero() && kind(was.Err) == kind(err), errors.Is(err, ErrNotCreated):
	case err == nil:
		k.o.Logger.Info("the cluster owns its store", "url", k.o.Prefix.Store.String())
	case NeedsClaim(err):
		k.o.Logger.Error("uploads and sweeps are stopped", "error", err, "next", "chronikctl store claim --dry-run")
	case errors.Is(err, ErrUsed):
		k.o.Logger.Error("cannot set up the store", "error", err)
	default:
		k.o.Logger.Warn("cannot check who owns the store", "error", err)
	}
	return err
}

// kind groups the results of checks for the log.
func kind(err error) int {
	switch {
	case err == nil:
		return 0
	case errors.Is(err, ErrNotCreated):
		return 1
	case NeedsClaim(err):
		return 2
	case errors.Is(err, ErrUsed):
		return 3
	}
	return 4
}
