package steps

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/remote/backup/catalog"
)

// Publish makes the index of the store show each committed backup, and until when it is kept. It then expires old backups. It uses Store,
// Controller and Owner of the options, and may run during Take.
func Publish(ctx context.Context, o Options) error {
	im := o.Controller.Image()
	if len(im.Backups()) == 0 {
		return nil
	}
	if _, err := o.Owner.Advance(ctx, im.Offset()); err != nil {
		return err
	}
	entries, err := catalog.List(ctx, o.Store, im.Cluster().ID)
	if err != nil {
		return err
	}
	listed := make(map[catalog.ID]catalog.Entry, len(entries))
	for _, e := range entries {
		listed[e.ID] = e
	}
	for _, b := range slices.Backward(im.Backups()) {
		id := catalog.IDOf(b)
		err := catalog.Publish(ctx, o.Store, im.Cluster().ID, cmp.Or(listed[id], catalog.Entry{ID: id}), b.KeptUntilMs)
		// An older backup that has lost both copies of its descriptor must be able to expire.
		if err != nil && (!catalog.Lost(err) || b == im.NewestCompleteBackup()) {
			return fmt.Errorf("publish backup %d: %w", b.Number, err)
		}
	}
	if o.Controller.Image().NextBackupNumber() != im.NextBackupNumber() { // no backup expires in favour of one that is not published
		return nil
	}
	return o.Controller.Expire(ctx)
}
