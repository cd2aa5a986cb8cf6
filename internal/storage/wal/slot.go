package wal

import (
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/chronik-io/chronik/internal/storage/vfs"
)

const (
	slotSuffix   = ".wal"
	minSlotBytes = 8 * blockSize
)

// slot is a file of the log. The identity fields do not change while it is live. WAL.mu guards the others.
type slot struct {
	number int
	path   string
	f      vfs.File
	size   int64

	gen       uint64
	salt      uint64
	firstSeq  uint64
	prevRoll  uint64
	zeroed    bool // contained only zeros when this generation started
	headerBad bool // found damaged at startup; the previous Roll identifies the slot

	surplus   bool     // it was free, and is to be removed
	short     bool     // the disk was full while it was filled
	filled    int64    // bytes up to here are allocated on disk, so writing them needs no space
	positions []uint32 // block of each commit from firstSeq on; 0: unreadable
	end       int64    // end of the last commit placed
	rolled    bool     // the Roll is durable and the slot complete

	// damaged is set when a read has found damage in this generation; see Options.Salvage.
	damaged atomic.Bool

	// pins counts readers of the file. It increases only under WAL.mu.
	pins atomic.Int32
}

func slotName(number int) string { return fmt.Sprintf("%08d%s", number, slotSuffix) }

// parseSlotName returns the number in the name of a slot file.
func parseSlotName(name string) (int, bool) {
	digits, ok := strings.CutSuffix(name, slotSuffix)
	if !ok || len(digits) != 8 {
		return 0, false
	}
	n, err := strconv.ParseUint(digits, 10, 31)
	return int(n), err == nil
}

func (w *WAL) slotPath(number int) string { return filepath.Join(w.o.Dir, slotName(number)) }

// lastSeq returns the last sequence placed in the slot.
func (s *slot) lastSeq() uint64 { return s.firstSeq + uint64(len(s.positions)) - 1 }

// position returns the position of commit seq in bytes, or false if it is unknown.
func (s *slot) position(seq uint64) (int64, bool) {
	if seq < s.firstSeq || seq > s.lastSeq() || len(s.positions) == 0 {
		return 0, false
	}
	block := s.positions[seq-s.firstSeq]
	return int64(block) * blockSize, block != 0
}

// dataEnd returns the limit for data. A Seal and the Roll always fit after it.
func (s *slot) dataEnd(limit int64) int64 {
	return limit - rollRoom(len(s.positions)+2) - blockSize
}

func (s *slot) header(state byte, oldestGen uint64) slotHeader {
	h := slotHeader{
		State: state, Generation: s.gen, Salt: s.salt, FirstSeq: s.firstSeq, OldestGen: oldestGen,
		SlotBytes: uint64(s.size), PrevRoll: s.prevRoll, Number: uint32(s.number),
	}
	if s.zeroed {
		h.Flags = flagZeroed
	}
	return h
}

// writeHeader writes and syncs the slot's header.
func (s *slot) writeHeader(state byte, oldestGen uint64) error {
	var block [blockSize]byte
	s.header(state, oldestGen).encode(block[:])
	if _, err := s.f.WriteAt(block[:], 0); err != nil {
		return fmt.Errorf("write header of %s: %w", s.path, err)
	}
	if err := s.f.Sync(); err != nil {
		return fmt.Errorf("sync header of %s: %w", s.path, err)
	}
	return nil
}

// enter starts a new generation of a free slot, in memory. Its header is written before the Roll that names it.
func (s *slot) enter(gen, firstSeq uint64, prevRoll int64, salt uint64) {
	s.gen, s.salt, s.firstSeq, s.prevRoll = gen, salt, firstSeq, uint64(prevRoll)
	s.positions, s.end, s.rolled = nil, blockSize, false
	s.damaged.Store(false)
}
