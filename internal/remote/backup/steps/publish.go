package steps

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/backup/catalog"
	"github.com/chronik-io/chronik/internal/remote/objstore"
)

// Publish makes the index of the store show each committed backup, and until when it is kept. It then expires old backups. It uses Store,
// Controller and Owner of the options, and may run during Take.
//
// If the store is full, it returns that error, but still expires backups, provided that the index shows the newest complete one.
func Publish(ctx context.Context, o Options) error {
	im := o.Controller.Image()
	err := publish(ctx, o, im)
	if !objstore.Full(err) {
		return err
	}
	entries, unlisted := catalog.List(ctx, o.Store, im.Cluster().ID)
	b := im.NewestCompleteBackup()
	if unlisted != nil || b != nil && !slices.ContainsFunc(entries, func(e catalog.Entry) bool { return e.ID == catalog.IDOf(b) }) {
		return errors.Join(err, unlisted)
	}
	return errors.Join(err, expire(ctx, o, im))
}

func publish(ctx context.Context, o Options, im *metadata.Image) error {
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
	return expire(ctx, o, im)
}

func expire(ctx context.Context, o Options, im *metadata.Image) error {
	if o.Controller.Image().NextBackupNumber() != im.NextBackupNumber() { // no backup expires in favour of one that is not published
		return nil
	}
	return o.Controller.Expire(ctx)
}
