package sweep

import (
	"context"
	"errors"
	"slices"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
)

// partition is a folder of the store, with what the image says about it and what the sweep has found.
type partition struct {
	folder    object.Folder
	deleted   bool // its topic has a tombstone
	sequence  int64
	epoch     int32
	manifests []metadata.ManifestRef // of the head and the backups

	tally
	sizes      map[object.ID]int64 // of the chunks in use that the listing has not shown yet
	marked     bool                // a chunk in use has a mark
	inUse      bool
	unreadable error
}

func (p *partition) refer(h *metadata.Head) {
	if h != nil && !h.Manifest.IsZero() && !slices.Contains(p.manifests, h.Manifest) {
		p.manifests = append(p.manifests, h.Manifest)
	}
}

// passed reports whether no later head can add an object with this id (S2).
func (p *partition) passed(id object.ID) bool {
	return p.deleted || id.Sequence <= p.sequence || id.Epoch < p.epoch
}

// key identifies an object among those of its partition.
type key struct {
	object.ID
	kind object.Kind
}

func (r *run) suspect(p *partition, lost bool) {
	if lost && r.Suspect != nil {
		r.Suspect(p.folder.Topic, p.folder.Partition)
	}
}

// suspectUnlisted reports the partitions that have a manifest, but no folder.
func (r *run) suspectUnlisted(listed map[object.Folder]bool) {
	for h := range r.im.Heads() {
		f := object.Folder{Cluster: object.ClusterName(r.ClusterID), Topic: h.TopicID, Partition: h.Partition}
		r.suspect(&partition{folder: f}, !h.Manifest.IsZero() && !listed[f] && !r.im.TopicByID(h.TopicID).Restoring())
	}
}

func (r *run) partition(ctx context.Context, p *partition) error {
	p.sizes = map[object.ID]int64{}
	defer func() { p.sizes = nil }()
	used, err := r.used(ctx, p)
	if object.Lost(err) || errors.Is(err, object.ErrNewer) {
		p.unreadable = err
		r.suspect(p, object.Lost(err))
		return nil
	} else if err != nil {
		return err
	}
	p.inUse = len(used) > 0
	for _, manifests := range []bool{true, false} { // in this order a claim finds no manifest whose chunks are deleted
		others := false
		err := r.deleteListed(ctx, p.folder.String(), func(o objstore.Object) bool {
			f, id, kind, ok := object.ParseName(o.Name)
			if kind == object.KindChunk && p.sizes[id] == o.Size {
				delete(p.sizes, id)
			}
			p.marked = p.marked || kind == object.KindDamaged && used[key{id, object.KindChunk}]
			if kind == object.KindDamaged { // a mark stays as long as its chunk
				kind = object.KindChunk
			}
			garbage := ok && f == p.folder && p.passed(id) && !used[key{id, kind}]
			if (kind == object.KindManifest) == manifests {
				return garbage
			}
			others = others || garbage
			return false
		}, &p.tally)
		r.suspect(p, manifests && err == nil && (p.marked || len(p.sizes) > 0))
		if err != nil || !others {
			return err
		}
	}
	return nil
}

// used returns the objects that the partition's manifests refer to. It reads each page once.
func (r *run) used(ctx context.Context, p *partition) (map[key]bool, error) {
	used := map[key]bool{}
	var pages []object.Page
	position := map[object.ID]int{}
	for _, ref := range p.manifests {
		m, err := object.ReadManifest(ctx, r.Store, p.folder, object.ID{Sequence: ref.Sequence, Epoch: ref.Epoch, Random: ref.Random}, ref.Checksum)
		if err != nil {
			return nil, err
		}
		used[key{m.ID, object.KindManifest}] = true
		for _, e := range m.Entries {
			p.sizes[e.ID] = e.Size()
			used[key{e.ID, object.KindChunk}] = true
		}
		for _, page := range m.Pages {
			if i, ok := position[page.ID]; !ok {
				position[page.ID], pages = len(pages), append(pages, page)
			} else if page.Base < pages[i].Base { // an older manifest uses more of the page
				pages[i] = page
			}
		}
	}
	for _, page := range pages {
		entries, err := object.ReadPage(ctx, r.Store, p.folder, page)
		if err != nil {
			return nil, err
		}
		used[key{page.ID, object.KindPage}] = true
		for _, e := range entries {
			p.sizes[e.ID] = e.Size()
			used[key{e.ID, object.KindChunk}] = true
		}
	}
	return used, nil
}
