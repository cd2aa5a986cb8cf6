package partition

import (
	"fmt"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// An append places its batch under the log's mutex. On a disk that hangs, even a write to the page cache may block, and the
// node could then not stop leading (H4). So the write has a goroutine of its own, and the append can be interrupted.

// placeWrite is the write of one placed batch.
type placeWrite struct {
	began time.Time
	done  chan struct{} // closed when the write has returned
	ended chan error    // capacity 1: the result, or errDiskHangs if that comes first
}

var errDiskHangs = fmt.Errorf("%w: the disk hangs", ErrWALFull)

// placeWrites are the running writes of a store, at most one for each descriptor of a placer.
type placeWrites struct {
	mu          sync.Mutex // guards the following fields
	running     map[*placeWrite]struct{}
	interrupted bool // until all have returned
}

// start begins a write. It returns nil while interrupted writes are running.
func (ws *placeWrites) start(f vfs.File, b []byte, position int64) *placeWrite {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if ws.interrupted {
		return nil
	}
	w := &placeWrite{began: time.Now(), done: make(chan struct{}), ended: make(chan error, 1)}
	if ws.running == nil {
		ws.running = map[*placeWrite]struct{}{}
	}
	ws.running[w] = struct{}{}
	go func() {
		_, err := f.WriteAt(b, position)
		ws.mu.Lock()
		delete(ws.running, w)
		ws.interrupted = ws.interrupted && len(ws.running) > 0
		ws.mu.Unlock()
		close(w.done)
		w.end(err)
	}()
	return w
}

func (w *placeWrite) end(err error) {
	select {
	case w.ended <- err:
	default:
	}
}

// pending returns the age of the oldest running write.
func (ws *placeWrites) pending() (age time.Duration) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	for w := range ws.running {
		age = max(age, time.Since(w.began))
	}
	return age
}

// interrupt releases the appends of all running writes.
func (ws *placeWrites) interrupt() {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	for w := range ws.running {
		ws.interrupted = true
		w.end(errDiskHangs)
	}
}

// writePlaced writes a batch to the active segment. Without space the batch can still go to the WAL (W11). Other failures are
// fatal. The caller holds mu.
func (l *Log) writePlaced(batch []byte, position int64) (written bool, _ error) {
	p := l.place
	w := l.store.placing.writes.start(p.file, batch, position)
	if w == nil {
		return false, nil
	}
	err := <-w.ended
	if err == nil {
		return true, nil
	}
	p.on = false
	if err == errDiskHangs { // what the write leaves in the file is a torn tail, even if the caller reuses batch
		p.hung = w
		return false, err
	}
	err = fmt.Errorf("write segment %s: %w", p.file.Name(), err)
	if l.store.failed(err); vfs.OutOfSpace(err) {
		return false, nil
	}
	return false, err
}

// hungWrite returns an error while an interrupted write is running: no other batch may get its position. The caller holds mu.
func (l *Log) hungWrite() error {
	p := l.place
	if p == nil || p.hung == nil {
		return nil
	}
	select {
	case <-p.hung.done:
		p.hung = nil
		return nil
	default:
		return errDiskHangs
	}
}
