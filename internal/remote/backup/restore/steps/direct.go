package steps

import (
	"context"
	"errors"
	"fmt"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/backup/catalog"
	"github.com/chronik-io/chronik/internal/remote/objstore"
)

// Controller is what the steps use of *controller.Restores.
type Controller interface {
	Image() *metadata.Image
	RestoreAccess(ctx context.Context, old *metadata.Image) (notes []string, err error)
	RestoreTopics(ctx context.Context, id int64, topics []controller.BackupTopic) error
	AdvanceRestore(ctx context.Context, id int64, to metadata.RestorePhase, notes []string) error
	FailRestore(ctx context.Context, id int64, cause string) error
	EndRestore(ctx context.Context, id int64, notes []string) error
}

// Nodes reaches the nodes of the cluster.
type Nodes interface {
	// AwaitApplied returns nil once a node has applied the metadata up to an offset.
	AwaitApplied(ctx context.Context, node int32, offset int64) error
	// StoreOffsets returns when the coordinators have stored the groups durably, or refused them for good. It returns a sentence for each refusal.
	StoreOffsets(ctx context.Context, groups []catalog.Group) (refused []string, err error)
}

// Direction is the controller's part in a restore.
type Direction struct {
	Controller Controller
	Nodes      Nodes
	// Open returns the store at a URL.
	Open func(url string) (objstore.Store, error)
	// CheckRoom, which may be nil, returns controller.ErrRestoreRefused if a restore of topics has to stop for a disk that is too full.
	CheckRoom func(context.Context) error
}

// errGiveUp marks a cause that only the user can remove.
var errGiveUp = errors.New("cannot go on")

// Step does the work of the restore's current phase. It does nothing if there is none, if the restore has failed, or while leaders fill
// their partitions. The caller repeats it, also after an error, until the restore has ended.
func (x *Direction) Step(ctx context.Context) (err error) {
	im := x.Controller.Image()
	r := im.Restore()
	switch {
	case r == nil || r.Failure != "":
	case r.Phase == metadata.RestoreCancelling:
		err = x.Controller.EndRestore(ctx, r.ID, nil)
	case r.Phase == metadata.RestoreTopics && !r.Whole():
		err = x.createOnly(ctx, r)
	case r.Phase == metadata.RestoreTopics:
		err = x.createTopics(ctx, im, r)
	case !im.RestoreProgress().Complete():
		if !r.Whole() && x.CheckRoom != nil {
			err = x.CheckRoom(ctx)
		}
	case r.Phase == metadata.RestoreRecords:
		err = x.Controller.AdvanceRestore(ctx, r.ID, metadata.RestoreOffsets, nil)
	case !r.Whole(): // groups stay as they are
		err = x.Controller.EndRestore(ctx, r.ID, nil)
	default:
		err = x.finish(ctx, im, r)
	}
	refused := errors.Is(err, controller.ErrRestoreRefused) || errors.Is(err, controller.ErrNoMemory)
	if unreadable(err) || errors.Is(err, errGiveUp) || refused {
		return x.Controller.FailRestore(ctx, r.ID, err.Error())
	}
	return err
}

func (x *Direction) open(ctx context.Context, r *metadata.Restore) (objstore.Store, *catalog.Descriptor, error) {
	s, err := x.Open(r.From)
	if err != nil {
		return nil, nil, err
	}
	d, err := catalog.Read(ctx, s, r.Cluster, catalog.ID{Number: r.Backup, Random: r.Random})
	return s, d, err
}

// createTopics restores what the metadata holds. The ACLs come before the topics that they protect.
func (x *Direction) createTopics(ctx context.Context, im *metadata.Image, r *metadata.Restore) error {
	// A coordinator that has not heard of the restore would tell a group that it has no offsets in a restored topic. A fenced node
	// coordinates nothing until it has caught up.
	for b := range im.Brokers() {
		if b.Fenced {
			continue
		}
		if err := x.Nodes.AwaitApplied(ctx, b.ID, r.ID); err != nil {
			return fmt.Errorf("node %d has not confirmed the start of the restore: %w", b.ID, err)
		}
	}
	s, d, err := x.open(ctx, r)
	if err != nil {
		return err
	}
	v, err := readSaved(ctx, s, d)
	if err != nil {
		return err
	}
	notes, err := x.Controller.RestoreAccess(ctx, v.image)
	if err != nil {
		return err
	}
	if err := x.Controller.RestoreTopics(ctx, r.ID, v.topics); err != nil {
		return err
	}
	return x.Controller.AdvanceRestore(ctx, r.ID, metadata.RestoreRecords, notes)
}

// createOnly is createTopics for a restore of topics, which restores nothing else.
func (x *Direction) createOnly(ctx context.Context, r *metadata.Restore) error {
	s, err := x.Open(r.From)
	if err != nil {
		return err
	}
	d, err := catalog.ReadCommitted(ctx, s, r.Cluster, catalog.ID{Number: r.Backup, Random: r.Random})
	if err != nil {
		return err
	}
	v, err := readSaved(ctx, s, d)
	if err == nil {
		err = v.keepOnly(r.Only, r.Untiered)
	}
	if err == nil {
		err = x.Controller.RestoreTopics(ctx, r.ID, v.topics)
	}
	if err != nil {
		return err
	}
	return x.Controller.AdvanceRestore(ctx, r.ID, metadata.RestoreRecords, nil)
}

// finish stores the offsets and ends the restore. They come last, so that their retention begins at its end.
func (x *Direction) finish(ctx context.Context, im *metadata.Image, r *metadata.Restore) error {
	notes, err := x.storeOffsets(ctx, im, r)
	if unreadable(err) && r.SkipMissing {
		notes, err = append(notes, fmt.Sprintf("Some groups have lost their offsets: %v.", err)), nil
	}
	if err != nil {
		return err
	}
	return x.Controller.EndRestore(ctx, r.ID, notes)
}
