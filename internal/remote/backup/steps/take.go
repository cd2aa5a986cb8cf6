package steps

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/backup/catalog"
	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/uuid"
)

// ErrRestoring is returned while a whole restore runs.
var ErrRestoring = errors.New("a restore is running")

// Controller is one term of this node as the controller. Its calls fail once the term has ended.
type Controller interface {
	// Image returns the committed metadata. It has everything that earlier controllers have committed.
	Image() *metadata.Image
	// Settings returns the effective value of every setting of a topic.
	Settings(im *metadata.Image, t *metadata.Topic) map[string]string
	// Commit commits a backup; see metadata.DecideBackup. If it fails while the term lasts, the backup is never committed.
	Commit(ctx context.Context, b metadata.Backup) error
	// Expire removes the backups whose time is over; see metadata.DecideExpiry.
	Expire(ctx context.Context) error
}

// Owner is the object owner (S6).
type Owner interface {
	Advance(ctx context.Context, offset int64) (reached int64, err error)
}

// Nodes reaches all nodes, including this one. Each call has a time limit, and may be repeated.
type Nodes interface {
	// Hold makes a node delay DeleteRecords.
	Hold(ctx context.Context, node int32, attempt uint64) error
	// Offsets returns the groups of a partition of __consumer_offsets from an id on, and the id that the next call begins with, or "".
	Offsets(ctx context.Context, node, partition int32, from string) (groups []catalog.Group, next string, err error)
	// Upload begins step 3 for those of the partitions for which it has not begun, and returns a report for each.
	Upload(ctx context.Context, node int32, attempt uint64, partitions []Partition) ([]Report, error)
	// End tells a node that the attempt needs nothing more.
	End(ctx context.Context, node int32, attempt uint64) error
}

// Partition is a partition in the leader epoch in which a node is expected to lead it.
type Partition struct {
	Topic uuid.UUID `json:"t"`
	Index int32     `json:"p"`
	Epoch int32     `json:"e"`
}

// Report is how far a leader is with step 3 of a partition.
type Report struct {
	// Done is set once Head is committed and has everything below the high watermark that the leader noted in the expected epoch. Head may
	// be nil for an empty log.
	Done bool           `json:"done,omitempty"`
	Head *metadata.Head `json:"head,omitempty"`
	// Held is set if the node led in the expected epoch at step 1, and has delayed every DeleteRecords from then until it was done. A node
	// that learns late of its election still follows, and takes the log start of a deposed leader whose delay has run out.
	Held bool `json:"held,omitempty"`
	// Waiting says why it is not done.
	Waiting string `json:"waiting,omitempty"`
	// Stuck is set if waiting is in vain, because the store has lost an object that the disk cannot replace.
	Stuck bool `json:"stuck,omitempty"`
	// Damaged is set if waiting is in vain, because the leader's log has damage that needs an operator.
	Damaged bool `json:"damaged,omitempty"`
	// Loss is the name of an object that a reader has found missing or damaged.
	Loss string `json:"loss,omitempty"`
}

// Progress is the state of an attempt.
type Progress struct {
	Number int64
	Step   int // 1 to 4
	// Done of Total partitions have ended step 2 or 3. Waiting has the first MaxWaiting of the others.
	Done, Total int
	Waiting     []catalog.Gap
}

// MaxWaiting bounds Progress.Waiting.
const MaxWaiting = 5

// Options are the parts and settings of a backup.
type Options struct {
	Store      objstore.Store
	Controller Controller
	Owner      Owner
	Nodes      Nodes

	Now    func() time.Time
	Sleep  func(ctx context.Context, d time.Duration) error
	Random func() uint64
	// Parallel calls fn with 0 to n-1, and returns when all calls have.
	Parallel func(n int, fn func(i int))
	// Progress may be nil.
	Progress func(Progress)
	// Vet, which may be nil, says why the head of a partition must not count as stored, or returns "". loss is not empty if the leader
	// suspects an object, and may be its name. Calls are concurrent.
	Vet func(ctx context.Context, id partition.ID, h *metadata.Head, loss string) string

	Limit     time.Duration // how long step 3 may take [Limit]
	Patience  time.Duration // how long a partition may be without a leader or coordinator that answers [Patience]
	PartBytes int           // [catalog.MaxPartBytes]
}

// The defaults of Options.
const (
	Limit    = 10 * time.Minute
	Patience = 30 * time.Second
)

// The pause between two rounds of a step doubles.
const (
	firstPause   = 20 * time.Millisecond
	longestPause = time.Second
)

// attempt is one run of the steps.
type attempt struct {
	Options
	id      catalog.ID
	start   *metadata.Image // before step 1
	holding []int32         // the nodes that have confirmed step 1; at others it may arrive too late
	writer  *catalog.Writer
}

// Take takes a backup and commits it. Publish must follow. No sweep may take its image while Take runs (S9).
func Take(ctx context.Context, o Options) (*catalog.Descriptor, error) {
	o.Limit, o.Patience = cmp.Or(o.Limit, Limit), cmp.Or(o.Patience, Patience)
	a := &attempt{Options: o, start: o.Controller.Image()}
	if a.start.WholeRestore() != nil {
		return nil, ErrRestoring
	}
	if _, err := o.Owner.Advance(ctx, a.start.Offset()); err != nil {
		return nil, err
	}
	a.id = catalog.ID{Number: a.start.NextBackupNumber(), Random: o.Random()}
	a.writer = catalog.NewWriter(ctx, o.Store, a.start.Cluster().ID, a.id, o.Now(), o.PartBytes)

	a.report(Progress{Step: 1})
	a.holding = a.tell(ctx, o.Nodes.Hold)
	heads, err := a.gather(ctx)
	a.tell(ctx, o.Nodes.End)
	if err != nil {
		return nil, err
	}

	a.report(Progress{Step: 4})
	a.vet(ctx, heads)
	d, err := a.save(heads)
	if err != nil {
		return nil, err
	}
	if err := o.Controller.Commit(ctx, d.Backup()); err != nil {
		return nil, fmt.Errorf("commit backup %d: %w", a.id.Number, err)
	}
	return d, nil
}

// omits reports whether a restore of topics was filling t while the attempt ran. The backup then does not have the topic at all.
func (a *attempt) omits(t *metadata.Topic) bool {
	old := a.start.TopicByID(t.ID)
	return t.Partitions[0].Restore != nil && (old == nil || old.Restoring())
}

// gather runs steps 2 and 3.
func (a *attempt) gather(ctx context.Context) (*heads, error) {
	if err := a.saveOffsets(ctx); err != nil {
		return nil, err
	}
	return a.collectHeads(ctx)
}

// tell calls every node that is in service. It returns those that have answered. A delay that End misses ends by itself.
func (a *attempt) tell(ctx context.Context, call func(context.Context, int32, uint64) error) []int32 {
	var nodes []int32
	for b := range a.Controller.Image().Brokers() {
		if !b.Fenced {
			nodes = append(nodes, b.ID)
		}
	}
	a.Parallel(len(nodes), func(i int) {
		if call(ctx, nodes[i], a.id.Random) != nil {
			nodes[i] = metadata.NoLeader
		}
	})
	return slices.DeleteFunc(nodes, func(id int32) bool { return id == metadata.NoLeader })
}

func (a *attempt) report(p Progress) {
	if p.Number = a.id.Number; a.Progress != nil {
		a.Progress(p)
	}
}

// pause sleeps after a round of a step; the first round is 0.
func (a *attempt) pause(ctx context.Context, round int) error {
	return a.Sleep(ctx, min(firstPause<<min(round, 10), longestPause))
}

func (p *Progress) wait(topic string, partition int32, why string) {
	if len(p.Waiting) < MaxWaiting {
		p.Waiting = append(p.Waiting, catalog.Gap{Topic: topic, Partition: partition, Reason: why})
	}
}

const noLeader = "it has no leader"
