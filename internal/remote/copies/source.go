package copies

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/holders"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/remote/mirror/source"
	"github.com/chronik-io/chronik/internal/storage/partition"
)

const (
	sourceTimeout = 5 * time.Second
	// recordTimeout is how long a loss may take to appear in the metadata. That is checked every recordPoll.
	recordTimeout = 15 * time.Second
	recordPoll    = 20 * time.Millisecond
)

// OffsetsFrom returns a Finder.SourceOffsets that uses the clients of a pool.
func OffsetsFrom(pool *source.Pool) func(context.Context, *metadata.Mirror, *metadata.Topic, int32) (holders.Range, error) {
	return func(ctx context.Context, m *metadata.Mirror, t *metadata.Topic, n int32) (holders.Range, error) {
		client := pool.Client(source.SpecOf(m))
		refs := []source.Ref{{Topic: t.Mirror.SourceName, TopicID: t.Mirror.SourceID, Partition: n}}
		var bounds []int64
		for _, position := range []source.Position{source.LogStart, source.HighWatermark} {
			offsets, err := client.ListOffsets(ctx, position, refs)
			if err == nil {
				err = offsets[0].Err
			}
			if err != nil {
				return holders.Range{}, err
			}
			bounds = append(bounds, offsets[0].Offset)
		}
		return holders.Range{From: bounds[0], To: bounds[1]}, nil
	}
}

// copied returns the parts of ranges that have come from the source. Later offsets are other records there.
func copied(p *metadata.Partition, ranges []holders.Range) []holders.Range {
	end, _, cutOver := p.CutOver()
	if !cutOver {
		end = math.MaxInt64
	}
	return within(ranges, 0, end)
}

// askSource asks the source of a mirror which of the copied offsets it still has.
func (s *search) askSource(ctx context.Context, m *metadata.Mirror, p *metadata.Partition) {
	ranges := copied(p, s.Ranges)
	if len(ranges) == 0 {
		return
	}
	h := chronikapi.Holding{Holder: chronikapi.HolderSource, Name: m.Name, Topic: s.topic.Mirror.SourceName,
		Address: strings.Join(m.Bootstrap, ",")}
	ctx, cancel := context.WithTimeout(ctx, sourceTimeout)
	defer cancel()
	has, err := s.SourceOffsets(ctx, m, s.topic, s.ID.Partition)
	halt := p.Halt()
	switch kind := source.KindOf(err); {
	case kind == source.Recreated: // its offsets are other records
	case kind == source.Missing && halt != nil && halt.Code == metadata.HaltMissing: // one broker may merely lag
	case err != nil:
		s.failed(h, ranges, err)
	case halt != nil && diverged(halt.Code):
		h.State = chronikapi.HoldingUnknown
		h.Note = "the copy has halted because the source differs, so the same offsets may be other records"
		s.add(h, within(ranges, has.From, has.To))
	default:
		h.State = chronikapi.HoldingHas
		h.Recopy = s.topic.AwaitsCutOver() && s.topic.HasSourceName()
		if h.Recopy && has.From > s.Start {
			h.Note = fmt.Sprintf("it has deleted the offsets below %d, which a new copy would lack", has.From)
		}
		s.add(h, within(ranges, has.From, has.To))
	}
}

// diverged reports whether a halt shows that the source has another history than the copy.
func diverged(code metadata.HaltCode) bool {
	switch code {
	case metadata.HaltDiffers, metadata.HaltShorter, metadata.HaltRecreated, metadata.HaltMissing, metadata.HaltOtherCluster:
		return true
	}
	return false
}

// RecordDiscard implements replica.Elsewhere. It returns when this node's metadata shows the loss (X23).
func (f *Finder) RecordDiscard(ctx context.Context, id partition.ID, ranges []holders.Range) error {
	im := f.Image()
	t, p := im.Partition(id.Topic, id.Partition)
	if p == nil || p.Mirror == nil || im.MirrorOf(t) == nil {
		return nil
	}
	var offsets int64
	for _, r := range copied(p, ranges) {
		offsets += r.To - r.From
	}
	if offsets == 0 {
		return nil
	}
	report := metadata.MirrorDiscardReport{TopicID: id.Topic, Partition: id.Partition, Loss: p.Mirror.Loss}
	if im.Cluster().MetadataVersion >= metadata.MirrorDiscardVersion {
		report.Loss.Discarded += offsets
	} else { // earlier versions have one count for all losses
		report.Loss.Offsets += offsets
	}
	ctx, cancel := context.WithTimeout(ctx, recordTimeout)
	defer cancel()
	if err := f.ReportLoss(ctx, report); err != nil {
		return fmt.Errorf("record the loss in mirror %s: %w", t.Mirror.MirrorName, err)
	}
	for !f.shows(report) {
		if pause.For(ctx, recordPoll) != nil {
			return errors.New("the controller has not recorded the loss of the mirror: upgrade it if it runs an earlier release")
		}
	}
	return nil
}

func (f *Finder) shows(r metadata.MirrorDiscardReport) bool {
	_, p := f.Image().Partition(r.TopicID, r.Partition)
	return p != nil && p.Mirror.Loss.Offsets >= r.Loss.Offsets && p.Mirror.Loss.Discarded >= r.Loss.Discarded
}
