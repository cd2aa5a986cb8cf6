package copies

import (
	"context"
	"log/slog"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/cluster/replica"
	"github.com/chronik-io/chronik/internal/meta/holders"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
	"github.com/chronik-io/chronik/internal/remote/tier/upload"
	"github.com/chronik-io/chronik/internal/storage/partition"
)

// Finder implements replica.Elsewhere.
type Finder struct {
	Image func() *metadata.Image
	// Store, Owner and CheckRetention are nil on a node without [store].
	Store          objstore.Store
	Owner          upload.Owner
	CheckRetention func(partition.ID)
	// SourceOffsets returns the log start and the high watermark of a partition on its mirror's source.
	SourceOffsets func(ctx context.Context, m *metadata.Mirror, t *metadata.Topic, n int32) (holders.Range, error)
	// ReportLoss asks the controller to record the loss of a mirror partition.
	ReportLoss func(context.Context, metadata.MirrorDiscardReport) error
	Logger     *slog.Logger
}

// search is one call of Find.
type search struct {
	*Finder
	replica.Search
	image  *metadata.Image
	topic  *metadata.Topic
	folder object.Folder
	copies []replica.Copy
	// asked has the manifests of the backups that were asked.
	asked []metadata.ManifestRef
}

// Find implements replica.Elsewhere.
func (f *Finder) Find(ctx context.Context, q replica.Search) []replica.Copy {
	im := f.Image()
	t, p := im.Partition(q.ID.Topic, q.ID.Partition)
	if p == nil || t.Internal || len(q.Ranges) == 0 {
		return nil
	}
	s := &search{Finder: f, Search: q, image: im, topic: t,
		folder: object.Folder{Cluster: im.Cluster().ID, Topic: t.ID, Partition: q.ID.Partition}}
	if im.Store() != nil {
		s.askStore(ctx)
	}
	if m := im.MirrorOf(t); m != nil && p.Mirror != nil && !t.InTrash() {
		s.askSource(ctx, m, p)
	}
	return s.copies
}

// Release implements replica.Elsewhere.
func (f *Finder) Release(id partition.ID) {
	if f.CheckRetention != nil {
		f.CheckRetention(id)
	}
}

// askStore asks the head of a tiered partition, and then the backups for the rest. The head of another
// partition counts as a backup, because the backup that has uploaded it may not have ended.
func (s *search) askStore(ctx context.Context) {
	head := s.image.Head(s.ID.Topic, s.ID.Partition)
	uploaded := head != nil && !head.Tiered && !head.Manifest.IsZero()
	backedUp := uploaded || len(s.image.Backups()) > 0
	if !head.IsTiered() && !backedUp {
		return
	}
	store := chronikapi.Holding{Holder: chronikapi.HolderStore}
	if err := s.checkOwner(ctx); err != nil {
		if head.IsTiered() {
			s.failed(store, within(s.Ranges, head.LogStart, head.End), err)
		}
		if backedUp {
			s.failed(chronikapi.Holding{Holder: chronikapi.HolderBackup}, s.Ranges, err)
		}
		return
	}
	if head.IsTiered() {
		s.askHead(ctx, store, head, false)
	}
	s.askBackups(ctx)
	if uploaded {
		s.askUpload(ctx, head)
	}
}

// missing returns the damage of which no intact copy has been found so far.
func (s *search) missing() (ranges []holders.Range) {
	var held []chronikapi.Holding
	for _, c := range s.copies {
		if c.State == chronikapi.HoldingHas {
			held = append(held, chronikapi.Holding{From: c.From, To: c.To, State: chronikapi.HoldingSupplies})
		}
	}
	for _, p := range holders.Decide(s.Ranges, held).Parts {
		if p.Prospect == holders.Lost {
			ranges = append(ranges, p.Range)
		}
	}
	return ranges
}

// add records a holding for each of some ranges.
func (s *search) add(h chronikapi.Holding, ranges []holders.Range) {
	for _, r := range ranges {
		h.From, h.To = r.From, r.To
		s.copies = append(s.copies, replica.Copy{Holding: h})
	}
}

// failed records that a holder could not be checked.
func (s *search) failed(h chronikapi.Holding, ranges []holders.Range, err error) {
	if len(ranges) == 0 {
		return
	}
	h.State = chronikapi.HoldingUnknown
	s.add(h, ranges)
	s.Logger.Warn("cannot look for a copy of damaged records", "partition", s.ID.String(),
		"topic", s.topic.Name, "holder", h.Holder, "error", err)
}

// within returns the parts of ranges in [from, to).
func within(ranges []holders.Range, from, to int64) (parts []holders.Range) {
	for _, r := range ranges {
		part := holders.Range{From: max(r.From, from), To: min(r.To, to)}
		if part.From < part.To {
			parts = append(parts, part)
		}
	}
	return parts
}
