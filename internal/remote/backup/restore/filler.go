package restore

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/replica"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/backup/restore/steps"
	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/storage/partition"
)

// A node with its full memory fills maxJobs partitions at once. Each holds at most 8 blocks of 4 MiB, and copies maxRequests chunks at once.
const (
	maxJobs     = 4
	maxRequests = 8
)

// FillerOptions are the parts of a Filler.
type FillerOptions struct {
	NodeID   int32
	Image    func() *metadata.Image
	Replicas *replica.Set
	// Open returns the store at a URL. Own returns this cluster's store, if the cluster owns its prefix (S6).
	Open func(url string) (objstore.Store, error)
	Own  func(context.Context) (objstore.Store, error)
	// Report returns when this node's image has the report.
	Report func(context.Context, metadata.FillReport) error
	// MemoryShare is the fraction of their full sizes that this node's budgets have.
	MemoryShare float64
	Logger      *slog.Logger
}

// scale returns this node's share of a limit, but at least 1.
func (o *FillerOptions) scale(full int) int { return max(int(float64(full)*o.MemoryShare), 1) }

// Filler fills the partitions of a restore that this node leads.
type Filler struct {
	o       FillerOptions
	changed chan struct{} // capacity 1: a restore has changed, or a job has ended
	running sync.WaitGroup
	copies  *window
	queue   []partition.ID // owned by Run: what needed filling at the last look
	lookAt  time.Time      // owned by Run: the earliest time of the next look

	mu      sync.Mutex // guards the fields below
	jobs    map[partition.ID]*job
	retries map[partition.ID]retry // of partitions that this node leads
}

type job struct {
	epoch int32
	stop  context.CancelFunc
	bytes atomic.Int64
}

// retry is the last error of a partition.
type retry struct {
	cause string
	after time.Time
}

// Activity is what a node is doing for a restore.
type Activity struct {
	// Bytes are those that are done of the partitions that it is filling.
	Bytes int64
	// Waiting says why a partition is held up, if one is.
	Waiting string
}

// NewFiller returns a filler. Subscribe Apply to the metadata log, and call Run.
func NewFiller(o FillerOptions) *Filler {
	return &Filler{o: o, changed: make(chan struct{}, 1), copies: newWindow(), jobs: map[partition.ID]*job{}, retries: map[partition.ID]retry{}}
}

// Apply takes a change of the metadata.
func (f *Filler) Apply(_, cur *metadata.Image, _ *metadata.Delta) {
	if cur.Restore() != nil {
		signal(f.changed)
	}
}

// Activity returns what this node is doing.
func (f *Filler) Activity() (a Activity) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, j := range f.jobs {
		a.Bytes += j.bytes.Load()
	}
	for _, r := range f.retries {
		a.Waiting = max(a.Waiting, r.cause) // any, but always the same
	}
	return a
}

// Run fills partitions until ctx ends.
func (f *Filler) Run(ctx context.Context) error {
	defer f.running.Wait()
	for ctx.Err() == nil {
		var again <-chan time.Time
		im := f.o.Image()
		if f.schedule(ctx, im); im.Restore() != nil {
			again = time.After(lookInterval)
		}
		select {
		case <-f.changed:
		case <-again:
		case <-ctx.Done():
		}
	}
	return nil
}

// wanted returns the leader epoch in which this node has to fill a partition.
func (f *Filler) wanted(im *metadata.Image, id partition.ID) (epoch int32, ok bool) {
	_, p := im.Partition(id.Topic, id.Partition)
	if r := im.Restore(); r == nil || r.Phase == metadata.RestoreCancelling || p == nil || !r.Whole() && r.Failure != "" { // a disk may be full
		return 0, false
	}
	return p.LeaderEpoch, p.Leader == f.o.NodeID && p.NeedsFilling()
}

// schedule stops the jobs that are out of date, and starts others.
func (f *Filler) schedule(ctx context.Context, im *metadata.Image) {
	if im.Restore() == nil {
		f.queue = nil
	} else if len(f.queue) == 0 && !time.Now().Before(f.lookAt) {
		f.look(im)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for id, j := range f.jobs {
		if epoch, ok := f.wanted(im, id); !ok || epoch != j.epoch {
			j.stop()
		}
	}
	if im.Restore() == nil {
		clear(f.retries)
	}
	for ; len(f.queue) > 0 && len(f.jobs) < f.o.scale(maxJobs); f.queue = f.queue[1:] {
		id := f.queue[0]
		if epoch, ok := f.wanted(im, id); ok && f.jobs[id] == nil && !time.Now().Before(f.retries[id].after) {
			f.start(ctx, id, epoch)
		}
	}
}

// look queues the partitions that this node has to fill, and forgets the errors of others.
func (f *Filler) look(im *metadata.Image) {
	began := time.Now()
	for t := range im.ClientTopics() {
		for n, p := range t.Partitions {
			if p.Leader == f.o.NodeID && p.NeedsFilling() {
				f.queue = append(f.queue, partition.ID{Topic: t.ID, Partition: int32(n)})
			}
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for id := range f.retries {
		if _, ok := f.wanted(im, id); !ok {
			delete(f.retries, id)
		}
	}
	f.lookAt = time.Now().Add(restAfter(began) - lookInterval)
}

// start begins a job. mu is held.
func (f *Filler) start(ctx context.Context, id partition.ID, epoch int32) {
	ctx, cancel := context.WithCancel(ctx)
	j := &job{epoch: epoch, stop: cancel}
	f.jobs[id] = j
	f.running.Go(func() {
		defer cancel()
		name, err := f.fill(ctx, id, j)
		f.mu.Lock()
		defer f.mu.Unlock()
		delete(f.jobs, id)
		switch {
		case err == nil || ctx.Err() != nil:
			delete(f.retries, id)
		case errors.Is(err, replica.ErrNotLeader): // the replica is about to follow the metadata
			f.retries[id] = retry{after: time.Now().Add(lookInterval)}
		default:
			if len(f.retries) == 0 {
				f.o.Logger.Warn("cannot fill a partition from the backup; retrying", "topic", name, "partition", id.Partition, "error", err)
			}
			f.retries[id] = retry{fmt.Sprintf("%s-%d on node %d: %v", name, id.Partition, f.o.NodeID, err), time.Now().Add(retryDelay)}
		}
		signal(f.changed)
	})
}

// fill takes a partition to its next state, and returns the name of its topic.
func (f *Filler) fill(ctx context.Context, id partition.ID, j *job) (string, error) {
	im, r := f.o.Image(), f.o.Replicas.Get(id.Topic, id.Partition)
	if epoch, ok := f.wanted(im, id); !ok || epoch != j.epoch || r == nil || r.Log() == nil || !r.StillLeads(epoch) {
		return "", replica.ErrNotLeader
	}
	from, err := f.o.Open(im.Restore().From)
	if err != nil {
		return r.Topic(), err
	}
	own, err := f.o.Own(ctx)
	if err != nil {
		return r.Topic(), err
	}
	x := steps.Filling{Image: im, TopicID: id.Topic, Partition: id.Partition, Log: &ledLog{r, j.epoch}, From: from, To: paced{own, f.copies},
		Report: f.o.Report, Parallel: parallel, NowMs: func() int64 { return time.Now().UnixMilli() }, Random: rand.Uint64,
		Requests: f.o.scale(maxRequests), Progress: func(n int64) { j.bytes.Add(n) }}
	if !im.Restore().Whole() { // the node's clients need its memory too
		x.Blocks = 1
	}
	return r.Topic(), x.Run(ctx)
}

func parallel(n int, task func(int)) {
	var wg sync.WaitGroup
	for i := range n {
		wg.Go(func() { task(i) })
	}
	wg.Wait()
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
