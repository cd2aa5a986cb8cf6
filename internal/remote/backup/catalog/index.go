package catalog

import (
	"context"
	"fmt"
	"math"

	"github.com/chronik-io/chronik/internal/remote/objstore"
)

const (
	// Forever is the time until which a backup is kept that has to be released.
	Forever int64 = math.MaxInt64
	// MaxClusters bounds the folders directly below a URL, and MaxEntries the backups of one cluster.
	MaxClusters = 1000
	MaxEntries  = 100_000
)

// mark is a call of `backup keep`. All its content is in its name, so that a listing is enough. The highest serial counts.
type mark struct{ serial, untilMs int64 }

// Entry is what the index says about a backup.
type Entry struct {
	ID ID
	// KeptUntilMs is the time that `backup keep` has set, in Unix milliseconds: 0 for none, or Forever.
	KeptUntilMs int64

	serial    int64
	published bool
}

// Clusters returns the folders directly below the URL of a store, sorted. Those that List finds no backup in may not be clusters.
func Clusters(ctx context.Context, s objstore.Store) ([]string, error) {
	folders, err := s.Folders(ctx, "", MaxClusters)
	if err != nil {
		return nil, fmt.Errorf("list the clusters in %s: %w", s, err)
	}
	return folders, nil
}

// List returns the backups of a cluster that have a descriptor, oldest first. It includes expired ones until S9 deletes them.
func List(ctx context.Context, s objstore.Store, cluster string) ([]Entry, error) {
	var all []Entry
	for after, more := "", true; more; {
		objects, again, err := s.List(ctx, IndexFolder(cluster), after)
		if err != nil {
			return nil, fmt.Errorf("list the backups in %s: %w", s, err)
		}
		for _, o := range objects {
			all, after = note(all, cluster, o.Name), o.Name
		}
		if more = again && len(objects) > 0; len(all) > MaxEntries {
			return nil, fmt.Errorf("list the backups in %s: cluster %.40q has more than %d", s, cluster, MaxEntries)
		}
	}
	return all, nil
}

// note adds an object of the index to all. A descriptor sorts directly before its marks.
func note(all []Entry, cluster, name string) []Entry {
	id, m, ok := parseIndexName(cluster, name)
	switch last := len(all) - 1; {
	case !ok:
	case m.serial == 0:
		return append(all, Entry{ID: id, published: true})
	case last < 0 || all[last].ID != id:
	case m.serial > all[last].serial, m.serial == all[last].serial && m.untilMs > all[last].KeptUntilMs: // a request that seemed lost has arrived
		all[last].serial, all[last].KeptUntilMs = m.serial, m.untilMs
	}
	return all
}

// LastNumber returns the highest number of any attempt that has left an object, or 0. A cluster that claims the prefix continues above it.
func LastNumber(ctx context.Context, s objstore.Store, cluster string) (last int64, err error) {
	for after, more := "", true; more; {
		objects, again, err := s.List(ctx, Folder(cluster), after)
		if err != nil {
			return 0, fmt.Errorf("list the backups in %s: %w", s, err)
		}
		for _, o := range objects {
			if id, _, ok := ParseName(cluster, o.Name); ok {
				last = max(last, id.Number)
			}
			after = o.Name
		}
		more = again && len(objects) > 0
	}
	return last, nil
}

// Publish makes the index show a committed backup, kept until the given time. listed is what List has returned for it, or else only its id.
// It writes only what is missing.
func Publish(ctx context.Context, s objstore.Store, cluster string, listed Entry, keptUntilMs int64) error {
	if !listed.published {
		_, data, err := readDescriptor(ctx, s, draftName(cluster, listed.ID), cluster, listed.ID)
		if err != nil {
			return err
		}
		name := DescriptorName(cluster, listed.ID)
		if err := s.Put(ctx, name, data); err != nil {
			return fmt.Errorf("write %s: %w", name, err)
		}
	}
	if listed.KeptUntilMs == keptUntilMs {
		return nil
	}
	name := markName(cluster, listed.ID, mark{listed.serial + 1, keptUntilMs})
	if err := s.Put(ctx, name, []byte("The name of this object says until when the backup is kept, in Unix milliseconds.\n")); err != nil {
		return fmt.Errorf("write %s: %w", name, err)
	}
	return nil
}
