package fetcher

import (
	"bytes"
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/cluster/replica"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/mirror/source"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/uuid"
)

const (
	// DefaultMemoryBytes is the default of Options.MemoryBytes.
	DefaultMemoryBytes = 32 << 20
	// recheckEvery is how often the leaderships are looked at without a notification, and soonAfter when the image and a replica disagree.
	recheckEvery = time.Second
	soonAfter    = 20 * time.Millisecond
)

// Controller takes the reports of leaders; *controllerclient.Client is one.
type Controller interface {
	ReportMirrors(ctx context.Context, halts []metadata.MirrorHaltReport, cutOvers []metadata.CutOverReport) error
}

// Options configure a Fetcher.
type Options struct {
	NodeID     int32
	Image      func() *metadata.Image
	Replicas   *replica.Set
	Mesh       peer.Calls // nil if there are no other nodes
	Controller Controller
	Sources    *source.Pool
	Logger     *slog.Logger
	// MemoryBytes is shared by the responses of all sources' brokers [DefaultMemoryBytes].
	MemoryBytes int
	// Upload asks for a head with the stable records of a tiered partition (X26). It must not block, and may be nil.
	Upload func(partition.ID)
}

// Fetcher copies the mirror partitions that this node leads.
type Fetcher struct {
	o       Options
	changed signal // of the leaderships
	due     signal // there may be something to report

	led         atomic.Pointer[[]*part] // sorted by id; written by Run
	brokers     atomic.Int64            // running loops, which share the memory
	connections atomic.Uint64           // numbers the connections to all sources
	garbage     garbage

	mu     sync.Mutex
	totals map[uuid.UUID]*totals // by mirror

	// Owned by Run.
	parts   map[*replica.Replica]*part
	mirrors map[uuid.UUID]*mirror
	running sync.WaitGroup
}

type totals struct {
	bytes, records atomic.Int64
}

// New returns a fetcher that answers the controller's calls. It copies while Run runs.
func New(o Options) *Fetcher {
	o.MemoryBytes = cmp.Or(o.MemoryBytes, DefaultMemoryBytes)
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	f := &Fetcher{o: o, changed: newSignal(), due: newSignal(), totals: map[uuid.UUID]*totals{},
		parts: map[*replica.Replica]*part{}, mirrors: map[uuid.UUID]*mirror{}}
	f.led.Store(new([]*part))
	o.Replicas.OnMirrorRoles(f.changed.send)
	f.progressCall().Serve()
	f.startsCall().Serve()
	return f
}

// Run copies until ctx ends, and returns nil when all its goroutines have.
func (f *Fetcher) Run(ctx context.Context) error {
	defer f.running.Wait()
	f.running.Go(func() { f.report(ctx) })
	for ctx.Err() == nil {
		wait := forever
		if settled := f.follow(ctx); !settled {
			wait = soonAfter
		} else if len(f.parts) > 0 {
			wait = recheckEvery
		}
		f.changed.wait(ctx, wait)
	}
	return nil
}

// follow gives each read-only partition that this node leads the work that the metadata wants. It returns false if it has to look again soon.
func (f *Fetcher) follow(ctx context.Context) (settled bool) {
	im := f.o.Image()
	for _, r := range f.o.Replicas.LedMirrors() {
		if f.parts[r] == nil {
			f.parts[r] = newPart(f, r)
		}
	}
	// A leader that is cut off for a while keeps what it knows.
	maps.DeleteFunc(f.parts, func(r *replica.Replica, p *part) bool {
		gone := r.Leader() != f.o.NodeID || !r.ReadOnly() || f.o.Replicas.Get(p.id.Topic, p.id.Partition) != r
		if gone {
			p.retire()
		}
		return gone
	})
	led := slices.SortedFunc(maps.Values(f.parts), func(a, b *part) int { return compareIDs(a.id, b.id) })
	copied := map[uuid.UUID][]*part{}
	settled = true
	for _, p := range led {
		mirror, ok := p.follow(im)
		if settled = settled && ok; !mirror.IsZero() {
			copied[mirror] = append(copied[mirror], p)
		}
	}
	f.led.Store(&led)
	f.runMirrors(ctx, im, copied)
	f.due.send()
	return settled
}

func compareIDs(a, b partition.ID) int {
	return cmp.Or(bytes.Compare(a.Topic[:], b.Topic[:]), cmp.Compare(a.Partition, b.Partition))
}

// runMirrors starts and stops the goroutines of mirrors, and hands them their partitions.
func (f *Fetcher) runMirrors(ctx context.Context, im *metadata.Image, copied map[uuid.UUID][]*part) {
	for id, m := range f.mirrors {
		if copied[id] == nil {
			m.stop()
			delete(f.mirrors, id)
		}
	}
	for id, parts := range copied {
		m := f.mirrors[id]
		if m == nil {
			m = startMirror(ctx, f, im.MirrorByID(id))
			f.mirrors[id] = m
		}
		m.assign(parts)
	}
}

// totalsOf returns the counters of a mirror, and forgets those of deleted ones.
func (f *Fetcher) totalsOf(im *metadata.Image, m *metadata.Mirror) *totals {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.totals[m.ID] == nil {
		maps.DeleteFunc(f.totals, func(id uuid.UUID, _ *totals) bool { return im.MirrorByID(id) == nil })
		f.totals[m.ID] = new(totals)
	}
	return f.totals[m.ID]
}

// Totals returns what this node has copied for each mirror that exists, sorted by name.
func (f *Fetcher) Totals() []Totals {
	f.mu.Lock()
	defer f.mu.Unlock()
	var all []Totals
	for _, m := range f.o.Image().Mirrors() {
		all = append(all, Totals{Mirror: m.Name})
		if t := f.totals[m.ID]; t != nil {
			all[len(all)-1] = Totals{m.Name, t.bytes.Load(), t.records.Load()}
		}
	}
	return all
}

// forever makes signal.wait wait without a timer.
const forever time.Duration = -1

// signal wakes one goroutine. Signals that arrive before it waits count as one.
type signal chan struct{}

func newSignal() signal { return make(signal, 1) }

func (s signal) send() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// wait returns after a signal, after d, or when ctx ends.
func (s signal) wait(ctx context.Context, d time.Duration) {
	var timeout <-chan time.Time
	if d != forever {
		timeout = time.After(d)
	}
	select {
	case <-s:
	case <-timeout:
	case <-ctx.Done():
	}
}

// backoff is a pause that doubles with each failure.
type backoff time.Duration

func (b *backoff) next(least, most time.Duration) time.Duration {
	*b = backoff(min(max(2*time.Duration(*b), least), most))
	return time.Duration(*b)
}
