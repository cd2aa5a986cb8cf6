package runner

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/group/copied"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/mirror/fetcher"
	"github.com/chronik-io/chronik/internal/remote/mirror/promotion"
	"github.com/chronik-io/chronik/internal/remote/mirror/round"
	"github.com/chronik-io/chronik/internal/uuid"
)

// Source reads the mirror's source. A method that returns an error also returns what it could read.
type Source interface {
	// Starts and Ends return the log starts and high watermarks of all partitions of the topics. Ends leaves out a topic that had another id
	// than the pinned one when they had been read (X7).
	Starts(ctx context.Context, topics []metadata.MirrorOrigin) ([]round.Position, error)
	Ends(ctx context.Context, topics []metadata.MirrorOrigin) ([]round.Position, error)
	// Groups lists the groups that can have committed offsets, without these.
	Groups(ctx context.Context) ([]round.Group, error)
	// Offsets returns the offsets of each group, in order. With stable set, those in open transactions are only marked as Unstable.
	// Otherwise they have their last stable value.
	Offsets(ctx context.Context, groups []string, stable bool) []round.Group
}

// Leaders reaches the leaders of this cluster's partitions. fetcher.Fetcher implements it.
type Leaders interface {
	Progress(ctx context.Context, node int32, q fetcher.Query) ([]fetcher.Progress, error)
	MoveStarts(ctx context.Context, node int32, starts []fetcher.Start) error
}

// Coordinators reaches this cluster's group coordinators. group.CopyClient implements it.
type Coordinators interface {
	Store(ctx context.Context, r *copied.Request) []copied.Result
	GroupsWithCopies(ctx context.Context, topics []uuid.UUID) ([]string, error)
}

// Options are the parts and settings of a Runner.
type Options struct {
	Mirror  uuid.UUID
	Term    int64 // the controller's ballot
	Image   func() *metadata.Image
	Source  Source
	Leaders Leaders
	Offsets Coordinators
	// Reconcile repeats X11, and CutOver proposes step 1 of X14 for a promotion.
	Reconcile func(ctx context.Context) error
	CutOver   func(ctx context.Context, topics []uuid.UUID) error

	Interval  time.Duration // from the beginning of one round to that of the next [5 s]
	Round     round.Options
	Promotion promotion.Options
	Logger    *slog.Logger
}

const (
	// stepTimeout bounds one read of the source or one change of this cluster, and leaderTimeout a call of a leader.
	stepTimeout   = 20 * time.Second
	leaderTimeout = 2 * time.Second
	// pollMin and pollMax bound the pause before a round or a promotion looks again.
	pollMin = 20 * time.Millisecond
	pollMax = 500 * time.Millisecond
)

// Runner runs the rounds and promotions of one mirror while its node is the controller.
type Runner struct {
	o       Options
	created time.Time // the zero of the machines' clock
	status  atomic.Pointer[round.Status]

	turn     chan struct{} // holds a value while somebody owns machine and sequence
	machine  *round.Machine
	sequence int64

	mu       sync.Mutex // protects attempts, and all calls of their machines except Summarize
	attempts map[uuid.UUID]*attempt
	begun    chan *attempt // at most maxAttempts
}

// Status describes the rounds of a mirror.
type Status struct {
	round.Status
	// Read is when the latest round that has stored the offsets of all groups began; zero if there is none.
	Read time.Time
}

// New returns a runner. The caller must call Run.
func New(o Options) *Runner {
	o.Interval, o.Logger = cmp.Or(o.Interval, 5*time.Second), cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	now := time.Now()
	r := &Runner{o: o, created: now, turn: make(chan struct{}, 1), machine: round.New(o.Mirror, o.Round),
		sequence: now.UnixMicro(), // above those of an earlier runner in this term
		attempts: map[uuid.UUID]*attempt{}, begun: make(chan *attempt, maxAttempts)}
	r.status.Store(&round.Status{})
	return r
}

// Run runs rounds and promotions until ctx ends.
func (r *Runner) Run(ctx context.Context) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { r.runRounds(ctx) })
	for {
		select {
		case <-ctx.Done():
			return nil
		case a := <-r.begun:
			wg.Go(func() { r.runAttempt(ctx, a) })
		}
	}
}

// Status returns the state of the rounds. The caller must not change its slices.
func (r *Runner) Status() Status {
	s := Status{Status: *r.status.Load()}
	if s.Complete {
		s.Read = r.created.Add(time.Duration(s.ReadMs) * time.Millisecond)
	}
	return s
}

func (r *Runner) nowMs() int64 { return time.Since(r.created).Milliseconds() }

// takeTurn waits for the machine. It returns false if ctx has ended.
func (r *Runner) takeTurn(ctx context.Context) bool {
	if ctx.Err() != nil {
		return false
	}
	select {
	case r.turn <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

func (r *Runner) endTurn() { <-r.turn }
