package upload

import (
	"context"
	"slices"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
)

// Check is the retention check. It sets a goal if stored data is due for removal, or local data that is not stored yet (S1). It does nothing
// while there is a goal or a proposal.
func (p *Partition) Check(ctx context.Context) error {
	v, err := p.log.View()
	if err != nil || p.goal != nil || p.proposal != nil || v.Trashed {
		return err
	}
	if p.draft != nil && !p.follows(v) {
		p.dropDraft()
	}
	if p.draft != nil && len(p.draft.chunks) >= p.o.MaxPending {
		p.setGoal(0)
	}
	h := v.head()
	if !h.Tiered {
		return nil
	}
	if offset, ok := p.beforeDamage(v); ok {
		p.setGoal(offset)
		return nil
	}
	r, err := p.log.Retention(h.End)
	if err != nil {
		return err
	}
	if r.Wanted > max(h.End, h.LogStart, p.log.Start()) && !v.Policy.Frozen {
		p.setGoal(r.Wanted)
		return nil
	}
	// Readers between E and the local start fail until a manifest continues after that gap (S3), which takes a record behind it.
	if start := p.log.Start(); start > max(h.End, h.LogStart) && p.log.StableOffset() > start && !v.Policy.Frozen {
		p.setGoal(start + 1)
		return nil
	}
	if p.repairs(h) && !v.Policy.Frozen {
		p.setGoal(0)
		return nil
	}
	if h.LogStart < h.End {
		if err := p.recall(ctx, v); err != nil {
			return err
		}
	}
	if p.expires(h, r) {
		p.setGoal(0)
	}
	return nil
}

// expires reports whether the next head of a tiered log would drop a chunk or raise the log start.
func (p *Partition) expires(h metadata.Head, r Retention) bool {
	if h.LogStart >= h.End {
		return !h.Manifest.IsZero() || r.Expired > h.LogStart
	}
	return p.stored.oldest.End <= h.LogStart || r.removes(p.stored.oldest, h.Bytes+r.BytesAbove)
}

// removes reports whether the oldest chunk of a log with total bytes has expired (S8).
func (r Retention) removes(e object.Entry, total int64) bool {
	return e.RetentionMs() < r.ExpiredBeforeMs || r.Bytes >= 0 && total-e.Size() >= r.Bytes
}

// retained returns the log start after retention, for the chunks of m and those that follow them. Once they are all gone, retention
// continues in the local log.
func retained(r Retention, m *object.Manifest, read object.PageReader, added []object.Entry, start int64) (int64, error) {
	total, _, err := m.Summary(read, start)
	if err != nil {
		return 0, err
	}
	added = added[object.FindEntry(added, start):]
	for _, e := range added {
		total += e.Size()
	}
	total += r.BytesAbove
	all := object.Manifest{Pages: m.Pages, Entries: slices.Concat(m.Entries, added)}
	for e, err := range all.Walk(read, start) {
		if err != nil || !r.removes(e, total) {
			return start, err
		}
		start, total = e.End, total-e.Size()
	}
	return max(start, r.Expired), nil
}

// Removable returns the offset below which the local log of a tiered partition may be deleted: what local retention wants now, or the end of
// the stored damage (F8). It is at most E, and counts once the object owner has reached the head's event and a listing has shown the chunks (S7). ok is false until then. The offset is 0 for
// other partitions, if nothing is due, and while the local log can replace a lost object.
func (p *Partition) Removable(ctx context.Context) (offset int64, ok bool, err error) {
	v, err := p.log.View()
	if err != nil {
		return 0, false, err
	}
	h := v.head()
	if !h.Tiered || h.End <= max(p.log.Start(), h.LogStart) {
		return 0, true, nil
	}
	if p.repairs(h) { // the disks may have the only copy
		return 0, true, nil
	}
	reached, err := p.o.Owner.Check(ctx)
	if err != nil || reached < h.Offset {
		return 0, false, err
	}
	if err := p.recall(ctx, v); err != nil {
		return 0, false, err
	}
	r, err := p.log.Retention(h.End)
	offset = min(max(r.Wanted, v.storedDamageEnd()), h.End)
	if err != nil || offset <= max(p.log.Start(), h.LogStart) {
		return 0, err == nil, err
	}
	if err := p.inspect(ctx, v, offset); err != nil || p.reported {
		return 0, err == nil, err
	}
	return offset, true, nil
}
