package mirror

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/mirror/promotion"
	"github.com/chronik-io/chronik/internal/remote/mirror/round"
	"github.com/chronik-io/chronik/internal/uuid"
)

// sourceReader reads the mirror's source. A method that returns an error also returns what it could read.
type sourceReader interface {
	// Starts and Ends return the log starts and high watermarks of all partitions of the topics. Ends leaves out a topic that had another id
	// than the pinned one when they had been read (X7).
	Starts(ctx context.Context, topics []metadata.MirrorOrigin) ([]round.Position, error)
	Ends(ctx context.Context, topics []metadata.MirrorOrigin) ([]round.Position, error)
	// Groups lists the groups that can have committed offsets, without these.
	Groups(ctx context.Context) ([]round.Group, error)
	// Offsets returns the offsets of each group, in order. With stable set, those in open transactions are only marked as Unstable.
	// Otherwise they have their last stable value.
	Offsets(ctx context.Context, groups []string, stable bool) []round.Group
	// ShareGroups reads the selected share groups that Groups has last seen.
	ShareGroups(ctx context.Context, selects func(id string) bool) []shareGroup
}

// runnerOptions are the parts and settings of a runner. Tests replace both clusters here.
type runnerOptions struct {
	Mirror  uuid.UUID
	Term    int64 // the controller's ballot
	Image   func() *metadata.Image
	Source  sourceReader
	Leaders Leaders
	Offsets Coordinators
	// Reconcile repeats X11, and CutOver proposes step 1 of X14 for a promotion.
	Reconcile func(ctx context.Context) error
	CutOver   func(ctx context.Context, topics []uuid.UUID) error

	Interval  time.Duration // from the beginning of one round to that of the next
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

// runner drives the rounds (package round) and the promotions (package promotion) of one mirror. It does their I/O, and decides nothing.
//
//  1. One round runs at a time. From the last round of a promotion until its step 1, no other round runs (X10, X12).
//  2. Rounds are numbered by the controller's ballot and a sequence, so that coordinators can refuse late ones.
//  3. A runner stores nothing. The next controller begins its rounds and promotions afresh.
//
// Run has one goroutine for rounds and one for each promotion. Status and Promote never wait for I/O.
type runner struct {
	o        runnerOptions
	created  time.Time // the zero of the machines' clock
	status   atomic.Pointer[round.Status]
	activity atomic.Pointer[activity] // nil until the source's groups have been read

	turn     chan struct{} // holds a value while somebody owns machine and sequence
	machine  *round.Machine
	sequence int64
	shares   shareGroups

	mu       sync.Mutex // protects attempts, and all calls of their machines except Summarize
	attempts map[uuid.UUID]*attempt
	begun    chan *attempt // at most maxAttempts
}

// roundStatus describes the rounds of a mirror.
type roundStatus struct {
	round.Status
	// Read is when the latest round that has stored the offsets of all groups began; zero if there is none.
	Read time.Time
}

// newRunner returns a runner. The caller must call Run.
func newRunner(o runnerOptions) *runner {
	now := time.Now()
	r := &runner{o: o, created: now, turn: make(chan struct{}, 1), machine: round.New(o.Mirror, round.Options{}),
		sequence: now.UnixMicro(), // above those of an earlier runner in this term
		attempts: map[uuid.UUID]*attempt{}, begun: make(chan *attempt, maxAttempts)}
	r.status.Store(&round.Status{})
	return r
}

// Run runs rounds and promotions until ctx ends.
func (r *runner) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { r.runRounds(ctx) })
	for {
		select {
		case <-ctx.Done():
			return
		case a := <-r.begun:
			wg.Go(func() { r.runAttempt(ctx, a) })
		}
	}
}

// Status returns the state of the rounds. The caller must not change its slices.
func (r *runner) Status() roundStatus {
	s := roundStatus{Status: *r.status.Load()}
	if s.Complete {
		s.Read = r.created.Add(time.Duration(s.ReadMs) * time.Millisecond)
	}
	return s
}

func (r *runner) nowMs() int64 { return time.Since(r.created).Milliseconds() }

// takeTurn waits for the machine. It returns false if ctx has ended.
func (r *runner) takeTurn(ctx context.Context) bool {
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

func (r *runner) endTurn() { <-r.turn }
