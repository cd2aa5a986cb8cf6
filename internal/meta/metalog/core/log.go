package core

import "slices"

// reserve makes room for n more entries at once. Growing step by step would copy a large proposal several times.
func (c *Consensus) reserve(n int) {
	c.log.ents = slices.Grow(c.log.ents, n)
	c.out.Frames = slices.Grow(c.out.Frames, n)
}

// appendEntry appends an entry that has its offset, epoch and hashes. It halts if the entry does not follow the last one.
func (c *Consensus) appendEntry(e Entry) {
	last := c.log.last()
	if e.Offset != last.End || e.PrevHash != last.Hash || e.Epoch < last.Epoch {
		c.halt("I4: entry %d of epoch %d does not follow %d of epoch %d", e.Offset, e.Epoch, last.End-1, last.Epoch)
		return
	}
	if len(c.lineage) == 0 || c.lineage[len(c.lineage)-1].Epoch != e.Epoch {
		c.lineage = append(c.lineage, EpochSpan{e.Epoch, e.Offset})
	}
	if e.Type == EntryVoters {
		v, err := DecodeVoters(&e)
		if err != nil {
			c.halt("%v", err)
			return
		}
		c.voters = append(c.voters, v)
	}
	c.log.append(e)
	c.emit(Frame{Kind: FrameEntry, Entry: e})
}

// truncate removes the entries from an offset on. It halts if one of them is committed.
func (c *Consensus) truncate(to int64) {
	if to >= c.log.End() {
		return
	}
	if to < c.commit {
		c.halt("I6: truncation to %d, below the commit", to)
		return
	}
	c.log.cut(to)
	c.cutIndexes(to)
	c.emit(Frame{Kind: FrameTruncate, Offset: to})
	c.durableEnd, c.verified = min(c.durableEnd, to), min(c.verified, to)
	for i := range c.pending {
		c.pending[i].end = min(c.pending[i].end, to)
	}
}

// cutIndexes removes the epochs and voters that entries from an offset on have set (M11).
func (c *Consensus) cutIndexes(to int64) {
	for n := len(c.lineage); n > 0 && c.lineage[n-1].Start >= to; n-- {
		c.lineage = c.lineage[: n-1 : n-1]
	}
	for n := len(c.voters); n > 1 && c.voters[n-1].Offset >= to; n-- {
		c.voters = c.voters[: n-1 : n-1]
	}
}

// setCommit raises the commit; it never falls.
func (c *Consensus) setCommit(to int64) {
	if to <= c.commit {
		return
	}
	if to > c.durableEnd {
		c.halt("I6: commit %d above the durable end %d", to, c.durableEnd)
		return
	}
	if to > c.log.End() {
		c.halt("I6: commit %d above the end", to)
		return
	}
	c.commit = to
	n := 0
	for n+1 < len(c.voters) && c.voters[n+1].Offset < to {
		n++
	}
	c.voters = c.voters[n:]
	if c.swapped != nil && to >= c.swapped.At.End {
		c.out.Installed, c.swapped = c.swapped, nil
	}
}

// Trim drops committed entries below an offset from memory while they exceed Config.TailBytes.
func (c *Consensus) Trim(below int64) { c.log.trim(min(below, c.commit), c.cfg.TailBytes) }

// Committed returns the committed entries from an offset on, nil if the first of them is not in memory.
func (c *Consensus) Committed(from int64) []Entry {
	if from >= c.commit || from < c.log.base.End {
		return nil
	}
	return c.log.ents[from-c.log.base.End : c.commit-c.log.base.End : c.commit-c.log.base.End]
}

// CommittedTail returns the committed entries in memory.
func (c *Consensus) CommittedTail() Tail {
	t := c.log
	t.ents = t.ents[: c.commit-t.base.End : c.commit-t.base.End]
	return t
}

// MetaAt returns the metadata of an image of everything committed. It reports false if the last committed entry is not in memory.
func (c *Consensus) MetaAt() (ImageMeta, bool) {
	at, ok := c.log.at(c.commit)
	if !ok {
		return ImageMeta{}, false
	}
	m := ImageMeta{At: at, Voters: c.voters[0], Lineage: c.lineage}
	for n := len(m.Lineage); n > 0 && m.Lineage[n-1].Start >= at.End; n-- {
		m.Lineage = m.Lineage[: n-1 : n-1]
	}
	return m, true
}

// ImageSaved records that an image with the metadata of MetaAt is durable.
func (c *Consensus) ImageSaved(at Position) {
	if at.End > c.image.End {
		c.image = at
	}
}

// Recycled records that entries below start are no longer on disk.
func (c *Consensus) Recycled(start int64) { c.start = max(c.start, min(start, c.image.End)) }
