package upload

// This file lets the uploads of a damaged log come as far as they can (F8).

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
