package metadata

import (
	"cmp"
	"slices"

	"github.com/chronik-io/chronik/internal/uuid"
)

// MaxRestoreGaps bounds PartitionRestore.Gaps, and MaxRestoreDownloads bounds Restore.Downloads.
const (
	MaxRestoreGaps      = 100
	MaxRestoreDownloads = 1000
)

// RestoreGap is the offsets [From, To) of objects that a backup has lost.
type RestoreGap struct {
	From int64 `json:"from"`
	To   int64 `json:"to"`
}

// SavedPartition names a partition by the topic id that it has in a backup.
type SavedPartition struct {
	TopicID   uuid.UUID `json:"topicId"`
	Partition int32     `json:"partition"`
}

// KeepsTiered reports whether a log of the backup returns tiered. Any other is downloaded.
func (r *Restore) KeepsTiered(h *HeadChange) bool {
	return h.Tiered && r.UntilMs == 0 && !slices.Contains(r.Downloads, SavedPartition{h.TopicID, h.Partition})
}

// Altered reports whether the log has a cut or gaps. No stored chunks describe it then, so it returns without a head.
func (r *PartitionRestore) Altered() bool { return r.Cut != nil || len(r.Gaps) > 0 }

// HasLosses reports whether the log lacks records because the backup has lost objects.
func (r *PartitionRestore) HasLosses() bool { return r.SkippedTo > 0 || len(r.Gaps) > 0 }

// Lose records that the backup lacks the offsets [from, to), and joins gaps that touch. The log begins after its first gap if no offset
// precedes that, or if there are too many. Lose does not change the old slice, so it may be called on a copy of an image's value.
func (r *PartitionRestore) Lose(from, to int64) {
	var gaps []RestoreGap
	for _, g := range r.Gaps {
		if g.To < from || g.From > to {
			gaps = append(gaps, g)
		} else {
			from, to = min(from, g.From), max(to, g.To)
		}
	}
	gaps = append(gaps, RestoreGap{from, to})
	slices.SortFunc(gaps, func(a, b RestoreGap) int { return cmp.Compare(a.From, b.From) })
	if gaps[0].From <= max(r.From.LogStart, r.SkippedTo) || len(gaps) > MaxRestoreGaps {
		r.SkippedTo, gaps = max(r.SkippedTo, gaps[0].To), gaps[1:]
	}
	r.Gaps = append([]RestoreGap(nil), gaps...)
}
