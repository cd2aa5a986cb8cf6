package steps

import (
	"context"
	"fmt"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/backup/catalog"
	"github.com/chronik-io/chronik/internal/uuid"
)

// One call to the coordinators ends with the group with which it reaches either limit.
const (
	groupsPerCall = 256
	bytesPerCall  = 512 << 10
)

// storeOffsets gives the coordinators the offsets of the backup. It returns notes about groups that were left out. If a part of the backup
// is unreadable, the groups before it are stored.
func (x *Direction) storeOffsets(ctx context.Context, im *metadata.Image, r *metadata.Restore) (notes []string, err error) {
	s, d, err := x.open(ctx, r)
	if err != nil {
		return nil, err
	}
	topics := map[uuid.UUID]*metadata.Topic{} // by their ids in the old cluster
	for t, err := range d.ReadTopics(ctx, s) {
		if err != nil {
			return nil, err
		}
		topics[t.ID] = im.ClientTopic(t.Name)
	}
	w := offsetWriter{nodes: x.Nodes}
	var unread error
	for g, err := range d.ReadGroups(ctx, s) {
		if unread = err; err != nil {
			break
		}
		if err := w.add(ctx, translate(g, topics)); err != nil {
			return nil, err
		}
	}
	if err := w.flush(ctx); err != nil {
		return nil, err
	}
	switch {
	case w.refusals > 0 && !r.SkipMissing:
		return nil, fmt.Errorf("%w: the offsets of groups are refused: %s", errGiveUp, someOf(w.refused, w.refusals))
	case w.refusals > 0:
		notes = append(notes, fmt.Sprintf("The offsets of groups were refused: %s.", someOf(w.refused, w.refusals)))
	}
	return notes, unread
}

// translate returns the offsets that a group has in restored partitions, with the new topic ids. They are capped at the stored end: a
// consumer would otherwise skip new records. They are raised over lost objects: it might otherwise be reset to the end.
func translate(g catalog.Group, topics map[uuid.UUID]*metadata.Topic) catalog.Group {
	out := catalog.Group{ID: g.ID, Share: g.Share}
	for _, o := range g.Offsets {
		t := topics[o.Topic]
		if t == nil || o.Offset < 0 || t.Partition(o.Partition) == nil || !t.Partition(o.Partition).Restoring() {
			continue
		}
		p := t.Partition(o.Partition).Restore
		o.Topic, o.Offset = t.ID, max(min(o.Offset, p.StoredEnd()), p.SkippedTo)
		out.Offsets = append(out.Offsets, o)
	}
	return out
}

// offsetWriter sends groups in calls of bounded size.
type offsetWriter struct {
	nodes    Nodes
	groups   []catalog.Group
	bytes    int
	refused  []string // the first of the refusals
	refusals int
}

func (w *offsetWriter) add(ctx context.Context, g catalog.Group) error {
	if len(g.Offsets) == 0 {
		return nil
	}
	// The pieces of a share group must not be stored at the same time.
	if n := len(w.groups); n == groupsPerCall || w.bytes >= bytesPerCall || n > 0 && w.groups[n-1].ID == g.ID {
		if err := w.flush(ctx); err != nil {
			return err
		}
	}
	w.groups, w.bytes = append(w.groups, g), w.bytes+len(g.ID)
	for _, o := range g.Offsets {
		w.bytes += 40 + len(o.Metadata)
	}
	return nil
}

func (w *offsetWriter) flush(ctx context.Context) error {
	if len(w.groups) == 0 {
		return nil
	}
	refused, err := w.nodes.StoreOffsets(ctx, w.groups)
	w.groups, w.bytes, w.refusals = nil, 0, w.refusals+len(refused)
	w.refused = append(w.refused, refused[:min(len(refused), namesShown-len(w.refused))]...)
	return err
}
