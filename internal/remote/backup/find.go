package backup

import (
	"cmp"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/backup/catalog"
)

// findBackup returns the backup of the metadata that a user has named, or else the newest. A claim may have given a backup another number
// than the store and a restore show, so a number must fit only one backup in either sense.
func findBackup(im *metadata.Image, named catalog.Selector) (*metadata.Backup, error) {
	all := im.Backups()
	if len(all) == 0 {
		return nil, refuse("The cluster has no backup yet. To take one, run: chronikctl backup now")
	} else if named.IsZero() {
		return newestBackup(all), nil
	}
	var found *metadata.Backup
	var labels []string
	for _, b := range all {
		if id := catalog.IDOf(b); named.Selects(id) || named.ID == "" && b.Number == named.Number {
			found, labels = b, append(labels, catalog.Label(id, time.UnixMilli(b.TimestampMs)))
		}
	}
	switch {
	case found == nil:
		return nil, refuse("There is no backup %s; it may have expired. See: chronikctl backup list", named)
	case len(labels) > 1:
		return nil, refuse("%s", catalog.AskForID(named.Number, labels))
	case named.ID == "" && found.Number != named.Number:
		return nil, refuse("There is no backup %s; it may have expired. The one that another copy of the cluster took with this number is %s.", named, labels[0])
	}
	return found, nil
}

// Find is findBackup for a restore of topics.
func Find(im *metadata.Image, named catalog.Selector) (*metadata.Backup, error) {
	return findBackup(im, named)
}

// newestBackup returns the backup with the highest number, unless a claim has given it that.
func newestBackup(all []*metadata.Backup) *metadata.Backup {
	if last := all[len(all)-1]; last.StoredAs == 0 {
		return last
	}
	return slices.MaxFunc(all, func(a, b *metadata.Backup) int { return cmp.Compare(a.TimestampMs, b.TimestampMs) })
}
