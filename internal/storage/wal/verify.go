package wal

import (
	"context"
	"fmt"
	"slices"
)

// Verify reads all durable commits from the files, as the next Open would, and marks the slots that
// have damage. An error means that some commits were not checked.
func (w *WAL) Verify(ctx context.Context) error {
	rd := new(reader)
	for _, info := range w.Slots() {
		if err := w.verifySlot(ctx, info.Generation, rd); err != nil {
			return fmt.Errorf("verify slot %d of %s: %w", info.Slot, w.o.Dir, err)
		}
	}
	return nil
}

// verifySlot verifies the slot of a generation, if that is still live. It reuses the buffer of rd.
func (w *WAL) verifySlot(ctx context.Context, gen uint64, rd *reader) error {
	w.mu.Lock()
	durable := w.durable.Load()
	i := slices.IndexFunc(w.slots, func(s *slot) bool { return s.gen == gen })
	if w.closing {
		w.mu.Unlock()
		return ErrClosed
	}
	if i < 0 || w.slots[i].firstSeq > durable+1 { // a header is durable with the Roll before it
		w.mu.Unlock()
		return nil
	}
	s := w.slots[i]
	s.pins.Add(1)
	positions := slices.Clone(s.positions[:min(uint64(len(s.positions)), durable+1-s.firstSeq)])
	*rd = reader{f: s.f, path: s.path, size: s.end, end: s.end, buf: rd.buf}
	w.mu.Unlock()
	defer w.unpinSlot(s)

	header, err := rd.view(0, slotHeaderSize)
	if err != nil {
		return err
	}
	if _, err := decodeSlotHeader(header, s.number); err != nil {
		w.markDamaged(s, 0)
		return nil
	}
	for i, block := range positions {
		if err := ctx.Err(); err != nil {
			return err
		}
		position := int64(block) * blockSize
		v, _, _, _, err := s.examine(rd, position, s.firstSeq+uint64(i))
		if err != nil {
			return err
		}
		if v != commitValid {
			w.markDamaged(s, position)
			return nil
		}
	}
	return nil
}

// CloseSlot ends the active slot, so that it can be recycled, and waits until that is durable. It
// returns the errors of Append.
func (w *WAL) CloseSlot(ctx context.Context) error {
	w.mu.Lock()
	var err error
	for gen := w.active().gen; err == nil && w.active().gen == gen; {
		switch {
		case w.failed != nil:
			err = w.failed
		case w.closing:
			err = ErrClosed
		case w.open != nil:
			w.sealOpen()
			w.wakeCommitter()
		default:
			err = w.roll(blockSize)
		}
	}
	w.mu.Unlock()
	if err != nil {
		return fmt.Errorf("close the active slot: %w", err)
	}
	return w.Sync(ctx)
}
