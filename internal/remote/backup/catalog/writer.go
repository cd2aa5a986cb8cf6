package catalog

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
)

// Writer writes the parts of one attempt. It holds at most one part of each section. After an error the attempt must be abandoned.
type Writer struct {
	store                        objstore.Store
	partBytes                    int
	d                            Descriptor
	image, topics, heads, groups sectionWriter
	lastGroup                    string
}

// NewWriter begins an attempt; ctx applies to all of it. partBytes is 0 for MaxPartBytes.
func NewWriter(ctx context.Context, s objstore.Store, cluster string, id ID, began time.Time, partBytes int) *Writer {
	if partBytes <= 0 || partBytes > MaxPartBytes {
		partBytes = MaxPartBytes
	}
	w := &Writer{store: s, partBytes: partBytes, d: Descriptor{Cluster: object.ClusterName(cluster), ID: id, Time: stamp(began)}}
	w.image = sectionWriter{ctx: ctx, w: w, name: sectionImage, parts: &w.d.Parts.Image}
	w.topics = sectionWriter{ctx: ctx, w: w, name: sectionTopics, parts: &w.d.Parts.Topics}
	w.heads = sectionWriter{ctx: ctx, w: w, name: sectionHeads, parts: &w.d.Parts.Heads}
	w.groups = sectionWriter{ctx: ctx, w: w, name: sectionGroups, parts: &w.d.Parts.Groups}
	return w
}

func stamp(t time.Time) time.Time { return time.UnixMilli(t.UnixMilli()).UTC() }

// AddGroup saves any number of offsets of a group. Calls for the same group must be consecutive.
func (w *Writer) AddGroup(g Group) error {
	for some := range slices.Chunk(g.Offsets, MaxGroupOffsets) {
		if w.d.Groups == 0 || g.ID != w.lastGroup {
			w.d.Groups, w.lastGroup = w.d.Groups+1, g.ID
		}
		w.d.Offsets += int64(len(some))
		if err := w.groups.record((&Group{g.ID, g.Share, some}).AppendTo(nil)); err != nil {
			return err
		}
	}
	return nil
}

// AddTopic saves a topic. Calls must be sorted by name.
func (w *Writer) AddTopic(t Topic) error {
	if t.Excluded {
		w.d.ExcludedTopics++
	} else {
		w.d.Topics, w.d.Partitions = w.d.Topics+1, w.d.Partitions+int(t.Partitions)
	}
	if t.Frozen {
		w.d.FrozenTopics++
	}
	return addJSON(&w.topics, t)
}

// AddHead saves a head of the topic with this name, and notes its gap. Calls must be in the order of ReadHeads.
func (w *Writer) AddHead(topic string, h Head) error {
	if h.Gap = shorten(h.Gap); h.Gap != "" {
		w.AddGap(Gap{topic, h.Partition, h.Gap})
	}
	if h.Head != nil {
		w.d.Bytes += h.Head.Bytes
	}
	return addJSON(&w.heads, h)
}

// AddGap makes the backup incomplete.
func (w *Writer) AddGap(g Gap) {
	if w.d.GapCount++; len(w.d.Gaps) < MaxGaps {
		g.Reason = shorten(g.Reason)
		w.d.Gaps = append(w.d.Gaps, g)
	}
}

func shorten(reason string) string {
	return strings.ToValidUTF8(reason[:min(len(reason), maxReason)], "")
}

func addJSON(s *sectionWriter, v any) error {
	data, err := json.Marshal(v)
	if err != nil {
		return fmt.Errorf("encode the %s: %w", s.name, err)
	}
	return s.record(data)
}

// Finish saves the image, the last parts and a draft of the descriptor. No restore sees the backup before Publish.
func (w *Writer) Finish(im *metadata.Image, now time.Time) (*Descriptor, error) {
	if err := im.Encode(&w.image); err != nil {
		return nil, err
	}
	for _, s := range []*sectionWriter{&w.image, &w.topics, &w.heads, &w.groups} {
		if err := s.flush(); err != nil {
			return nil, err
		}
	}
	d := w.d
	d.Finished, d.Complete, d.MetadataVersion = stamp(now), d.GapCount == 0, int(im.Cluster().MetadataVersion)
	data, err := d.encode()
	if err != nil {
		return nil, err
	}
	name := draftName(d.Cluster, d.ID)
	if err := w.store.Put(w.image.ctx, name, data); err != nil {
		return nil, fmt.Errorf("write %s: %w", name, err)
	}
	return &d, nil
}
