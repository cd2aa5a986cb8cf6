package chroniktest

import (
	"bytes"
	"sync"
	"testing"
)

// maxLogBytes bounds the log of a cluster. Beyond it, the older half is dropped.
const maxLogBytes = 1 << 20

// report passes the log and the fatal errors of a cluster to its test.
type report struct {
	mu  sync.Mutex // guards the rest
	t   testing.TB // nil after the test, when calls would panic
	log []byte
}

// Write adds a line to the log.
func (r *report) Write(line []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.log = append(r.log, line...); len(r.log) > maxLogBytes {
		_, newer, _ := bytes.Cut(r.log[len(r.log)-maxLogBytes/2:], []byte("\n"))
		r.log = append([]byte("(older lines were dropped)\n"), newer...)
	}
	return len(line), nil
}

// fail marks the test as failed. Any goroutine may call it.
func (r *report) fail(id int32, what any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.t != nil {
		r.t.Errorf("chroniktest: node %d: %v", id, what)
	}
}

// close prints the log if the test has failed.
func (r *report) close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.t.Failed() && len(r.log) > 0 {
		r.t.Logf("chroniktest: log of the nodes:\n%s", r.log)
	}
	r.t = nil
}
