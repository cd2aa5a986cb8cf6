package wal

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// WAL is an open log.
//
// mu guards everything below it. It is the only lock and is never held during I/O. The only callback under it is fill,
// which may only copy.
type WAL struct {
	o   Options
	log *slog.Logger

	durable  atomic.Uint64          // sequence of the last durable commit
	notified atomic.Pointer[func()] // OnNotified
	pace     pace

	frugal, shrinking atomic.Bool // see space.go

	mu      sync.Mutex
	changed sync.Cond // appenders and Close wait here for space, memory, and unpinned readers
	waiters int       // goroutines in changed.Wait

	slots   []*slot // live, oldest first; the last one is active
	free    []*slot // ready for use, in order
	retired []*slot // recycled, header not rewritten yet
	oldest  uint64  // generations below it are recycled; that of slots[0], unless the first slots were lost
	files   int     // number of slot files, including damaged ones
	number  int     // number for the next new file

	ring    ring
	open    *commit   // takes new records; nil, or with at least one frame
	queue   []*commit // sealed and not written yet, oldest first
	spare   []*commit // for reuse
	nextSeq uint64    // sequence of the next commit to be opened
	pending int64     // bytes of commits not yet durable
	records uint64
	commits uint64

	wantActive int64     // position up to which an appender needs the active slot filled
	wantNext   int64     // same for the next slot; 0: no appender waits for it
	placed     int64     // bytes of all commits sealed since Open
	step       int64     // bytes to fill next, as the writer's pace requires
	noSpace    bool      // the last attempt to allocate space found the disk full
	retryAt    time.Time // when the filler tries again

	sealed  bool          // at startup: the last commit needs no Seal; read only by the commit goroutine
	idle    bool          // the commit goroutine sleeps
	syncers int           // goroutines in Sync
	synced  chan struct{} // closed and replaced when a commit becomes durable
	closing bool
	failed  error // an I/O error stopped the log

	kick        chan struct{} // wakes the commit goroutine, capacity 1
	kickFill    chan struct{} // wakes the filler, capacity 1
	completions chan *commit  // for the completion goroutine, bounded
	stop        chan struct{} // closed to stop the background goroutines
	committer   sync.WaitGroup
	background  sync.WaitGroup // filler, completion
}

// DefaultSlotBytes is the default of Options.SlotBytes, and the size of the node WAL's slots.
const DefaultSlotBytes = 64 << 20

const (
	defaultMaxBytes   = 1 << 30
	defaultZeroStep   = 4 << 20
	defaultRingBytes  = 128 << 20
	defaultChunkBytes = 4 << 20
	defaultMaxPending = 32 << 20
	defaultSealAfter  = 100 * time.Millisecond

	completionDepth = 64
)

// withDefaults sets defaults for zero fields and checks the rest.
func (o Options) withDefaults() (Options, error) {
	o.SlotBytes = cmp.Or(o.SlotBytes, DefaultSlotBytes)
	o.MaxBytes = cmp.Or(o.MaxBytes, defaultMaxBytes)
	o.ZeroStep = cmp.Or(o.ZeroStep, defaultZeroStep)
	o.RingBytes = cmp.Or(o.RingBytes, defaultRingBytes)
	o.MaxPendingBytes = cmp.Or(o.MaxPendingBytes, defaultMaxPending)
	o.ChunkBytes = cmp.Or(o.ChunkBytes, max(blockSize, min(defaultChunkBytes, o.SlotBytes, o.RingBytes/4)&^(blockSize-1)))
	if o.SealAfter == 0 {
		o.SealAfter = defaultSealAfter
	}
	if o.FS == nil {
		o.FS = vfs.OS
	}
	if o.Logger == nil {
		o.Logger = slog.Default()
	}
	if o.Mark == nil {
		o.Mark = func() uint64 { return 0 }
	}
	o.ZeroStep = min(alignUp(o.ZeroStep), o.SlotBytes)
	switch {
	case o.Dir == "":
		return o, fmt.Errorf("no directory: %w", ErrOptions)
	case o.SlotBytes%blockSize != 0 || o.SlotBytes < minSlotBytes || o.SlotBytes > maxSlotBytes:
		return o, fmt.Errorf("slot size %d: %w", o.SlotBytes, ErrOptions)
	case o.ChunkBytes%blockSize != 0 || o.ChunkBytes < blockSize || o.ZeroStep < blockSize:
		return o, fmt.Errorf("chunk size %d, zero step %d: %w", o.ChunkBytes, o.ZeroStep, ErrOptions)
	case o.MaxBytes/o.SlotBytes < 2+int64(o.Reserve) || o.Reserve < 0:
		return o, fmt.Errorf("size limit %d is too small for two slots of %d bytes plus %d reserve slots: %w",
			o.MaxBytes, o.SlotBytes, o.Reserve, ErrOptions)
	case o.RingBytes < o.ChunkBytes || o.MaxPendingBytes < 0:
		return o, fmt.Errorf("ring size %d is below the chunk size, or pending limit %d is negative: %w",
			o.RingBytes, o.MaxPendingBytes, ErrOptions)
	}
	return o, nil
}

// MostFiles returns the number of slot files of the default size in a log of maxBytes. All are open.
func MostFiles(maxBytes int64) int { return int(maxBytes / DefaultSlotBytes) }

// maxSlots returns the number of slot files that MaxBytes allows.
func (w *WAL) maxSlots() int { return int(w.o.MaxBytes / w.o.SlotBytes) }

// active returns the slot that the next commit goes to.
func (w *WAL) active() *slot { return w.slots[len(w.slots)-1] }

// start runs the log's goroutines.
func (w *WAL) start() {
	w.pace.opened = time.Now()
	w.committer.Add(1)
	go func() {
		defer w.committer.Done()
		w.commitLoop()
	}()
	w.background.Add(2)
	go func() {
		defer w.background.Done()
		w.completionLoop()
	}()
	go func() {
		defer w.background.Done()
		w.fillLoop()
	}()
}

// wait sleeps until the state changes. mu is held.
func (w *WAL) wait() {
	if w.waiters == 0 {
		w.pace.waited = w.pace.now()
	}
	w.waiters++
	w.changed.Wait()
	w.waiters--
}

// wake wakes all waiting goroutines. mu is held.
func (w *WAL) wake() {
	w.pace.interrupted = false
	if w.waiters > 0 {
		w.pace.waited = w.pace.now()
		w.changed.Broadcast()
	}
}

func poke(ch chan struct{}) {
	select {
	case ch <- struct{}{}:
	default: // already awake
	}
}

// fatal stops the process through OnFatal, because the state of the disk is unknown. If OnFatal returns, the log stays
// stopped.
func (w *WAL) fatal(err error) {
	w.mu.Lock()
	first := w.failed == nil
	if first {
		w.failed = fmt.Errorf("%w: %w", ErrFailed, err)
		w.open = nil // nothing is accepted any more
		close(w.synced)
		w.synced = make(chan struct{})
	}
	w.wake()
	w.mu.Unlock()
	poke(w.kick)
	if !first {
		return
	}
	if w.o.OnFatal != nil {
		w.o.OnFatal(err)
		return
	}
	w.log.Error("write-ahead log failed, stopping the process", "dir", w.o.Dir, "error", err)
	os.Exit(1)
}

// DurableSeq returns the sequence of the last durable commit.
func (w *WAL) DurableSeq() uint64 { return w.durable.Load() }

// LastSeq returns the sequence of the newest commit that is written or in flight. Everything appended before the call,
// except deferred records, is in it or in an older one.
func (w *WAL) LastSeq() uint64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.open != nil && w.open.defers {
		return w.nextSeq - 2
	}
	return w.nextSeq - 1 // an open commit already has its sequence
}

// Sync waits until everything appended before the call is durable.
func (w *WAL) Sync(ctx context.Context) error {
	w.mu.Lock()
	target := w.nextSeq - 1 // an open commit already has its sequence
	w.startDeferred()
	w.syncers++
	defer func() {
		w.mu.Lock()
		w.syncers--
		w.mu.Unlock()
	}()
	for {
		failed, ch := w.failed, w.synced
		w.mu.Unlock()
		if w.durable.Load() >= target {
			return nil
		}
		if failed != nil {
			return failed
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("wait for commit %d: %w", target, ctx.Err())
		case <-ch:
		}
		w.mu.Lock()
	}
}

// Usage returns the space in use.
func (w *WAL) Usage() Usage {
	w.mu.Lock()
	defer w.mu.Unlock()
	u := Usage{
		MaxBytes:  int64(w.maxSlots()) * w.o.SlotBytes,
		RingBytes: w.ring.bytes,
		Pending:   w.pending,
		Slots:     len(w.slots),
		OldestSeq: w.slots[0].firstSeq,
		NextSeq:   w.nextSeq,
		NoSpace:   w.noSpace || w.Frugal(),
		Commits:   w.commits,
		Records:   w.records,
	}
	for i, s := range w.slots {
		u.DiskBytes += max(s.filled, s.end)
		if s.damaged.Load() {
			u.DamagedSlots++
		}
		if i < len(w.slots)-1 {
			u.UsedBytes += s.size
		} else {
			u.UsedBytes += s.end
			u.FilledBytes += max(0, s.filled-s.end)
		}
	}
	for _, s := range w.free {
		u.DiskBytes += s.filled
		u.FilledBytes += s.filled
		if s.filled == s.size {
			u.Ready++
		}
	}
	for _, s := range w.retired {
		u.DiskBytes += s.filled
		u.FilledBytes += s.filled
	}
	return u
}

// Slots returns the live slots, oldest first.
func (w *WAL) Slots() []SlotInfo {
	w.mu.Lock()
	defer w.mu.Unlock()
	list := make([]SlotInfo, len(w.slots))
	for i, s := range w.slots {
		list[i] = SlotInfo{
			Slot: s.number, Generation: s.gen, FirstSeq: s.firstSeq, LastSeq: s.lastSeq(), Bytes: s.end, Sealed: s.rolled,
		}
	}
	return list
}

// Recycle frees complete, sealed slots, oldest first, whose last sequence is at most upToSeq. After a crash some of
// them may be replayed again, but not a damaged one. Only one goroutine may call it at a time.
func (w *WAL) Recycle(upToSeq uint64) error {
	damaged, err := w.retireUpTo(upToSeq)
	if damaged {
		return w.saveOldest() // the filler may not get to the slot before the next start
	}
	return err
}

// retireUpTo passes the slots of Recycle to the filler, and reports whether one of them is damaged.
func (w *WAL) retireUpTo(upToSeq uint64) (damaged bool, _ error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.failed != nil {
		return false, w.failed
	}
	if w.closing {
		return false, ErrClosed
	}
	n := 0
	for n < len(w.slots)-1 /* never the active one */ && w.slots[n].rolled && w.slots[n].lastSeq() <= upToSeq {
		damaged = damaged || w.slots[n].damaged.Load()
		n++
	}
	if n > 0 {
		w.retired = append(w.retired, w.slots[:n]...)
		w.slots = append([]*slot(nil), w.slots[n:]...)
		w.oldest = w.slots[0].gen
		poke(w.kickFill)
	}
	return damaged, nil
}

// Close makes everything appended durable, marks the shutdown as clean, and stops the goroutines.
func (w *WAL) Close() error {
	w.mu.Lock()
	if w.closing {
		w.mu.Unlock()
		return ErrClosed
	}
	w.closing = true
	w.wake()
	w.mu.Unlock()
	poke(w.kick)
	w.committer.Wait()
	close(w.completions)
	close(w.stop)
	w.background.Wait()

	w.mu.Lock()
	defer w.mu.Unlock()
	w.ring.waiting.Store(true)
	for w.pinned() {
		w.wait()
	}
	w.ring.free()
	errs := []error{w.failed}
	for _, list := range [][]*slot{w.slots, w.free, w.retired} {
		for _, s := range list {
			errs = append(errs, s.f.Close())
		}
	}
	return errors.Join(errs...)
}

// pinned reports whether a reader is active. mu is held.
func (w *WAL) pinned() bool {
	for _, c := range w.ring.chunks {
		if c.pins.Load() > 0 {
			return true
		}
	}
	for _, list := range [][]*slot{w.slots, w.retired} {
		for _, s := range list {
			if s.pins.Load() > 0 {
				return true
			}
		}
	}
	return false
}

// newSalt returns a random number that cannot be predicted, so user data cannot contain it on purpose. It is never
// zero.
func newSalt() uint64 {
	var b [8]byte
	for {
		_, _ = rand.Read(b[:]) // never fails
		if salt := binary.LittleEndian.Uint64(b[:]); salt != 0 {
			return salt
		}
	}
}
