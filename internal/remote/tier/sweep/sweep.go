package sweep

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
	"github.com/chronik-io/chronik/internal/uuid"
)

// Errors of a sweep, besides those of the store and of package owner; match with errors.Is.
var (
	// ErrBackup is returned if the heads of a backup cannot be read, so that any object may be in use.
	ErrBackup = errors.New("a backup is unreadable")
	// ErrNotNow is returned without a store, while a whole restore runs, and if the store was claimed during the sweep.
	ErrNotNow = errors.New("the cluster has no store, is being restored, or has claimed its store")
)

// Cluster is the controller's part in a sweep.
type Cluster interface {
	// Still returns a committed image of a moment at which this node was the controller and no backup was running.
	Still(ctx context.Context) (*metadata.Image, error)
	// Image returns the last applied image.
	Image() *metadata.Image
	// RecordSweep commits the result, and the deleted topics that have no objects left.
	RecordSweep(ctx context.Context, sweep metadata.Sweep, cleared []uuid.UUID) error
}

// Owner is owner.Prefix or an owner.Keeper.
type Owner interface {
	Check(ctx context.Context) (reached int64, err error)
	Advance(ctx context.Context, offset int64) (reached int64, err error)
}

// Catalog knows the objects of backups.
type Catalog interface {
	// Folders returns the folders with these objects. The first has the descriptors.
	Folders() []string
	// Garbage returns a test for the objects of backups that, in the image, have expired or can no longer be committed.
	Garbage(im *metadata.Image) func(name string) bool
	// Heads calls visit for each head of a backup.
	Heads(ctx context.Context, b *metadata.Backup, visit func(topic uuid.UUID, partition int32, h *metadata.Head)) error
}

// Sweeper sweeps a cluster's prefix.
type Sweeper struct {
	Store     objstore.Store
	ClusterID string
	Cluster   Cluster
	Owner     Owner
	Catalog   Catalog
	NowMs     func() int64
	// Suspect, which may be nil, is called for a partition that lacks an object or has a marked one (S18). It must not block.
	Suspect func(topic uuid.UUID, partition int32)
	// ExpiryMs returns the time by which GraceMs ends (F13) [NowMs].
	ExpiryMs func() int64
	// Parallel calls do for 0 to n-1, some at a time, and returns the first error when all calls have returned. Calls are nested once.
	Parallel func(n int, do func(i int) error) error
	// Lease returns a context that ends after the time for which a check of the owner allows deleting.
	Lease func(ctx context.Context) (context.Context, context.CancelFunc)
	// GraceMs is the time after the deletion of a topic during which its uploads may still arrive. Its tombstone stays for that long.
	GraceMs int64
	// MaxManifests bounds the manifests whose names are in memory. The backups are read once for that many [500,000].
	MaxManifests int
}

// Result is what a sweep has done, also one that has failed.
type Result struct {
	metadata.Sweep
	// Cleared counts the deleted topics whose tombstones may now expire.
	Cleared int
	// Reasons explain the first of the skipped topics and partitions.
	Reasons []string
}

const (
	mostReasons = 20
	// mostFolders bounds the topics in the store, and the partitions of one.
	mostFolders = 1_000_000
)

// run is one sweep.
type run struct {
	*Sweeper
	im     *metadata.Image
	result Result
	// expiryMs is ExpiryMs when the sweep began.
	expiryMs int64
	// left are the deleted topics that may still have objects.
	left map[uuid.UUID]bool
	// behind is set while owner has only reached the offset reached, because the store is full.
	behind  bool
	reached int64
}

// Sweep runs one sweep and records it. It may be interrupted at any point.
func (s *Sweeper) Sweep(ctx context.Context) (Result, error) {
	began := s.NowMs()
	expiryMs := began
	if s.ExpiryMs != nil {
		expiryMs = s.ExpiryMs()
	}
	im, err := s.Cluster.Still(ctx)
	if err != nil {
		return Result{}, err
	}
	if im.Store() == nil || im.WholeRestore() != nil {
		return Result{}, ErrNotNow
	}
	r := &run{Sweeper: s, im: im, expiryMs: expiryMs, left: map[uuid.UUID]bool{}}
	r.result.TimestampMs = began
	if _, err := s.Owner.Advance(ctx, im.Offset()); err != nil {
		if objstore.Full(err) {
			err = r.makeRoom(ctx)
		}
		if err != nil {
			return r.result, err
		}
	}
	if err = r.backups(ctx); err == nil {
		err = r.topics(ctx)
	}
	if err == nil {
		err = r.record(ctx)
	}
	return r.result, err
}

// makeRoom sweeps a store that is too full to advance owner, and then advances it. Until then another copy of the cluster may own the prefix
// too, so the sweep spares what that copy may have uploaded, and tiered partitions in which it may have an earlier head (S9).
func (r *run) makeRoom(ctx context.Context) error {
	reached, err := r.Owner.Check(ctx)
	if err != nil {
		return err
	}
	first := &run{Sweeper: r.Sweeper, im: r.im, left: map[uuid.UUID]bool{}, behind: true, reached: reached}
	if err = first.backups(ctx); err == nil {
		err = first.topics(ctx)
	}
	if r.count(tally{objects: first.result.Objects, bytes: first.result.Bytes}); err != nil {
		return err
	}
	_, err = r.Owner.Advance(ctx, r.im.Offset())
	return err
}

func (r *run) backups(ctx context.Context) error {
	garbage := r.Catalog.Garbage(r.im)
	for _, folder := range r.Catalog.Folders() {
		var t tally
		err := r.deleteIn(ctx, folder, garbage, &t)
		if r.count(t); err != nil {
			return err
		}
	}
	return nil
}

// topics sweeps the partitions in groups, whose manifests fit into memory.
func (r *run) topics(ctx context.Context) error {
	names, err := r.Store.Folders(ctx, object.TopicsFolder(r.ClusterID), mostFolders)
	if err != nil {
		return fmt.Errorf("list the stored topics: %w", err)
	}
	size := max(1, cmp.Or(r.MaxManifests, 500_000)/(len(r.im.Backups())+1))
	var group []*partition
	listed := map[object.Folder]bool{}
	for _, name := range names {
		found, err := r.partitionsOf(ctx, name)
		if err != nil {
			return err
		}
		for _, p := range found {
			listed[p.folder] = true
		}
		for group = append(group, found...); len(group) >= size; group = slices.Delete(group, 0, size) {
			if err := r.partitions(ctx, group[:size]); err != nil {
				return err
			}
		}
	}
	r.suspectUnlisted(listed)
	return r.partitions(ctx, group)
}

// partitionsOf returns the partitions in the folder of a topic that the image knows.
func (r *run) partitionsOf(ctx context.Context, name string) (found []*partition, err error) {
	id, err := uuid.Parse(name)
	if err != nil || id.String() != name {
		return nil, nil
	}
	t := r.im.TopicByID(id)
	if t == nil && r.im.Tombstone(id) == nil {
		if now := r.Cluster.Image(); now.TopicByID(id) == nil && now.Tombstone(id) == nil { // else it is newer than this sweep
			r.skip(fmt.Sprintf("topic id %s is unknown", id))
		}
		return nil, nil
	}
	if t != nil && t.Restoring() { // no head refers to its copies yet (S17)
		return nil, nil
	}
	numbers, err := r.Store.Folders(ctx, object.TopicFolder(r.ClusterID, id), mostFolders)
	if err != nil {
		return nil, fmt.Errorf("list the stored partitions of topic id %s: %w", id, err)
	}
	for _, text := range numbers {
		n, err := strconv.ParseUint(text, 10, 31)
		if err != nil || strconv.FormatUint(n, 10) != text {
			continue
		}
		p := &partition{folder: object.Folder{Cluster: object.ClusterName(r.ClusterID), Topic: id, Partition: int32(n)}, deleted: t == nil}
		if t != nil {
			state := t.Partition(int32(n))
			if state == nil {
				r.skip(fmt.Sprintf("partition %d of topic id %s is unknown", n, id))
				continue
			}
			h := r.im.Head(id, int32(n))
			p.epoch, p.sequence = state.LeaderEpoch, h.NextSequence()-1
			if r.behind {
				if h.IsTiered() && h.Offset > r.reached {
					continue
				}
				p.epoch = 0 // the other copy may still be in an earlier one
			}
			p.refer(h)
		}
		found = append(found, p)
	}
	return found, nil
}

func (r *run) partitions(ctx context.Context, group []*partition) error {
	if len(group) == 0 {
		return nil
	}
	if err := r.readBackups(ctx, group); err != nil {
		return err
	}
	err := r.Parallel(len(group), func(i int) error { return r.partition(ctx, group[i]) })
	for _, p := range group {
		if r.count(p.tally); p.unreadable != nil {
			r.skip(p.unreadable.Error())
		}
		if p.deleted && (p.unreadable != nil || p.inUse) {
			r.left[p.folder.Topic] = true
		}
	}
	return err
}

// readBackups gives each partition the manifests that backups refer to.
func (r *run) readBackups(ctx context.Context, group []*partition) error {
	byFolder := make(map[object.Folder]*partition, len(group))
	for _, p := range group {
		byFolder[p.folder] = p
	}
	cluster := object.ClusterName(r.ClusterID)
	for _, b := range r.im.Backups() {
		err := r.Catalog.Heads(ctx, b, func(topic uuid.UUID, n int32, h *metadata.Head) {
			if p := byFolder[object.Folder{Cluster: cluster, Topic: topic, Partition: n}]; p != nil {
				p.refer(h)
			}
		})
		if err != nil {
			return fmt.Errorf("%w: backup %d: %w", ErrBackup, b.Number, err)
		}
	}
	return nil
}

// record commits the result. A tombstone is released only by a sweep that began after the last upload to its topic, or that object would
// belong to an unknown topic and stay forever (S10).
func (r *run) record(ctx context.Context) error {
	var cleared []uuid.UUID
	for t := range r.im.Tombstones() {
		if t.Stored && !r.left[t.ID] && t.DeletedMs+r.GraceMs <= r.expiryMs && len(cleared) < metadata.MaxSweptTopics {
			cleared = append(cleared, t.ID)
		}
	}
	if err := r.owns(ctx); err != nil { // a directory that was unmounted meanwhile has looked empty
		return err
	}
	if err := r.Cluster.RecordSweep(ctx, r.result.Sweep, cleared); err != nil {
		return err
	}
	r.result.Cleared = len(cleared)
	return nil
}

func (r *run) count(t tally) {
	r.result.Objects, r.result.Bytes = r.result.Objects+t.objects, r.result.Bytes+t.bytes
}

func (r *run) skip(reason string) {
	if r.result.Skipped++; len(r.result.Reasons) < mostReasons {
		r.result.Reasons = append(r.result.Reasons, reason)
	}
}
