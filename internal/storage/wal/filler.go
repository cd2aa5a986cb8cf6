package wal

import (
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"

	"github.com/chronik-io/chronik/internal/storage/vfs"
)

const (
	// A step fills fillPace times what was appended during the previous one, from leastStep up to Options.ZeroStep. Large
	// steps need fewer syncs, but each one keeps a processor and the disk busy for milliseconds, which delays commits.
	leastStep = 256 << 10
	fillPace  = 8
	zeroPiece = 256 << 10
	// spaceRetry is the pause after a full disk.
	spaceRetry = 200 * time.Millisecond
)

// zeros is never written to, so all its pages are the shared zero page and it uses no memory.
var zeros [zeroPiece]byte

type jobKind int

const (
	jobNone jobKind = iota
	jobFill
	jobRetire
	jobCreate
)

// fillLoop keeps filled space ahead of the writer. Only this goroutine creates and fills files and rewrites the headers
// of recycled slots.
func (w *WAL) fillLoop() {
	retry := time.NewTimer(spaceRetry)
	defer retry.Stop()
	for {
		kind, s, waitSpace := w.nextJob(time.Now())
		var err error
		switch kind {
		case jobNone:
			var again <-chan time.Time
			if waitSpace {
				retry.Reset(spaceRetry)
				again = retry.C
			}
			select {
			case <-w.stop:
				return
			case <-w.kickFill:
			case <-again:
			}
			continue
		case jobFill:
			err = w.fillStep(s)
		case jobRetire:
			err = w.retire(s)
		case jobCreate:
			err = w.createSlot()
		}
		if err != nil && !w.outOfSpace(s, err) {
			w.fatal(err)
			return
		}
		select {
		case <-w.stop:
			return
		default:
		}
	}
}

// outOfSpace records that the disk is full and wakes the appenders, which then fail. It returns false for any other
// error.
func (w *WAL) outOfSpace(s *slot, err error) bool {
	if !errors.Is(err, errSpace) {
		return false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.noSpace {
		w.log.Warn("write-ahead log cannot grow: appends are refused when its allocated space is used up",
			"dir", w.o.Dir, "error", err)
	}
	if s != nil {
		s.short = true
	}
	w.noSpace, w.retryAt = true, time.Now().Add(spaceRetry)
	w.wake()
	return true
}

// spaceTaken records that the disk is not full. mu is held.
func (w *WAL) spaceTaken() {
	if w.noSpace {
		w.log.Info("write-ahead log can grow again", "dir", w.o.Dir)
	}
	w.noSpace = false
	w.wake()
}

// errSpace marks disk-full errors that lose no data, because the bytes being written are not needed yet.
var errSpace = errors.New("no space to fill")

// spaceError marks temporary errors with errSpace. A lack of file descriptors is one of them: clients must not be able
// to stop the node by opening connections. So is a lack of memory.
func spaceError(err error) error {
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) || errors.Is(err, syscall.ENOMEM) || vfs.OutOfDescriptors(err) {
		return fmt.Errorf("%w: %w", errSpace, err)
	}
	return err
}

// pickJob returns the most urgent job. mu is held.
func (w *WAL) pickJob(now time.Time) (jobKind, *slot) {
	if w.failed != nil {
		return jobNone, nil
	}
	// After a full disk, only jobs that need no space run until the next retry.
	blocked := w.noSpace && now.Before(w.retryAt)
	fillable := func(s *slot, to int64) bool { return s.filled < min(to, s.size) && !(blocked && s.short) }
	a := w.active()
	ahead := a.end + 2*w.o.ZeroStep
	if w.o.Reserve > 0 {
		ahead = a.size
	}
	if w.Frugal() {
		ahead = 0
	}
	if w.shrinking.Load() && len(w.free) > 1 {
		w.dismissFree()
	}
	if fillable(a, max(ahead, w.wantActive)) {
		return jobFill, a
	}
	if len(w.retired) > 0 && w.retired[0].pins.Load() == 0 {
		return jobRetire, w.retired[0]
	}
	// Start filling the next slot when half of the active one is written, at twice the writer's pace. It is then
	// complete when it is needed, and the load on the disk is spread.
	want, target := w.o.Reserve, w.o.SlotBytes
	if want == 0 && (a.end > a.size/2 || w.wantNext > 0) {
		want, target = 1, max(2*a.end-a.size+w.o.ZeroStep, w.wantNext)
	}
	if w.Frugal() {
		want, target = int(min(w.wantNext, 1)), w.wantNext
	}
	for i, s := range w.free {
		if i < want && fillable(s, target) {
			return jobFill, s
		}
	}
	if len(w.free) < want && w.files < w.maxSlots() && !blocked {
		return jobCreate, nil
	}
	return jobNone, nil
}

// fillStep writes the next zeros to a slot and syncs them. It uses its own descriptor: the kernel reports a failed
// write-back once per descriptor, and this goroutine must not consume the report meant for a commit.
func (w *WAL) fillStep(s *slot) error {
	w.mu.Lock()
	from, placed, step := s.filled, w.placed, max(w.step, leastStep)
	w.mu.Unlock()
	if w.Frugal() {
		step = leastStep
	}
	to := min(s.size, from+min(step, w.o.ZeroStep))
	f, err := w.o.FS.OpenFile(s.path, os.O_RDWR, 0)
	if err != nil {
		return fmt.Errorf("open %s to fill it: %w", s.path, spaceError(err))
	}
	defer func() { _ = f.Close() }()
	for pos := from; pos < to; {
		select {
		case <-w.stop:
			return nil
		default:
		}
		n := min(to-pos, zeroPiece)
		if _, err := f.WriteAt(zeros[:n], pos); err != nil {
			return fmt.Errorf("zero-fill %s: %w", s.path, spaceError(err))
		}
		pos += n
	}
	if err := f.Sync(); err != nil {
		return fmt.Errorf("sync zeros of %s: %w", s.path, err)
	}
	if step == leastStep { // the next step reuses these pages; only a fast writer gains from finding them in the cache
		f.Evict(from, to-from)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if s.short {
		w.spaceTaken()
	}
	s.filled, s.short = to, false
	w.step = fillPace * (w.placed - placed)
	if w.waiters > 0 { // an appender is held up, so placed understates its pace
		w.step = max(w.step, 2*(to-from))
	}
	w.wake()
	return nil
}

// retire durably marks a recycled slot as free and prepares it for reuse. It removes the slot if its size is not the
// configured one, or if there are more than MaxBytes or SetShrinking allow.
func (w *WAL) retire(s *slot) error {
	w.mu.Lock()
	oldest := w.oldest
	surplus := s.surplus || s.size != w.o.SlotBytes || w.files > w.maxSlots()
	w.mu.Unlock()
	if err := s.writeHeader(slotFree, oldest); err != nil {
		return err
	}
	if surplus {
		if err := w.saveOldest(); vfs.OutOfDescriptors(err) {
			time.Sleep(spaceRetry) // the slot stays in the list
			return nil
		} else if err != nil {
			return err
		}
		_ = s.f.Close()
		if err := w.o.FS.Remove(s.path); err != nil {
			return fmt.Errorf("remove surplus slot: %w", err)
		}
		// Without a descriptor the removal is not durable yet. If the file reappears after a power failure, it is a
		// free slot.
		if err := w.o.FS.SyncDir(w.o.Dir); err != nil && !vfs.OutOfDescriptors(err) {
			return fmt.Errorf("sync %s: %w", w.o.Dir, err)
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.retired = w.retired[1:]
	if surplus {
		w.files--
	} else {
		w.makeFree(s)
	}
	w.wake()
	return nil
}

// makeFree adds a slot with a free header to the list. mu is held.
func (w *WAL) makeFree(s *slot) {
	s.zeroed = w.o.Reserve > 0
	if s.zeroed {
		s.filled = blockSize // zeroed again by fillStep
	}
	s.positions = nil
	w.free = append(w.free, s)
}

// createSlot adds a new, free file that contains only a header.
func (w *WAL) createSlot() error {
	w.mu.Lock()
	number, oldest := w.number, w.oldest
	w.mu.Unlock()
	s := &slot{number: number, path: w.slotPath(number), size: w.o.SlotBytes, zeroed: true, filled: blockSize}
	if err := w.makeFile(s, slotFree, oldest); err != nil {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.number++
	w.files++
	w.free = append(w.free, s)
	w.spaceTaken()
	return nil
}

// makeFile creates the file of a slot with its header. Both are durable when it returns.
func (w *WAL) makeFile(s *slot, state byte, oldest uint64) error {
	f, err := w.o.FS.OpenFile(s.path, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o644)
	if err != nil {
		return fmt.Errorf("create slot: %w", spaceError(err))
	}
	s.f = f
	var block [blockSize]byte
	s.header(state, oldest).encode(block[:])
	if _, err = f.WriteAt(block[:], 0); err != nil {
		err = fmt.Errorf("write header of %s: %w", s.path, spaceError(err))
	} else if err = f.Sync(); err != nil {
		err = fmt.Errorf("sync header of %s: %w", s.path, err)
	} else if err = w.o.FS.SyncDir(w.o.Dir); vfs.OutOfDescriptors(err) {
		err = fmt.Errorf("sync %s: %w", w.o.Dir, spaceError(err)) // nothing was synced: the file is created again
	} else if err != nil {
		err = fmt.Errorf("sync %s: %w", w.o.Dir, err)
	}
	if err != nil {
		_ = f.Close()
	}
	return err
}
