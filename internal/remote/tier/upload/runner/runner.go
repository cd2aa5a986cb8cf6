package runner

import (
	"cmp"
	"context"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronik-io/chronik/internal/clock"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
	"github.com/chronik-io/chronik/internal/remote/tier/upload"
	"github.com/chronik-io/chronik/internal/storage/partition"
)

// Led is a partition in a leader epoch.
type Led struct {
	ID    partition.ID
	Epoch int32
}

// Node has the partitions of a node. Its methods do not block.
type Node interface {
	// Led returns the partitions of client topics that the node leads; none unless the cluster has a store.
	Led() []Led
	// Open returns a partition, or nil unless the node leads it in that epoch.
	Open(Led) Leader
}

// Leader is a partition on its leader. Its methods may be called from any goroutine.
type Leader interface {
	upload.Replica
	// ReleaseLocal lets the local retention delete below an offset (S7).
	ReleaseLocal(offset int64) error
	OpenTransactions() []partition.OpenTransaction
}

// Linger is the default of Options.Linger. Two events fit into the 20 s for which a backup delays DeleteRecords (S16).
const Linger = 8 * time.Second

// Options configure a Runner. Zero fields take the defaults in brackets.
type Options struct {
	// Upload needs Store and Owner. The Runner provides memory, time and random numbers.
	Upload    upload.Options
	ClusterID string
	Node      Node
	// Commit sends heads as one event, until the outcome of each is known or ctx ends.
	Commit func(ctx context.Context, changes []metadata.HeadChange) []error

	CheckEvery  time.Duration // interval of the retention check [5 min]
	Tick        time.Duration // how often logs are looked at, and for how long a check of the owner counts [1 s]
	Linger      time.Duration // how long heads wait for those of other partitions [Linger]
	MemoryBytes int64         // [128 MiB]
	Workers     int           // most partitions that upload at once [32]
	Logger      *slog.Logger
	// Clock guards stamps and expiry. If it is nil, the machine's clock is trusted.
	Clock *clock.Clock
}

// Runner uploads the partitions that a node leads.
type Runner struct {
	o       Options
	upload  *upload.Options
	changed atomic.Bool   // the metadata has changed since the partitions were listed
	send    chan struct{} // bound 1: a signal to look at proposals
	wg      sync.WaitGroup

	mu          sync.Mutex
	ctx         context.Context // of Run; nil before
	entries     map[partition.ID]*entry
	queue       []*entry // waiting for a worker; each at most once
	workers     int
	working     workingSet // those that will propose a head
	proposals   []proposal
	lastSent    time.Time
	failing     int // entries with an error
	lastWarning time.Time
	warned      bool // and no line has said since that uploads work
	totals      Totals
}

// entry is a partition in one leader epoch.
type entry struct {
	Led
	leader Leader

	// The worker whose turn it is owns these.
	p         *upload.Partition
	done      func(partition.ID, *metadata.Head) // for the goal of a backup
	checking  bool                               // the retention check is still to do
	releasing bool                               // so is ReleaseLocal
	sent      metadata.HeadChange                // the last one that was not refused
	pause     time.Duration                      // the last one before another try
	oldestAt  int64                              // the offset that oldestMs is about

	// Runner.mu guards the rest.
	inbox     inbox
	attempt   uint64 // of the last backup
	backedUp  bool   // attempt is set
	queued    bool
	running   bool
	gone      bool
	timer     *time.Timer // ends a pause
	seenEnd   int64       // the high watermark at the last turn
	pollAt    time.Time   // from then on a log that has grown gets a turn
	pollTicks int
	state     upload.State
	notReady  bool
	oldestMs  int64
	err       error
	errSince  time.Time
	held      error // upload.ErrOnlyCopy; unlike err it delays no upload, and only a release ends it
	heldSince time.Time
}

// inbox has what others have asked of an entry since its last turn.
type inbox struct {
	backup   func(partition.ID, *metadata.Head)
	check    bool
	hurry    bool
	again    int64
	resolved bool
	outcome  error
}

// relistTicks is the most ticks between two listings of the partitions: a node can stop leading without a change of its metadata.
const relistTicks = 10

// New returns a Runner. Call Run.
func New(o Options) *Runner {
	o.CheckEvery, o.Tick, o.Linger = cmp.Or(o.CheckEvery, 5*time.Minute), cmp.Or(o.Tick, time.Second), cmp.Or(o.Linger, Linger)
	o.MemoryBytes, o.Workers, o.Logger = cmp.Or(o.MemoryBytes, 128<<20), cmp.Or(o.Workers, 32), cmp.Or(o.Logger, slog.Default())
	u := o.Upload
	u.Owner, u.Memory = newSharedOwner(u.Owner, o.Tick), newMemory(o.MemoryBytes)
	u.Store = newWindow(u.Store, o.Workers)
	u.NowMs, u.Random = func() int64 { return o.Clock.Now().UnixMilli() }, rand.Uint64
	r := &Runner{o: o, upload: u.WithDefaults(), send: make(chan struct{}, 1), entries: map[partition.ID]*entry{}}
	r.changed.Store(true)
	return r
}

// Changed notes that the metadata has changed. It does not block.
func (r *Runner) Changed() { r.changed.Store(true) }

// Run returns when ctx ends.
func (r *Runner) Run(ctx context.Context) error {
	r.mu.Lock()
	r.ctx = ctx
	r.startWorkers()
	r.mu.Unlock()
	r.wg.Go(func() { r.runSender(ctx) })
	tick, check := time.NewTicker(r.o.Tick), time.NewTicker(r.o.CheckEvery)
	defer tick.Stop()
	defer check.Stop()
	for n := 1; ; n++ {
		select {
		case <-ctx.Done():
			r.stop()
			return nil
		case <-check.C:
			r.list()
			r.checkAll()
		case <-tick.C:
			if r.changed.Swap(false) || n%relistTicks == 0 {
				r.list()
			}
			r.poll()
			r.retryRepaired()
		}
	}
}

func (r *Runner) stop() {
	r.mu.Lock() // nobody starts a worker after this
	for _, e := range r.entries {
		e.stopTimer()
	}
	r.mu.Unlock()
	r.wg.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, e := range r.entries {
		r.remove(e)
	}
}

// list adds the partitions that the node has come to lead, removes the others, and gives a turn to those whose settings have changed.
func (r *Runner) list() {
	for _, led := range r.o.Node.Led() {
		r.entry(led)
	}
	for _, e := range r.all() {
		v, err := e.leader.View()
		r.mu.Lock()
		if isNotLeader(err) {
			r.remove(e)
		} else if err == nil && v.Unsettled() && e.timer == nil && e.state == upload.Idle {
			r.expect(e)
		}
		r.mu.Unlock()
	}
}

// entry returns the entry of a partition, and creates it if necessary. It returns nil unless the node leads it in that epoch.
func (r *Runner) entry(led Led) *entry {
	r.mu.Lock()
	e := r.entries[led.ID]
	r.mu.Unlock()
	if e != nil && e.Epoch == led.Epoch {
		return e
	}
	leader := r.o.Node.Open(led)
	if leader == nil {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if e = r.entries[led.ID]; e != nil {
		if e.Epoch == led.Epoch {
			return e
		} else if e.Epoch > led.Epoch {
			return nil
		}
		r.remove(e)
	}
	folder := object.Folder{Cluster: r.o.ClusterID, Topic: led.ID.Topic, Partition: led.ID.Partition}
	e = &entry{Led: led, leader: leader, p: upload.New(r.upload, folder, led.Epoch, leader), seenEnd: -1, oldestAt: -1}
	r.entries[led.ID] = e
	return e
}

// remove forgets an entry. The caller holds mu.
func (r *Runner) remove(e *entry) {
	if e.gone {
		return
	}
	e.gone = true
	e.stopTimer()
	delete(r.entries, e.ID)
	r.setError(e, nil)
	r.settle(e)
	if !e.running {
		e.p.Pause()
	}
}

func (r *Runner) all() []*entry {
	r.mu.Lock()
	defer r.mu.Unlock()
	all := make([]*entry, 0, len(r.entries))
	for _, e := range r.entries {
		all = append(all, e)
	}
	return all
}

// poll gives a turn to the idle partitions that have grown.
func (r *Runner) poll() {
	now := time.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, e := range r.entries {
		if e.state == upload.Idle && e.timer == nil && !e.running && !now.Before(e.pollAt) && e.leader.HighWatermark() != e.seenEnd {
			r.enqueue(e)
		}
	}
}

// Hurry asks for a head with the stable records of a tiered partition, ahead of the retention check (X26). It does not block. The request
// is dropped while the partition fails or has not applied its last head to the disk, so the caller repeats it.
func (r *Runner) Hurry(id partition.ID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if e := r.entries[id]; e != nil && e.state != upload.Proposed {
		if e.inbox.hurry = true; e.timer == nil {
			r.expect(e)
		}
	}
}

// Check begins a retention check of one partition. It does not block.
func (r *Runner) Check(id partition.ID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if e := r.entries[id]; e != nil {
		e.inbox.check = true
		r.expect(e)
	}
}

// checkAll begins a retention check.
func (r *Runner) checkAll() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, e := range r.entries {
		if e.inbox.check = true; e.timer == nil { // one that has failed keeps its pause
			r.expect(e)
		}
	}
}
