package partition

import (
	"errors"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

// ErrPaused is returned for a batch of a producer while its transaction is being ended by a tool. See Log.Pause.
var ErrPaused = errors.New("the producer's transaction is being ended")

// Progress is how far a producer has written in a partition. It changes with each of its batches and markers.
type Progress struct {
	Open         bool  // a transaction has batches but no marker
	FirstOffset  int64 // of that transaction
	Epoch        int16
	LastSequence int32
	Appends      uint32 // by this process, because batches of group offsets have no sequence
}

// Progress returns the progress of a producer, which is zero for an unknown one.
func (l *Log) Progress(producerID int64) Progress {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.producers == nil || l.producers.m[producerID] == nil {
		return Progress{}
	}
	p := l.producers.m[producerID]
	out := Progress{Open: p.txnStart() >= 0, FirstOffset: p.txnStart(), Epoch: p.epoch, LastSequence: recordbatch.NoSequence, Appends: p.appends}
	if last, ok := p.batches.last(); ok {
		out.LastSequence = last.lastSeq
	}
	return out
}

// Pause makes Append reject the batches of a producer with ErrPaused, except for markers and replicated batches, until resume is called.
// So no batch gets between a look at its Progress and a marker (T20). Pauses may overlap.
func (l *Log) Pause(producerID int64) (resume func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.paused == nil {
		l.paused = map[int64]int{}
	}
	l.paused[producerID]++
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.paused[producerID]--; l.paused[producerID] == 0 {
			delete(l.paused, producerID)
		}
	}
}
