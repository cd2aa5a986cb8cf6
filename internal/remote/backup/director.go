package backup

import (
	"cmp"
	"context"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronik-io/chronik/internal/clock"
	"github.com/chronik-io/chronik/internal/cluster/controllerloop"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/backup/catalog"
	"github.com/chronik-io/chronik/internal/remote/backup/steps"
	"github.com/chronik-io/chronik/internal/remote/objstore"
)

// Controller is the controller on this node; see controller.Store.
type Controller interface {
	Image() *metadata.Image
	CommitBackup(ctx context.Context, b metadata.Backup, check func(*metadata.Image) error) error
	KeepBackup(ctx context.Context, number, untilMs int64) error
	ExpireBackups(ctx context.Context, retentionMs int64, spared ...int64) error
	DeleteBackup(ctx context.Context, number int64, random uint64, newestToo bool) error
	ProposeStore(ctx context.Context, what string, decide func(*metadata.Image) ([]metadata.Event, error)) (int64, error)
}

// Nodes reaches the members; see Client.
type Nodes interface {
	steps.Nodes
	// Again calls Uploads.Again on the leader of a partition.
	Again(ctx context.Context, node int32, p steps.Partition, sequence, last int64) (onDisk int64, err error)
}

// Options are the parts and settings of a Director.
type Options struct {
	NodeID     int32
	Controller Controller
	Nodes      Nodes
	// Store and Owner are nil on a node without a [store] section. Open opens the store at another URL.
	Store objstore.Store
	Owner steps.Owner
	Open  func(url string) (objstore.Store, error)
	// SetupError says why the metadata has no store yet, or returns nil.
	SetupError func() error
	// Layers returns the sources of a topic's settings.
	Layers func(im *metadata.Image, topic string) config.Layers
	// Interval is 0 for no scheduled backups.
	Interval, Retention time.Duration
	// Retentions returns the longest retention of the cluster's nodes, and the nodes whose retention is unknown.
	Retentions func(context.Context) (longest time.Duration, unknown []int32)
	// Sweep makes a sweep due.
	Sweep  func()
	Logger *slog.Logger
	// Speedup shortens the fixed intervals. It is for tests; 0 means 1.
	Speedup int
	// Clock guards stamps and expiry. If it is nil, the machine's clock is trusted.
	Clock *clock.Clock
}

const (
	// The pause after a failure doubles.
	firstRetry   = 2 * time.Second
	longestRetry = time.Minute
	// publishInterval is how often the index of the store is compared with the metadata, and backups expire, between backups.
	publishInterval = 15 * time.Minute
)

// Stats is the state of the backups while this node is the controller. The metadata lists the committed ones.
type Stats struct {
	// Running is nil unless a backup is being taken, which began at Began.
	Running *steps.Progress
	Began   time.Time
	// Complete, Incomplete and Failed count the attempts since the node started.
	Complete, Incomplete, Failed int64
	// Last is the last backup of this term, or nil.
	Last *catalog.Descriptor
	// Err is why the last attempt has failed, and PublishErr why the store may not show all backups; both are nil after a success.
	Err, PublishErr error
	// Retention is the longest of the nodes at the last expiry. ExpiryPaused says why nothing could expire then, or is empty.
	Retention    time.Duration
	ExpiryPaused string
	// Unrepaired comes from the verifications and checks of this term, and those that the metadata has recorded.
	Unrepaired Unrepaired
	// Unchecked is set while all heads, or the newest complete backup, wait for a check.
	Unchecked bool
	// DamagedLastCopy is the newest damaged backup with a deleted topic that no later intact one has, or 0.
	DamagedLastCopy int64
}

// counts returns what outlasts a term.
func (s Stats) counts() Stats {
	return Stats{Complete: s.Complete, Incomplete: s.Incomplete, Failed: s.Failed}
}

// Director takes the backups of a cluster while this node is its controller. The end of a term abandons its backup.
type Director struct {
	*controllerloop.Loop[*term]
	o          Options
	taking     chan struct{} // capacity 1: held during a backup, and by Exclusively
	publishing chan struct{} // capacity 1: held during steps.Publish
	recording  chan struct{} // capacity 1: held during recordDamage; taken after the other two
	waiting    atomic.Int32  // the calls of Exclusively that have not returned

	mu    sync.Mutex // guards stats, and the fields of the term
	stats Stats
}

// New returns a director. Subscribe Apply and Lead to the metadata log, and call Run.
func New(o Options) *Director {
	o.Speedup, o.Logger = max(o.Speedup, 1), cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	d := &Director{o: o, taking: make(chan struct{}, 1), publishing: make(chan struct{}, 1), recording: make(chan struct{}, 1)}
	d.Loop = controllerloop.New(controllerloop.Options[*term]{Begin: d.newTerm, Step: d.step})
	return d
}

// Apply takes a change of the metadata.
func (d *Director) Apply(_, im *metadata.Image, _ *metadata.Delta) {
	if im.Store() != nil {
		d.Wake()
	}
}

// step takes, publishes and expires backups. The term delays its retries itself, so that a change of the metadata does not hasten them.
func (d *Director) step(_ context.Context, t *term) (time.Duration, error) {
	if d.o.Store == nil || t.Image().Store() == nil {
		return controllerloop.UntilWoken, nil
	}
	t.patrolling.Do(func() {
		im := t.Image()
		if all := im.Backups(); len(all) > 0 && all[len(all)-1] != im.NewestCompleteBackup() { // the last controller may have known damage
			t.suspecting((*suspicions).doubtAllHeads)
		}
		d.Go(t.patrol)
	})
	if recordsDamage(t.Image()) && !t.records { // the upgrade may have been finalized in this term
		t.records = true
		t.suspecting(func(*suspicions) {})
	}
	return time.Until(t.work()), nil
}

// Exclusively runs fn while no backup is being taken (S9). It waits for one that is, which gives up if the store is full.
func (d *Director) Exclusively(ctx context.Context, fn func() error) error {
	d.waiting.Add(1)
	defer d.waiting.Add(-1)
	return holding(ctx, d.taking, fn)
}

func holding(ctx context.Context, lock chan struct{}, fn func() error) error {
	select {
	case lock <- struct{}{}:
		defer func() { <-lock }()
		return fn()
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Stats returns the state of the backups. It makes no request.
func (d *Director) Stats() Stats {
	d.mu.Lock()
	defer d.mu.Unlock()
	t, err := d.Current()
	if err != nil {
		return d.stats.counts()
	}
	s, im := d.stats, t.Image()
	if s.Unrepaired.Backup == 0 {
		s.Unrepaired = t.known.finding(im)
		onlyMissing := strings.HasSuffix(s.Unrepaired.Text, ": "+problemMissing)
		s.Unrepaired.ReadAll = s.Unrepaired.Backup != 0 && !onlyMissing
	}
	if b := im.Backup(t.known.lastCopy); b != nil && t.known.damaged[catalog.IDOf(b)] != "" {
		s.DamagedLastCopy = b.Number
	}
	newest := im.NewestCompleteBackup()
	s.Unchecked = t.known.doubtsAllHeads() || (newest != nil && t.known.unchecked(newest))
	return s
}

// shortened applies Speedup to an interval, down to least.
func (d *Director) shortened(usual, least time.Duration) time.Duration {
	return max(usual/time.Duration(d.o.Speedup), least)
}

// scheduled returns when the next backup is due; ok is false if none is.
func scheduled(im *metadata.Image, interval time.Duration, now time.Time) (at time.Time, ok bool) {
	all := im.Backups()
	switch {
	case interval <= 0 || im.WholeRestore() != nil:
		return at, false
	case len(all) == 0: // a new cluster may be waiting for a restore, which should not be offered empty backups
		return now, hasTopics(im)
	}
	last := time.UnixMilli(all[len(all)-1].TimestampMs)
	if last.After(now.Add(interval)) { // the clock has gone back, or another controller's was ahead
		return now, true
	}
	if r := im.LastRestore(); r != nil && !r.Whole() && r.Phase == metadata.RestoreEnded { // the only backup with its topics may now expire
		if ended := time.UnixMilli(r.EndedMs); ended.After(last) && ended.Before(last.Add(interval)) {
			return ended, true
		}
	}
	return last.Add(interval), true
}

func hasTopics(im *metadata.Image) bool {
	for t := range im.ClientTopics() {
		if !t.Internal {
			return true
		}
	}
	return false
}
