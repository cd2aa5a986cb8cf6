package objstore

import (
	"errors"
	"io"
	"sync"
)

var errLoanEnded = errors.New("the call has ended")

// Loan lends a caller's slice to a goroutine that may outlive the call.
type Loan struct {
	mu    sync.Mutex // guards the fields below, and the content of data
	data  []byte
	ended bool
}

// Lend returns a loan of data.
func Lend(data []byte) *Loan { return &Loan{data: data} }

// End makes all later reads and writes fail.
func (l *Loan) End() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.data, l.ended = nil, true
}

// ReadAt implements io.ReaderAt.
func (l *Loan) ReadAt(p []byte, offset int64) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ended {
		return 0, errLoanEnded
	}
	n := copy(p, l.data[min(offset, int64(len(l.data))):])
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

// WriteAt implements io.WriterAt within the slice.
func (l *Loan) WriteAt(p []byte, offset int64) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ended {
		return 0, errLoanEnded
	}
	n := copy(l.data[min(offset, int64(len(l.data))):], p)
	if n < len(p) {
		return n, io.ErrShortWrite
	}
	return n, nil
}
