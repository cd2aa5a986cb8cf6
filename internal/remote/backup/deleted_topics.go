package backup

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/backup/catalog"
	"github.com/chronik-io/chronik/internal/uuid"
)

// deletedTopics returns the deleted topics of a backup that no later intact backup has. It goes by
// their ids, because a new topic may have the name. Another backup that cannot be read in time counts
// as lacking them.
func (t *term) deletedTopics(ctx context.Context, named catalog.Selector) ([]chronikapi.DeletedTopic, error) {
	ctx, cancel := context.WithTimeout(ctx, storeWithin)
	defer cancel()
	im := t.Image()
	b, err := findBackup(im, named)
	if err != nil {
		return nil, err
	}
	names, err := t.deletedIn(ctx, im, b)
	if err != nil {
		return nil, err
	}
	newest := t.newestWith(ctx, im, b, names)
	var all []chronikapi.DeletedTopic
	for id, name := range names {
		switch other := newest[id]; {
		case other == nil:
			all = append(all, chronikapi.DeletedTopic{Name: name})
		case other.TimestampMs < b.TimestampMs:
			all = append(all, chronikapi.DeletedTopic{Name: name, Earlier: other.Number})
		}
	}
	slices.SortFunc(all, func(a, b chronikapi.DeletedTopic) int { return strings.Compare(a.Name, b.Name) })
	return all[:min(len(all), chronikapi.MaxSavedTopics)], nil
}

// deletedIn returns the names of the topics whose records a backup has, and that are now in the trash
// or gone.
func (t *term) deletedIn(ctx context.Context, im *metadata.Image, b *metadata.Backup) (map[uuid.UUID]string, error) {
	d, err := catalog.ReadCommitted(ctx, t.o.Store, im.Cluster().ID, catalog.IDOf(b))
	if err != nil {
		return nil, err
	}
	names := map[uuid.UUID]string{}
	err = each(d.ReadTopics(ctx, t.o.Store), func(saved catalog.Topic) {
		topic := im.TopicByID(saved.ID)
		if !saved.Excluded && (topic == nil || topic.InTrash()) {
			names[saved.ID] = saved.Name
		}
	})
	return names, err
}

// newestWith returns, for each of some deleted topics, an intact backup besides b that has it: a later
// one if there is any, or else the newest. It reads the backups next to b first, and stops when it
// has found all topics.
func (t *term) newestWith(ctx context.Context, im *metadata.Image, b *metadata.Backup, topics map[uuid.UUID]string) map[uuid.UUID]*metadata.Backup {
	all := im.Backups()
	at := slices.Index(all, b)
	earlier := slices.Clone(all[:at])
	slices.Reverse(earlier)
	others := slices.DeleteFunc(slices.Concat(all[at+1:], earlier), func(other *metadata.Backup) bool {
		return !other.Complete || t.Damage(catalog.IDOf(other)) != ""
	})

	var mu sync.Mutex // guards newest
	newest := map[uuid.UUID]*metadata.Backup{}
	for some := range slices.Chunk(others, readers) {
		if len(newest) == len(topics) || ctx.Err() != nil {
			break
		}
		parallel(len(some), func(i int) {
			other := some[i]
			saved, err := t.deletedIn(ctx, im, other)
			if err != nil {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			for id := range saved {
				known := newest[id]
				if topics[id] != "" && (known == nil || other.TimestampMs > known.TimestampMs) {
					newest[id] = other
				}
			}
		})
	}
	return newest
}

// checkLastCopies updates suspicions.lastCopy if that is due, or if the backups have just been judged.
func (t *term) checkLastCopies(ctx context.Context, judged bool) {
	t.mu.Lock()
	wanted := judged || due(t.known.lastCopyAt)
	if wanted {
		t.known.lastCopyAt = time.Time{}
	}
	t.mu.Unlock()
	if !wanted {
		return
	}
	number, err := t.findLastCopy(ctx)
	if err != nil && ctx.Err() == nil {
		t.o.Logger.Warn("cannot read the topics of a damaged backup; retrying", "error", err)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if err != nil {
		t.known.lastCopyAt = time.Now().Add(retryCheck)
	} else {
		t.known.lastCopy = number
	}
}

// findLastCopy returns the newest damaged backup with a deleted topic that no later intact one has, or 0.
// A backup whose list of topics is lost cannot be restored at all, and does not count.
func (t *term) findLastCopy(ctx context.Context) (int64, error) {
	for _, b := range slices.Backward(t.Image().Backups()) {
		if t.Damage(catalog.IDOf(b)) == "" {
			continue
		}
		topics, err := t.deletedTopics(ctx, catalog.Selector{Number: b.Number})
		if len(topics) > 0 {
			return b.Number, nil
		}
		if err != nil && !catalog.Lost(err) && t.Image().Backup(b.Number) != nil {
			return 0, err
		}
	}
	return 0, nil
}
