package store

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/remote/backup/catalog"
	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/uuid"
)

// list returns the objects below a folder whose names end with a text.
func (r *rig) list(folder, suffix string) (all []objstore.Object) {
	r.Helper()
	for after, more := "", true; more; {
		page, next, err := r.store.List(r.ctx, folder, after)
		if r.must(err); len(page) > 0 {
			after = page[len(page)-1].Name
		}
		all, more = append(all, page...), next
	}
	return slices.DeleteFunc(all, func(o objstore.Object) bool { return !strings.HasSuffix(o.Name, suffix) })
}

// unchanged returns a function that checks that a folder has the same objects as now.
func (r *rig) unchanged(folder string) (check func()) {
	before := r.list(folder, "")
	return func() {
		if r.Helper(); !slices.Equal(r.list(folder, ""), before) {
			r.Errorf("the %d objects in %s have changed", len(before), folder)
		}
	}
}

// listed returns the cluster's folder and the backups that a restore would find.
func (r *rig) listed() (string, []catalog.Entry) {
	r.Helper()
	clusters, err := catalog.Clusters(r.ctx, r.store)
	r.must(err)
	entries, err := catalog.List(r.ctx, r.store, clusters[0])
	r.must(err)
	return clusters[0], entries
}

// newest returns the stored ends by "topic/partition" and the offsets by "group topic/partition" of the newest backup in the store.
func (r *rig) newest() map[string]int64 {
	r.Helper()
	cluster, entries := r.listed()
	d, err := catalog.Read(r.ctx, r.store, cluster, entries[len(entries)-1].ID)
	r.must(err)
	im, err := d.Image(r.ctx, r.store)
	r.must(err)
	all := map[string]int64{}
	for h, err := range d.ReadHeads(r.ctx, r.store) {
		if r.must(err); h.Head != nil && h.Head.End > 0 {
			all[fmt.Sprintf("%s/%d", im.TopicByID(h.Topic).Name, h.Partition)] = h.Head.End
		}
	}
	for g, err := range d.ReadGroups(r.ctx, r.store) {
		r.must(err)
		for _, o := range g.Offsets {
			if o.Offset > 0 {
				all[fmt.Sprintf("%s %s/%d", g.ID, im.TopicByID(o.Topic).Name, o.Partition)] = o.Offset
			}
		}
	}
	return all
}

// folder returns the cluster's folder in a store that is a directory.
func (r *rig) folder() string { return filepath.Join(r.dir, r.metadata().Cluster) }

// chunks returns the files of a partition's chunks, oldest first.
func (r *rig) chunks(topic string, partition int32) []string {
	r.Helper()
	id := uuid.UUID(r.metadata().Topics[topic].ID).String()
	found, err := filepath.Glob(filepath.Join(r.folder(), "topics", id, fmt.Sprint(partition), "*.chunk"))
	if err != nil || len(found) == 0 {
		r.Fatalf("no chunks of %s-%d: %v", topic, partition, err)
	}
	return found
}

// files returns the files below a directory whose paths contain a text, in order, and their size.
func (r *rig) files(dir, text string) (paths []string, size int64) {
	r.must(filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || !strings.Contains(path, text) {
			return nil // files come and go
		}
		if info, err := d.Info(); err == nil {
			paths, size = append(paths, path), size+info.Size()
		}
		return nil
	}))
	return paths, size
}

// fingerprint returns a hash of the names and contents of all files below a folder.
func fingerprint(t *testing.T, folder string) string {
	h := sha256.New()
	err := filepath.WalkDir(folder, func(path string, d fs.DirEntry, err error) error {
		var data []byte
		if err == nil && !d.IsDir() {
			data, err = os.ReadFile(path)
		}
		fmt.Fprintf(h, "%s %x\n", path, data)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("%x", h.Sum(nil))
}
