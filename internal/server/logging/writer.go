package logging

import (
	"bytes"
	"errors"
	"io"
	"sync"
	"syscall"
	"time"
)

const (
	// patience is how long Write waits for its line to be written. After a timeout no Write waits until the output has caught up.
	patience = 100 * time.Millisecond
	// maxQueued is the maximum number of bytes queued for a slow output.
	maxQueued  = 1 << 20
	retryEvery = 10 * time.Millisecond
)

// Writer writes log lines to an output that may be slow, full or closed, such as a pipe to a log shipper. It never fails. A line is
// normally written when Write returns. While the output blocks, up to 1 MiB of lines are queued and further ones are dropped. Lines that
// the output rejects are dropped too. The next line written reports the number of dropped lines.
type Writer struct {
	out    io.Writer
	format string
	torn   bool // the last line was written partially; only drain uses it

	mu      sync.Mutex    // protects the fields below
	waiting []byte        // complete lines
	dropped int           // lines dropped since the last one written
	idle    chan struct{} // closed when everything is written; nil if nothing is being written
	late    bool          // a Write has timed out since then
}

// NewWriter returns a writer of log lines in the given format, text or json. Several writers may share an output.
func NewWriter(out io.Writer, format string) *Writer {
	return &Writer{out: out, format: format}
}

// Write writes or queues complete lines. It always reports success.
func (w *Writer) Write(p []byte) (int, error) {
	w.mu.Lock()
	if len(w.waiting)+len(p) > maxQueued {
		w.dropped += bytes.Count(p, newline)
		w.mu.Unlock()
		return len(p), nil
	}
	w.waiting = append(w.waiting, p...)
	if w.idle == nil {
		w.idle = make(chan struct{})
		go w.drain(w.idle)
	}
	late := w.late
	w.mu.Unlock()
	if !late && !w.Flush(patience) {
		w.mu.Lock()
		w.late = w.idle != nil
		w.mu.Unlock()
	}
	return len(p), nil
}

// Flush waits until all lines are written, up to the given time, and reports whether they are. Call it before the process exits.
func (w *Writer) Flush(within time.Duration) bool {
	w.mu.Lock()
	idle := w.idle
	w.mu.Unlock()
	if idle == nil {
		return true
	}
	select {
	case <-idle:
		return true
	case <-time.After(within):
		return false
	}
}

var newline = []byte{'\n'}

// drain writes queued lines until the queue is empty.
func (w *Writer) drain(idle chan struct{}) {
	defer close(idle)
	for {
		w.mu.Lock()
		lines, dropped := w.waiting, w.dropped
		if len(lines) == 0 {
			w.idle, w.late = nil, false
			w.mu.Unlock()
			return
		}
		w.waiting, w.dropped = nil, 0
		w.mu.Unlock()
		lost := 0
		if dropped > 0 && w.put(w.lossNotice(dropped)) > 0 {
			lost = dropped + bytes.Count(lines, newline)
		} else {
			lost = w.put(lines)
		}
		w.mu.Lock()
		w.dropped += lost
		w.mu.Unlock()
	}
}

// put writes lines and returns how many were not written completely.
func (w *Writer) put(lines []byte) (lost int) {
	if w.torn && w.write(newline) == 0 {
		return bytes.Count(lines, newline)
	}
	n := w.write(lines)
	w.torn = n > 0 && lines[n-1] != '\n'
	return bytes.Count(lines[n:], newline)
}

// write returns how many bytes were written before an error.
func (w *Writer) write(b []byte) int {
	for done := 0; ; {
		n, err := w.out.Write(b[done:])
		done += n
		if !errors.Is(err, syscall.EAGAIN) { // EAGAIN: a process that shares the descriptor has made it non-blocking
			return done
		}
		time.Sleep(retryEvery)
	}
}

// lossNotice returns the log line that reports the number of dropped lines.
func (w *Writer) lossNotice(lines int) []byte {
	var b bytes.Buffer
	New(&b, w.format, "warn").Warn("log lines lost", "lines", lines)
	return b.Bytes()
}
