package upload

import (
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/storage/partition"
)

// This file lets the uploads of a damaged log come as far as they can (F8).

// DamageError says that an upload has come as far as it can, because the next offset is known to be damaged.
type DamageError struct {
	Offset int64
	Err    error
}

func (e *DamageError) Error() string {
	return fmt.Sprintf("%s at offset %d: %v", chronikapi.LogDamaged, e.Offset, e.Err)
}

func (e *DamageError) Unwrap() error { return e.Err }

// Damaged reports whether an offset is known to be damaged.
func (v View) Damaged(offset int64) bool {
	return slices.ContainsFunc(v.Damage, func(d partition.Damage) bool {
		return d.From <= offset && offset < d.To
	})
}

// storedDamageEnd returns the end of the last damaged range that begins below E, or 0.
func (v View) storedDamageEnd() (end int64) {
	for _, d := range v.Damage {
		if d.From < v.head().End {
			end = d.To
		}
	}
	return end
}

// intactEnd returns where the first damaged range after an offset begins, at most limit. It returns limit
// for an offset that is damaged itself, so that the read fails and reports that.
func (v View) intactEnd(from, limit int64) int64 {
	for _, d := range v.Damage {
		switch {
		case d.From > from:
			return min(d.From, limit)
		case d.To > from:
			return limit
		}
	}
	return limit
}

// beforeDamage returns the goal that stores the records in front of the first damage above E, and commits
// the chunks that were uploaded ahead: they may have the damaged records. ok is false if there is neither.
func (p *Partition) beforeDamage(v View) (offset int64, ok bool) {
	end := max(v.head().End, p.log.Start())
	for _, d := range v.Damage {
		if d.To <= end {
			continue
		}
		offset = min(d.From, p.log.StableOffset())
		pending := p.draft != nil && len(p.draft.chunks) > 0
		return offset, !v.Policy.Frozen && (offset > end || pending)
	}
	return 0, false
}
