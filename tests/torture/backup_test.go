package torture

import (
	"context"
	"errors"
	"fmt"
	"math/bits"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/backup/catalog"
	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
)

const (
	storeWithin = 5 * time.Minute // time for all checks of the store after the load
	sweptWithin = 90 * time.Second
)

// keepBackup keeps a backup after the faults 1, 2, 4, 8 and so on.
func (r *run) keepBackup() {
	if r.load.store != nil && bits.OnesCount(uint(r.faults)) == 1 {
		r.keepNewest(time.Time{})
	}
}

// keepNewest keeps the newest complete backup if it began after a time, and reports whether that has succeeded.
func (r *run) keepNewest(after time.Time) bool {
	s := r.load.store
	ctx, cancel := context.WithTimeout(r.load.ctx, 2*askWithin)
	defer cancel()
	all, err := s.backups(ctx)
	if all = slices.DeleteFunc(all, func(d *catalog.Descriptor) bool { return !d.Complete || d.Time.Before(after) }); err != nil || len(all) == 0 {
		return false
	}
	number := all[len(all)-1].ID.Number
	if _, code := r.cluster.Ctl(ctx, fmt.Sprint("backup keep ", number)); code != 0 {
		return false
	}
	s.kept = slices.Compact(append(s.kept, number))
	return true
}

// backups returns the backups that a restore would find, oldest first. A sweep may make it fail.
func (s *store) backups(ctx context.Context) (all []*catalog.Descriptor, _ error) {
	clusters, err := catalog.Clusters(ctx, s.objects)
	if err != nil || len(clusters) != 1 {
		return nil, errors.Join(fmt.Errorf("the store has the clusters %v", clusters), err)
	}
	entries, err := catalog.List(ctx, s.objects, clusters[0])
	for _, e := range entries {
		d, err := catalog.Read(ctx, s.objects, clusters[0], e.ID)
		if err != nil {
			return nil, err
		}
		all = append(all, d)
	}
	return all, err
}

// checkStore performs the checks 13 to 15, and ends the cluster.
func (r *run) checkStore() {
	t, s := r.t, r.load.store
	ctx, cancel := context.WithTimeout(t.Context(), storeWithin)
	defer cancel()
	calls := s.faulty.Counts().Calls // before verify reads
	r.checkTiering(ctx)
	for _, number := range s.kept {
		r.mustCtl(ctx, fmt.Sprint("backup verify --read-all ", number))
	}
	rested := time.Now()
	r.mustCtl(ctx, "backup now")
	r.mustCtl(ctx, "backup verify --read-all")
	var all []*catalog.Descriptor
	swept, done := context.WithTimeout(ctx, sweptWithin)
	defer done()
	err := until(swept, "wait for a sweep", func(ctx context.Context) (err error) {
		if all, err = s.backups(ctx); err != nil {
			return err
		}
		return s.findOrphans(ctx, all, rested)
	})
	if err != nil {
		t.Fatal(err)
	}
	s.mu.Lock()
	t.Logf("store: %d backups, of which %v were kept; %d committed records read again; calls %v; faults %v", all[len(all)-1].ID.Number, s.kept, s.reread.Load(), calls, s.hits)
	s.mu.Unlock()
	if calls[objstore.OpReadAt] == 0 || s.reread.Load() == 0 || calls[objstore.OpDelete] < leastDeletes {
		t.Error("too little was read from the store or deleted in it: the run has shown nothing")
	}
	r.checkAlarms(r.cluster.Proxied())
	for _, node := range r.cluster.Proxied() {
		node.Kill()
	}
	last := slices.IndexFunc(all, func(d *catalog.Descriptor) bool { return d.ID.Number == s.kept[len(s.kept)-1] })
	if last < 0 {
		t.Fatal("a restore does not find the last backup that was kept")
	}
	r.checkRestore(ctx, all[last])
}

// leastDeletes is more than the probes of a few controllers cause.
const leastDeletes = 50

// mustCtl runs a command that must succeed.
func (r *run) mustCtl(ctx context.Context, line string) {
	r.t.Helper()
	if out, code := r.cluster.Ctl(ctx, line+" --timeout "+ackWithin.String()); code != 0 {
		r.t.Fatalf("chronikctl %s: exit code %d\n%s", line, code, out)
	}
}

// checkTiering verifies that the beginning of each tiered partition had left the disks when the last rest read it.
func (r *run) checkTiering(ctx context.Context) {
	admin := kadm.NewClient(r.load.client())
	err := until(ctx, "list the local starts", func(ctx context.Context) error {
		starts, err := admin.ListLocalLogStartOffsets(ctx, tieredTopics...)
		if err = errors.Join(err, starts.Error()); err != nil {
			return err
		}
		starts.Each(func(o kadm.ListedOffset) {
			if o.Offset <= 0 {
				r.t.Errorf("%s-%d is still on disk from offset %d on", o.Topic, o.Partition, o.Offset)
			}
		})
		return nil
	})
	if err != nil {
		r.t.Fatal(err)
	}
}

// findOrphans returns an error if the store has backups from before a time that are not kept, or objects that nothing refers to.
func (s *store) findOrphans(ctx context.Context, all []*catalog.Descriptor, since time.Time) error {
	used, attempts := map[string]bool{}, map[catalog.ID]bool{}
	for _, d := range all {
		entries, err := catalog.List(ctx, s.objects, d.Cluster)
		if err != nil {
			return err
		}
		if d.Time.Before(since) && !slices.ContainsFunc(entries, func(e catalog.Entry) bool { return e.ID == d.ID && e.KeptUntilMs > 0 }) {
			return fmt.Errorf("backup %d is still there", d.ID.Number)
		}
		attempts[d.ID] = true
		for h, err := range d.ReadHeads(ctx, s.objects) {
			if err == nil {
				err = s.refer(ctx, used, object.Folder{Cluster: d.Cluster, Topic: h.Topic, Partition: h.Partition}, h.Head)
			}
			if err != nil {
				return err
			}
		}
	}
	if len(all) == 0 {
		return errors.New("there is no backup")
	}
	newest := all[len(all)-1]
	im, err := newest.Image(ctx, s.objects)
	if err != nil {
		return err
	}
	var orphans []string
	for _, name := range s.objects.Names() {
		needed := used[name] || name == newest.Cluster+"/owner" || strings.HasPrefix(name, newest.Cluster+"/probe-")
		if id, _, ok := catalog.ParseName(newest.Cluster, name); ok {
			needed = attempts[id] || id.Number > newest.ID.Number
		} else if f, id, _, ok := object.ParseName(name); ok && !needed && im.TopicByID(f.Topic) != nil {
			h := im.Head(f.Topic, f.Partition) // of a topic in the trash, which no backup has (S10)
			if err := s.refer(ctx, used, f, h); err != nil {
				return err
			}
			needed = used[name] || id.Sequence >= h.NextSequence() && id.Epoch == im.TopicByID(f.Topic).Partition(f.Partition).LeaderEpoch
		}
		if !needed {
			orphans = append(orphans, name)
		}
	}
	if len(orphans) > 0 {
		return fmt.Errorf("%d orphans: %v", len(orphans), orphans[:min(len(orphans), 10)])
	}
	return nil
}

// refer adds the names of the objects that a head refers to.
func (s *store) refer(ctx context.Context, used map[string]bool, f object.Folder, h *metadata.Head) error {
	if h == nil || h.Manifest.IsZero() {
		return nil
	}
	m, err := object.ReadManifest(ctx, s.objects, f, object.ID{Sequence: h.Manifest.Sequence, Epoch: h.Manifest.Epoch, Random: h.Manifest.Random}, h.Manifest.Checksum)
	if err != nil {
		return err
	}
	used[f.Name(m.ID, object.KindManifest)] = true
	for _, page := range m.Pages {
		used[f.Name(page.ID, object.KindPage)] = true
	}
	for e, err := range m.Walk(object.Pages(ctx, s.objects, f), m.Base()) {
		if err != nil {
			return err
		}
		used[f.Name(e.ID, object.KindChunk)] = true
	}
	return nil
}
