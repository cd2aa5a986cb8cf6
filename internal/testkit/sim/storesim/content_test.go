package storesim

import (
	"fmt"
	"slices"
	"strings"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/backup/catalog"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
	"github.com/chronik-io/chronik/internal/remote/tier/upload"
	"github.com/chronik-io/chronik/internal/uuid"
)

// contents is what the checker has read from the store. It reads each thing once, when it is committed, and so still knows it after a sweep.
type contents struct {
	heads   map[contentKey]*content
	chunks  map[string][]batch
	backups map[string]*saved // by the name of the descriptor
}

func newContents() contents {
	return contents{heads: map[contentKey]*content{}, chunks: map[string][]batch{}, backups: map[string]*saved{}}
}

type contentKey struct {
	manifest metadata.ManifestRef
	start    int64
}

// content is what a head gives its readers.
type content struct {
	start, end int64
	batches    []batch
	objects    []storedObject
}

// storedObject is an object that a head needs. end is set for a chunk.
type storedObject struct {
	name string
	end  int64
}

// chunks returns the chunks. c may be nil.
func (c *content) chunks() []storedObject {
	if c == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(c.objects), func(o storedObject) bool { return o.end == 0 })
}

// markerOf returns the stored marker of the batch with an index, or nil. It is not known if a gap comes first (S3), which may hold it.
func (c *content) markerOf(i int) (m *batch, known bool) {
	for j := i + 1; j < len(c.batches); j++ {
		b := &c.batches[j]
		if b.base > c.batches[j-1].end() {
			return nil, false
		}
		if b.isMarker() && b.producer == c.batches[i].producer {
			return b, true
		}
	}
	return nil, true
}

// unended reports whether the batch with an index belongs to a transaction that spans E.
func (c *content) unended(i int) bool {
	if c.batches[i].kind != transactional {
		return false
	}
	m, known := c.markerOf(i)
	return known && m == nil
}

func (c *content) needs(name string) bool {
	return c != nil && slices.ContainsFunc(c.objects, func(o storedObject) bool { return o.name == name })
}

// known returns the content of a head that was intact once, or nil.
func (w *world) known(h *metadata.Head) *content {
	if h == nil || h.LogStart >= h.End {
		return nil
	}
	return w.heads[contentKey{h.Manifest, h.LogStart}]
}

// load returns the content of a head, which may be nil, or an error if an object is lost.
func (w *world) load(f object.Folder, h *metadata.Head) (*content, error) {
	if h == nil {
		return &content{}, nil
	}
	c := w.known(h)
	if c != nil {
		for _, o := range c.objects {
			if w.bucket.objects[o.name] == nil {
				return nil, fmt.Errorf("%s is missing", o.name)
			}
		}
		return c, nil
	}
	if c = (&content{start: h.LogStart, end: h.End}); h.LogStart >= h.End {
		return c, nil
	}
	if err := w.readContent(f, h, c); err != nil {
		return nil, err
	}
	w.heads[contentKey{h.Manifest, h.LogStart}] = c
	return c, nil
}

func (w *world) readContent(f object.Folder, h *metadata.Head, c *content) error {
	m, err := upload.ReadManifest(background, w.bucket, f, h)
	if err != nil {
		return err
	}
	if m.Base() > h.LogStart {
		return fmt.Errorf("its chunks begin at offset %d", m.Base())
	}
	c.objects = append(c.objects, storedObject{name: f.Name(m.ID, object.KindManifest)})
	for _, p := range m.Pages[m.FindPage(h.LogStart):] {
		c.objects = append(c.objects, storedObject{name: f.Name(p.ID, object.KindPage)})
	}
	for e, err := range m.Walk(object.Pages(background, w.bucket, f), h.LogStart) {
		name := f.Name(e.ID, object.KindChunk)
		if err == nil && (w.chunks[name] == nil || w.bucket.objects[name] == nil) {
			w.chunks[name], err = w.readChunk(f, e)
		}
		if err != nil {
			return err
		}
		c.objects, c.batches = append(c.objects, storedObject{name, e.End}), append(c.batches, from(w.chunks[name], h.LogStart)...)
	}
	w.noteIf(len(m.Pages) > 0, "manifest has pages")
	return nil
}

func (w *world) readChunk(f object.Folder, e object.Entry) ([]batch, error) {
	data := make([]byte, e.Size())
	footer, err := object.ReadChunk(background, w.bucket, f, e, data)
	if err != nil {
		return nil, err
	}
	batches, err := w.decode(data[:e.DataBytes])
	filter(batches, footer.Aborted)
	return batches, err
}

// saved is the content of a backup.
type saved struct {
	id       catalog.ID
	complete bool
	takenMs  int64
	topics   map[string]*catalog.Topic
	heads    map[uuid.UUID]*metadata.Head
	contents map[uuid.UUID]*content
	offset   int64  // of the application
	parts    string // the folder of its own objects
}

func (s *saved) needs(name string) bool {
	for _, c := range s.contents { // the order has no effect
		if c.needs(name) {
			return true
		}
	}
	return strings.HasPrefix(name, s.parts)
}

// savedBackup returns a backup that was intact once, or nil.
func (w *world) savedBackup(cluster string, id catalog.ID) *saved {
	name := catalog.DescriptorName(cluster, id)
	if w.backups[name] == nil {
		w.backups[name], _ = w.loadBackup(cluster, id)
	}
	return w.backups[name]
}

func (w *world) loadBackup(cluster string, id catalog.ID) (*saved, error) {
	d, err := catalog.ReadCommitted(background, w.bucket, cluster, id)
	if err != nil {
		return nil, err
	}
	s := &saved{id: id, complete: d.Complete, takenMs: d.Time.UnixMilli(), topics: map[string]*catalog.Topic{}, heads: map[uuid.UUID]*metadata.Head{},
		contents: map[uuid.UUID]*content{}, parts: catalog.PartsFolder(cluster) + id.String()}
	for t, err := range d.ReadTopics(background, w.bucket) {
		if err != nil {
			return nil, err
		}
		s.topics[t.Name], s.contents[t.ID] = &t, &content{}
	}
	for g, err := range d.ReadGroups(background, w.bucket) {
		if err != nil {
			return nil, err
		}
		s.offset = g.Offsets[0].Offset
	}
	for h, err := range d.ReadHeads(background, w.bucket) {
		if s.heads[h.Topic] = h.Head; err == nil {
			s.contents[h.Topic], err = w.load(object.Folder{Cluster: cluster, Topic: h.Topic}, h.Head)
		}
		if err != nil {
			return nil, err
		}
	}
	w.backups[catalog.DescriptorName(cluster, id)] = s
	return s, nil
}
