package steps

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/remote/backup/catalog"
	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
)

// maxOlder bounds the descriptors that are read in search of an older backup that is readable, or complete.
const maxOlder = 200

// Choice is the backup that a restore offers.
type Choice struct {
	// Folder is the old cluster's folder, and Backup the descriptor. They are empty if there are obstacles.
	Folder string
	Backup *catalog.Descriptor
	// Newest has the newest backup of each other cluster.
	Newest []*catalog.Descriptor
	// Obstacles and Warnings are sentences.
	Obstacles, Warnings []string
}

func (c *Choice) refuse(format string, args ...any) {
	c.Obstacles = append(c.Obstacles, fmt.Sprintf(format, args...))
}
func (c *Choice) warn(format string, args ...any) {
	c.Warnings = append(c.Warnings, fmt.Sprintf(format, args...))
}

// Choose finds a backup of a cluster other than self. self, cluster and named may be empty. It never guesses: with several clusters, if the
// newest backup is unreadable, or if two have its number, the user has to name one. An error means that the store could not be read.
func Choose(ctx context.Context, s objstore.Store, self, cluster string, named catalog.Selector) (*Choice, error) {
	c := &Choice{}
	folder := object.ClusterName(cluster)
	if cluster == "" {
		var err error
		if folder, err = c.findCluster(ctx, s, object.ClusterName(self)); err != nil || folder == "" {
			return c, err
		}
	} else if folder == object.ClusterName(self) {
		c.refuse("%s is this cluster. A backup is restored into a new cluster with another id or another store.url.", cluster)
		return c, nil
	}
	entries, err := catalog.List(ctx, s, folder)
	if err != nil {
		return nil, err
	}
	at := len(entries) - 1
	for at >= 0 && !named.Selects(entries[at].ID) {
		at--
	}
	switch {
	case len(entries) == 0:
		c.refuse("%s has no backup of cluster %s.", s, folder)
	case at < 0:
		c.refuse("Cluster %s has no backup %s; its backups are between %d and %d. One that a claim has renumbered needs its id.", folder, named,
			entries[0].ID.Number, entries[len(entries)-1].ID.Number)
	case named.ID == "" && at > 0 && entries[at-1].ID.Number == entries[at].ID.Number:
		c.refuse("%s", catalog.Ambiguous(ctx, s, folder, entries, entries[at].ID.Number))
	default:
		err = c.take(ctx, s, folder, entries[:at+1])
	}
	return c, err
}

// findCluster returns the only other cluster whose backups matter, or "" after it has added an obstacle.
func (c *Choice) findCluster(ctx context.Context, s objstore.Store, self string) (string, error) {
	folders, err := catalog.Clusters(ctx, s)
	if err != nil {
		return "", err
	}
	var others, withTopics []string
	for _, folder := range folders {
		if folder == self || folder != object.ClusterName(folder) {
			continue
		}
		entries, err := catalog.List(ctx, s, folder)
		if err != nil {
			return "", err
		}
		if len(entries) == 0 {
			continue
		}
		d, err := catalog.Read(ctx, s, folder, entries[len(entries)-1].ID)
		switch {
		case err == nil:
			c.Newest = append(c.Newest, d)
		case !unreadable(err):
			return "", err
		}
		if others = append(others, folder); err != nil || d.Topics+d.ExcludedTopics > 0 {
			withTopics = append(withTopics, folder)
		}
	}
	if len(withTopics) > 0 {
		others = withTopics
	}
	switch len(others) {
	case 0:
		c.refuse("%s has no backup of another cluster. Give --from the store.url of the old cluster, not its folder below that. To restore topics of this cluster, give --topic.", s)
	case 1:
		return others[0], nil
	default:
		c.refuse("%s has backups of %d clusters: %s. Choose one with --cluster.", s, len(others), some(others))
	}
	return "", nil
}

// take chooses the last of the entries.
func (c *Choice) take(ctx context.Context, s objstore.Store, folder string, entries []catalog.Entry) error {
	chosen, older := entries[len(entries)-1], entries[:len(entries)-1]
	d, err := catalog.Read(ctx, s, folder, chosen.ID)
	if unreadable(err) {
		c.refuse("Backup %d of cluster %s cannot be read: %v.", chosen.ID.Number, folder, err)
		other, err := newestOf(ctx, s, folder, older, false)
		if other != nil {
			c.refuse("Backup %d of %s is readable; give its number to restore it.", other.ID.Number, moment(other.Time))
		}
		return err
	}
	if err != nil {
		return err
	}
	c.Folder, c.Backup = folder, d
	if chosen.KeptUntilMs == 0 {
		c.warn("If the old cluster still runs, it may delete this backup during a long restore. Keep it there first with `backup keep`.")
	}
	if d.Complete {
		return nil
	}
	var gaps []string
	for _, g := range d.Gaps {
		gaps = append(gaps, fmt.Sprintf("%s-%d", g.Topic, g.Partition))
	}
	c.warn("The backup is incomplete, so groups may skip work. These partitions have an older state: %s.", someOf(gaps, d.GapCount))
	complete, err := newestOf(ctx, s, folder, older, true)
	if complete != nil {
		c.warn("The newest complete backup before it is %d, of %s; give its number to restore that one.", complete.ID.Number, moment(complete.Time))
	}
	return err
}

// newestOf returns the last readable backup among the entries, or nil.
func newestOf(ctx context.Context, s objstore.Store, folder string, entries []catalog.Entry, complete bool) (*catalog.Descriptor, error) {
	for _, e := range slices.Backward(entries[max(len(entries)-maxOlder, 0):]) {
		d, err := catalog.Read(ctx, s, folder, e.ID)
		if err == nil && (d.Complete || !complete) {
			return d, nil
		}
		if err != nil && !unreadable(err) {
			return nil, err
		}
	}
	return nil, nil
}

// unreadable reports whether trying again does not help with an object of a backup.
func unreadable(err error) bool {
	return catalog.Lost(err) || errors.Is(err, catalog.ErrNewer) || errors.Is(err, catalog.ErrTooLarge)
}

func moment(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05 UTC") }
