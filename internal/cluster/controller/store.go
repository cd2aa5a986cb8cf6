package controller

import (
	"context"
	"slices"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// Store executes the operations on the object store: it commits heads, backups and sweeps.
type Store struct{ *proposer }

// ProposeStore commits the events that decide returns for the working image, all or none, and returns the offset of the last. It is for the
// protocols of the store, whose decisions are pure functions. decide may run more than once. If it returns no events, ProposeStore still
// returns only when the image that it saw is committed.
func (st *Store) ProposeStore(ctx context.Context, what string, decide func(im *metadata.Image) ([]metadata.Event, error)) (int64, error) {
	return st.proposeAt(ctx, what, func(d *draft) error {
		if v := d.image().Cluster().MetadataVersion; v < metadata.StoreVersion {
			return refuse(metadata.ErrVersion, "Backups and tiered topics are not available at metadata.version %d."+finalizeHint, v)
		}
		events, err := decide(d.image())
		if err != nil {
			return err
		}
		return d.add(events...)
	})
}

// CommitHeads commits the heads that a leader proposes, in one event per metadata.MaxHeadChanges (S1). The outcomes are those of
// metadata.DecideHeads, in the order of the request. After an error all outcomes are unknown, and the leader retries the changes unchanged.
func (st *Store) CommitHeads(ctx context.Context, leader int32, changes []metadata.HeadChange) ([]error, error) {
	results := make([]error, 0, len(changes))
	for some := range slices.Chunk(changes, metadata.MaxHeadChanges) {
		var outcomes []error
		_, err := st.ProposeStore(ctx, "commit heads", func(im *metadata.Image) ([]metadata.Event, error) {
			var ev *metadata.HeadsCommitted
			if ev, outcomes = metadata.DecideHeads(im, leader, some); ev == nil {
				return nil, nil
			}
			return []metadata.Event{ev}, nil
		})
		if err != nil {
			return nil, err
		}
		results = append(results, outcomes...)
	}
	return results, nil
}

// CreateStore records that the object owner was created in the store with the URL (S6). It succeeds if that is already recorded.
func (st *Store) CreateStore(ctx context.Context, url string) error {
	if err := metadata.CheckStoreURL(url); err != nil {
		return refuse(ErrInvalidRequest, "Cannot use the store: %s.", err)
	}
	_, err := st.ProposeStore(ctx, "create store", func(im *metadata.Image) ([]metadata.Event, error) {
		switch s := im.Store(); {
		case s == nil:
			return []metadata.Event{&metadata.StoreCreated{URL: url, TimestampMs: st.nowMs()}}, nil
		case s.URL != url:
			return nil, refuse(ErrInvalidRequest, "The store of this cluster is %s, not %s.", s.URL, url)
		}
		return nil, nil
	})
	return err
}

// RecordSweep records a sweep, and the deleted topics that have no objects left (S10). Topics beyond metadata.MaxSweptTopics wait for the next.
func (st *Store) RecordSweep(ctx context.Context, sweep metadata.Sweep, cleared []uuid.UUID) error {
	_, err := st.ProposeStore(ctx, "record sweep", func(im *metadata.Image) ([]metadata.Event, error) {
		if im.Store() == nil {
			return nil, errNoStore
		}
		if im.WholeRestore() != nil {
			return nil, errRestoring
		}
		ev := &metadata.StoreSwept{Sweep: sweep}
		for _, id := range cleared {
			if t := im.Tombstone(id); t != nil && t.Stored && len(ev.Cleared) < metadata.MaxSweptTopics {
				ev.Cleared = append(ev.Cleared, id)
			}
		}
		return []metadata.Event{ev}, nil
	})
	return err
}

var (
	errNoStore   = refuse(ErrInvalidRequest, "The cluster has no store. Set store.url on every node.")
	errRestoring = refuse(ErrInvalidRequest, "Backups and sweeps wait until the restore has ended.")
)

// CommitBackup commits a backup (S16), and succeeds if it is already committed. check, which may be nil, can refuse it for the working image.
func (st *Store) CommitBackup(ctx context.Context, b metadata.Backup, check func(im *metadata.Image) error) error {
	_, err := st.ProposeStore(ctx, "commit backup", func(im *metadata.Image) ([]metadata.Event, error) {
		events, err := metadata.DecideBackup(im, b, st.expiryMs())
		if err != nil {
			return nil, refuse(ErrInvalidRequest, "Cannot commit backup %d: %s.", b.Number, err)
		}
		if len(events) > 0 && im.WholeRestore() != nil {
			return nil, errRestoring
		}
		if len(events) > 0 && check != nil {
			return events, check(im)
		}
		return events, nil
	})
	return err
}

// KeepBackup keeps a backup until a time in Unix milliseconds, whatever the retention. 0 leaves it to the retention again.
func (st *Store) KeepBackup(ctx context.Context, number, untilMs int64) error {
	_, err := st.ProposeStore(ctx, "keep backup", func(im *metadata.Image) ([]metadata.Event, error) {
		b, now, others := im.Backup(number), st.nowMs(), 0
		for _, o := range im.Backups() {
			if o != b && o.KeptUntilMs > now {
				others++
			}
		}
		switch {
		case b == nil:
			return nil, refuse(ErrUnknownBackup, "There is no backup %d. It may have expired.", number)
		case untilMs < 0:
			return nil, refuse(ErrInvalidRequest, "The time %d is negative.", untilMs)
		case untilMs > now && others >= metadata.MaxKeptBackups:
			return nil, refuse(ErrInvalidRequest, "At most %d backups can be kept beyond their retention.", metadata.MaxKeptBackups)
		case untilMs == b.KeptUntilMs:
			return nil, nil
		}
		return []metadata.Event{&metadata.BackupKept{Number: number, UntilMs: untilMs}}, nil
	})
	return err
}

// DeleteBackup removes a backup, and succeeds if it is gone already. It refuses a kept one.
// Without newestToo, it also refuses the newest complete one and the newest intact one.
func (st *Store) DeleteBackup(ctx context.Context, number int64, random uint64, newestToo bool) error {
	_, err := st.ProposeStore(ctx, "delete backup", func(im *metadata.Image) ([]metadata.Event, error) {
		switch b, v := im.Backup(number), im.Cluster().MetadataVersion; {
		case v < metadata.BackupDeletionVersion:
			return nil, refuse(metadata.ErrVersion, "Backups cannot be deleted at metadata.version %d."+finalizeHint, v)
		case b == nil:
			return nil, nil
		case b.Random != random:
			return nil, refuse(ErrInvalidRequest, "A claim has renumbered the backups. See: chronikctl backup list")
		case im.WholeRestore() != nil:
			return nil, errRestoring
		case im.Restore().Reads(b):
			return nil, refuse(ErrInvalidRequest, "Topics are being restored from backup %d. See: chronikctl backup restore", number)
		case b.KeptUntilMs > st.expiryMs():
			return nil, refuse(ErrInvalidRequest, "Backup %d is kept. Release it first: chronikctl backup keep %d --release", number, number)
		case b == im.NewestCompleteBackup() && !newestToo:
			return nil, refuse(ErrInvalidRequest, "Backup %d is now the newest complete one. Repeat the command to see the new plan.", number)
		case b == im.NewestIntactBackup() && !newestToo:
			return nil, refuse(ErrInvalidRequest, "Backup %d is now the newest intact one. Repeat the command to see the new plan.", number)
		}
		return []metadata.Event{&metadata.BackupDeleted{Number: number}}, nil
	})
	return err
}

// ExpireBackups removes the backups that are older than the retention, except kept ones, the newest
// complete one, the newest intact one, and those with the numbers in spared. It proposes nothing if
// there are none.
func (st *Store) ExpireBackups(ctx context.Context, retentionMs int64, spared ...int64) error {
	return st.proposeIfNeeded(ctx, "expire backups", func(d *draft) error {
		if ev := metadata.DecideExpiry(d.image(), st.expiryMs(), retentionMs, spared...); ev != nil {
			return d.add(ev)
		}
		return nil
	})
}
