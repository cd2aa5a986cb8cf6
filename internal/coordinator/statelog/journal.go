package statelog

import (
	"cmp"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/clock"
)

// Sink takes the appends of a Journal. If a method returns an error, nothing was appended. Otherwise done is called once, later and under the
// machine's lock: with nil when the batch is durable, or with an error if that cannot be known.
type Sink interface {
	// Append appends records as one batch, which belongs to a transaction unless t is nil.
	Append(t *Transaction, records []Record, done func(error)) error
	// AppendMarker appends the control batch that ends a transaction; see Log.AppendTransactional.
	AppendMarker(started int64, batch []byte, done func(error)) (repeated bool, err error)
}

// Journal is all that a machine knows of the world: the time, its timers, and its log. Appends are numbered from 1 on.
type Journal struct {
	// Now is set by the owner before every input.
	Now time.Time
	// Timers are fired by Tick.
	Timers Timers
	// Live is the size of the LiveRecords of all ids. The machine keeps it current, also while it is loaded.
	Live Size
	// Gaps is set if discarded records were missing from the loaded log, so that the others may contradict each other (L12).
	Gaps bool

	clock         *clock.Clock // may be nil
	yield         func() bool  // nil until the machine serves requests
	sink          Sink
	maxBatchBytes int

	durable  int64        // number of the last append that is durable, as are all before it
	inFlight []inFlight   // the appends after it
	held     []heldAnswer // by number
	broken   error
	dropped  error
	grown    Size // loaded, or appended since the last cleaning began
}

type inFlight struct {
	then      func(error)
	completed bool
}

type heldAnswer struct {
	number int64
	answer func(error)
}

// NewJournal returns a journal that splits appends into batches of maxBatchBytes. A larger record gets a batch of its own.
func NewJournal(sink Sink, maxBatchBytes int, now time.Time) *Journal {
	return &Journal{sink: sink, maxBatchBytes: maxBatchBytes, Now: now}
}

// NowMs returns the time to store with the current input, in Unix milliseconds (F13).
func (j *Journal) NowMs() int64 { return j.clock.StampMs(j.Now) }

// ExpiryMs returns the time by which state expires, or 0 while expiry waits (F13, F14).
func (j *Journal) ExpiryMs() int64 { return j.clock.ExpiryMs(j.Now) }

// Yield lets waiting requests use the machine, in the middle of long work. Anything may have changed
// afterwards. If it returns false the term is over, and the caller must leave the machine alone.
// Only a function that was passed to Term.With may call it.
func (j *Journal) Yield() bool { return j.yield == nil || j.yield() }

// minDelay prevents a timer from firing in the tick that sets it.
const minDelay = time.Millisecond

// Arm makes t fire after a delay of at least a millisecond, and moves it if it is armed.
func (j *Journal) Arm(t *Timer, delay time.Duration) {
	j.Timers.Set(t, j.Now.Add(max(delay, minDelay)))
}

// Tick fires the timers that are due.
func (j *Journal) Tick() {
	for t := j.Timers.Pop(j.Now); t != nil; t = j.Timers.Pop(j.Now) {
		t.Fire()
	}
}

// Append appends records. If it returns nil, the caller must apply them to its state at once (L4). then may be nil. It is called later: with nil
// when the last record is durable, or with an error. Without records Append does nothing, and never calls then.
func (j *Journal) Append(records []Record, then func(error)) error {
	return j.AppendIn(nil, records, then)
}

// AppendIn is Append for records that belong to a transaction, unless t is nil.
func (j *Journal) AppendIn(t *Transaction, records []Record, then func(error)) error {
	if j.dropped != nil {
		return j.dropped
	}
	for first := true; len(records) > 0; first = false {
		n, bytes := 0, 0
		for n < len(records) && (n == 0 || bytes+records[n].Size() <= j.maxBatchBytes) {
			bytes += records[n].Size()
			n++
		}
		if err := j.sink.Append(t, records[:n], j.nextCompletion()); err != nil {
			if !first { // L6
				j.broken = err
			}
			return err
		}
		j.grown.Add(int64(n), int64(bytes))
		var last inFlight
		if records = records[n:]; len(records) == 0 {
			last.then = then
		}
		j.inFlight = append(j.inFlight, last)
	}
	return nil
}

// AppendMarker is Append for the control batch that ends a transaction. If repeated is set, the log has the marker already and the caller must
// not apply it; then is called all the same.
func (j *Journal) AppendMarker(started int64, batch []byte, then func(error)) (repeated bool, err error) {
	if j.dropped != nil {
		return false, j.dropped
	}
	if repeated, err = j.sink.AppendMarker(started, batch, j.nextCompletion()); err == nil {
		j.inFlight = append(j.inFlight, inFlight{then: then})
	}
	return repeated, err
}

// Appended returns the number of the last append, or 0.
func (j *Journal) Appended() int64 { return j.durable + int64(len(j.inFlight)) }

// Durable returns the number of the last durable append, or 0.
func (j *Journal) Durable() int64 { return j.durable }

// After calls answer with nil when the append with that number is durable, which may be at once, or with an error when the term ends (L5).
func (j *Journal) After(number int64, answer func(error)) {
	switch {
	case number <= j.durable:
		answer(nil)
	case j.dropped != nil:
		answer(j.dropped)
	default:
		at := len(j.held) // numbers are nearly always ascending
		for at > 0 && j.held[at-1].number > number {
			at--
		}
		j.held = slices.Insert(j.held, at, heldAnswer{number, answer})
	}
}

func (j *Journal) nextCompletion() func(error) {
	number := j.Appended() + 1
	return func(err error) { j.completed(number, err) }
}

// completed records the outcome of an append. A repeated marker may complete before earlier appends.
func (j *Journal) completed(number int64, err error) {
	if j.dropped != nil {
		return
	}
	f := &j.inFlight[number-j.durable-1]
	if err != nil {
		j.broken = cmp.Or(j.broken, err)
		if then := f.then; then != nil {
			f.then = nil
			then(err)
		}
		return
	}
	f.completed = true
	for len(j.inFlight) > 0 && j.inFlight[0].completed {
		then := shift(&j.inFlight).then
		j.durable++
		for len(j.held) > 0 && j.held[0].number <= j.durable {
			shift(&j.held).answer(nil)
		}
		if then != nil {
			then(nil)
		}
	}
}

// shift removes the first element of a queue.
func shift[T any](queue *[]T) (first T) {
	first, (*queue)[0] = (*queue)[0], first
	*queue = (*queue)[1:]
	return first
}

// Broken returns the error after which the machine may differ from its log, or nil. The owner must then drop it (L6).
func (j *Journal) Broken() error { return j.broken }

// Dropped returns the error with which the term has ended, or nil.
func (j *Journal) Dropped() error { return j.dropped }

// Drop ends the term: it drops the machine, and calls all that wait for an append with err (L7). Only the first call counts.
func (j *Journal) Drop(m interface{ Drop(error) }, err error) {
	if j.dropped != nil {
		return
	}
	j.dropped = err
	m.Drop(err)
	for len(j.held) > 0 {
		shift(&j.held).answer(err)
	}
	for i := range j.inFlight {
		if then := j.inFlight[i].then; then != nil {
			j.inFlight[i].then = nil
			then(err)
		}
	}
}
