package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/backup/catalog"
	"github.com/chronik-io/chronik/internal/remote/backup/steps"
	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
	"github.com/chronik-io/chronik/internal/uuid"
)

const (
	// maxListed bounds the backups below a URL that a response has. The clusters share it equally.
	maxListed = 1000
	// readers is how many descriptors are read at once.
	readers = 16
)

// Describe lists backups.
func (d *Director) Describe(ctx context.Context, req *chronikapi.DescribeBackupsRequest) (resp *chronikapi.DescribeBackupsResponse, err error) {
	t, err := d.Current()
	switch {
	case err != nil:
		return nil, err
	case req.From != "":
		resp, err = t.listStored(ctx, req)
	case req.Cluster != "":
		return nil, refuse("A cluster needs a URL.")
	default:
		resp, err = t.listOwn(ctx, catalog.Selector{Number: req.Number, ID: req.ID})
	}
	if err != nil {
		return nil, err
	}
	if req.Topics && req.Number != 0 && len(resp.Backups) == 1 && resp.Backups[0].Error == "" {
		if err := t.addTopics(ctx, req.From, &resp.Backups[0]); err != nil {
			resp.Backups[0].SavedError = err.Error()
		}
	}
	if req.DeletedTopics && req.From == "" && req.Number != 0 && len(resp.Backups) == 1 {
		b := &resp.Backups[0]
		b.DeletedTopics, err = t.deletedTopics(ctx, catalog.Selector{Number: req.Number, ID: req.ID})
		if err != nil {
			b.SavedError = err.Error()
		}
	}
	resp.NowMs = d.o.Clock.Now().UnixMilli()
	return resp, nil
}

// addTopics reads the topics of a backup and their offsets. url is empty for the cluster's store.
func (t *term) addTopics(ctx context.Context, url string, info *chronikapi.BackupInfo) (err error) {
	ctx, cancel := context.WithTimeout(ctx, storeWithin)
	defer cancel()
	s := t.o.Store
	if url != "" {
		if s, err = t.o.Open(url); err != nil {
			return err
		}
	}
	var id catalog.ID
	if err := id.UnmarshalText([]byte(info.ID)); err != nil {
		return err
	}
	d, err := catalog.ReadCommitted(ctx, s, info.Cluster, id)
	if err != nil {
		return err
	}
	var all []chronikapi.SavedTopic
	index, partitions := map[uuid.UUID]int{}, 0
	for topic, err := range d.ReadTopics(ctx, s) {
		if err != nil {
			return err
		}
		if partitions += int(topic.Partitions); partitions > chronikapi.MaxSavedTopics {
			return fmt.Errorf("it has more than %d partitions", chronikapi.MaxSavedTopics)
		}
		saved := chronikapi.SavedTopic{Name: topic.Name, Excluded: topic.Excluded}
		for n := range topic.Partitions {
			saved.Partitions = append(saved.Partitions, chronikapi.SavedPartition{Partition: n})
		}
		index[topic.ID], all = len(all), append(all, saved)
	}
	for h, err := range d.ReadHeads(ctx, s) {
		if err != nil {
			return err
		}
		if i, ok := index[h.Topic]; ok && h.Head != nil && int(h.Partition) < len(all[i].Partitions) {
			p := &all[i].Partitions[h.Partition]
			p.Start, p.End, all[i].Bytes = h.Head.LogStart, max(h.Head.End, h.Head.LogStart), all[i].Bytes+h.Head.Bytes
		}
	}
	info.Saved = all
	return nil
}

// Damage describes what checks have found in a backup, or returns "". It makes no request.
func (d *Director) Damage(id catalog.ID) string {
	t, err := d.Current()
	if err != nil {
		return ""
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.known.damaged[id]
}

// listOwn lists what the metadata has, also while the store fails.
func (t *term) listOwn(ctx context.Context, named catalog.Selector) (*chronikapi.DescribeBackupsResponse, error) {
	if err := t.checkStore(); err != nil {
		return nil, err
	}
	im, stats := t.Image(), t.Stats()
	all := im.Backups()
	if !named.IsZero() {
		b, err := findBackup(im, named)
		if err != nil {
			return nil, err
		}
		all = []*metadata.Backup{b}
	}
	resp := &chronikapi.DescribeBackupsResponse{URL: im.Store().URL, Backups: make([]chronikapi.BackupInfo, len(all)), Running: progressOf(stats.Running),
		IntervalMs: t.o.Interval.Milliseconds(), RetentionMs: max(t.o.Retention, stats.Retention).Milliseconds()}
	if err := cmp.Or(stats.Err, stats.PublishErr); err != nil {
		resp.LastError = err.Error()
	}
	ctx, cancel := context.WithTimeout(ctx, storeWithin)
	defer cancel()
	newestFirst(len(all), func(i int) { resp.Backups[i] = t.describeOwn(ctx, all[i], !named.IsZero()) })
	t.forgetExpired(im)
	return resp, nil
}

// newestFirst calls fn with n-1 down to 0, on several goroutines.
func newestFirst(n int, fn func(int)) {
	var taken atomic.Int64
	parallel(min(n, readers), func(int) {
		for i := n - int(taken.Add(1)); i >= 0; i = n - int(taken.Add(1)) {
			fn(i)
		}
	})
}

func (t *term) describeOwn(ctx context.Context, b *metadata.Backup, withGaps bool) (info chronikapi.BackupInfo) {
	id, cluster := catalog.IDOf(b), t.Image().Cluster().ID
	t.mu.Lock()
	info, known := t.described[id]
	t.mu.Unlock()
	if !known || withGaps {
		d, err := catalog.ReadCommitted(ctx, t.o.Store, cluster, id)
		if err != nil {
			info = chronikapi.BackupInfo{Cluster: object.ClusterName(cluster), ID: id.String(), Error: err.Error()}
		} else {
			info = infoOf(d, withGaps)
			t.mu.Lock()
			t.described[id] = infoOf(d, false)
			t.mu.Unlock()
		}
	}
	info.Number, info.TimeMs, info.Complete, info.KeptUntilMs = b.Number, b.TimestampMs, b.Complete, b.KeptUntilMs
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.known.damaged[id] != "" && b.Complete {
		info.Complete, info.Damaged = false, true
	}
	info.Unchecked = t.known.unchecked(b)
	return info
}

func (t *term) forgetExpired(im *metadata.Image) {
	live := make(map[catalog.ID]bool, len(im.Backups()))
	for _, b := range im.Backups() {
		live[catalog.IDOf(b)] = true
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.described, func(id catalog.ID, _ chronikapi.BackupInfo) bool { return !live[id] })
}

// stored is a backup below a URL.
type stored struct {
	cluster string
	catalog.Entry
}

// findStored returns the store at a URL and its newest backups, by cluster and number. An empty cluster selects all.
func (t *term) findStored(ctx context.Context, url, cluster string, named catalog.Selector) (s objstore.Store, found []stored, omitted int, err error) {
	if s, err = t.o.Open(url); err != nil {
		return nil, nil, 0, failed("open the store", err)
	}
	clusters := []string{object.ClusterName(cluster)}
	if cluster == "" {
		if clusters, err = catalog.Clusters(ctx, s); err != nil {
			return nil, nil, 0, failed("list the backups", err)
		}
	}
	for _, name := range clusters {
		entries, err := catalog.List(ctx, s, name)
		if err != nil {
			return nil, nil, 0, failed("list the backups", err)
		}
		entries = slices.DeleteFunc(entries, func(e catalog.Entry) bool { return !named.Selects(e.ID) })
		older := max(len(entries)-maxListed/len(clusters), 0)
		for _, e := range entries[older:] {
			found = append(found, stored{name, e})
		}
		omitted += older
	}
	if !named.IsZero() && len(found) == 0 {
		return nil, nil, 0, refuse("There is no backup %s in %s.", named, s)
	}
	return s, found, omitted, nil
}

func (t *term) listStored(ctx context.Context, req *chronikapi.DescribeBackupsRequest) (*chronikapi.DescribeBackupsResponse, error) {
	named := catalog.Selector{Number: req.Number, ID: req.ID}
	s, found, omitted, err := t.findStored(ctx, req.From, req.Cluster, named)
	if err != nil {
		return nil, err
	}
	resp := &chronikapi.DescribeBackupsResponse{URL: s.String(), Backups: make([]chronikapi.BackupInfo, len(found)), Omitted: int32(omitted)}
	ctx, cancel := context.WithTimeout(ctx, 2*storeWithin)
	defer cancel()
	newestFirst(len(found), func(i int) {
		b, info := found[i], &resp.Backups[i]
		if d, err := catalog.Read(ctx, s, b.cluster, b.ID); err != nil {
			*info = chronikapi.BackupInfo{Cluster: b.cluster, Number: b.ID.Number, ID: b.ID.String(), Error: err.Error()}
		} else {
			*info = infoOf(d, !named.IsZero())
		}
		info.KeptUntilMs = b.KeptUntilMs
	})
	return resp, nil
}

// newestStored returns the newest of the backups below a URL, which must all be of one cluster.
func newestStored(s objstore.Store, found []stored) (stored, error) {
	var clusters []string
	for _, b := range found {
		clusters = append(clusters, b.cluster)
	}
	switch clusters = slices.Compact(clusters); len(clusters) {
	case 0:
		return stored{}, errors.New("there is no backup in " + s.String())
	case 1:
		return found[len(found)-1], nil
	}
	return stored{}, errors.New("several clusters have backups there; choose one with --cluster: " + strings.Join(clusters[:min(len(clusters), 10)], ", "))
}

func infoOf(d *catalog.Descriptor, withGaps bool) chronikapi.BackupInfo {
	info := chronikapi.BackupInfo{Cluster: d.Cluster, Number: d.ID.Number, ID: d.ID.String(), TimeMs: d.Time.UnixMilli(), Complete: d.Complete,
		DurationMs: d.Finished.Sub(d.Time).Milliseconds(), Offsets: d.Offsets, Bytes: d.Bytes, Topics: int32(d.Topics), Partitions: int32(d.Partitions),
		FrozenTopics: int32(d.FrozenTopics), ExcludedTopics: int32(d.ExcludedTopics), Groups: int32(d.Groups), GapCount: int32(d.GapCount)}
	if withGaps {
		info.Gaps = gapsOf(d.Gaps)
	}
	return info
}

func gapsOf(gaps []catalog.Gap) (all []chronikapi.BackupGap) {
	for _, g := range gaps {
		all = append(all, chronikapi.BackupGap(g))
	}
	return all
}

func progressOf(p *steps.Progress) chronikapi.BackupProgress {
	if p == nil {
		return chronikapi.BackupProgress{}
	}
	return chronikapi.BackupProgress{Number: p.Number, Step: int32(p.Step), Done: int32(p.Done), Total: int32(p.Total), Waiting: gapsOf(p.Waiting)}
}
