package txn

import (
	"cmp"
	"math"
	"slices"
)

// State is the state of a transactional id. The values are Kafka's.
type State int8

// The states of a transactional id. In the Prepare states the outcome is decided, and markers are in flight.
const (
	Empty State = iota
	Ongoing
	PrepareCommit
	PrepareAbort
	CompleteCommit
	CompleteAbort
)

var stateNames = [...]string{"Empty", "Ongoing", "PrepareCommit", "PrepareAbort", "CompleteCommit", "CompleteAbort"}

// String returns Kafka's name of the state.
func (s State) String() string {
	if s < 0 || int(s) >= len(stateNames) {
		return "Unknown"
	}
	return stateNames[s]
}

// ParseState returns the state with a name.
func ParseState(name string) (s State, ok bool) {
	i := slices.Index(stateNames[:], name)
	return State(i), i >= 0
}

// Open reports whether a transaction has begun and is not complete.
func (s State) Open() bool { return s == Ongoing || s == PrepareCommit || s == PrepareAbort }

// Partition is a partition that takes part in a transaction.
type Partition struct {
	Topic     string
	Partition int32
}

func comparePartitions(a, b Partition) int {
	return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
}

const (
	noProducer int64 = -1
	noEpoch    int16 = -1
	// lastEpoch is the highest epoch that a client gets. The next higher one is reserved for fencing.
	lastEpoch = math.MaxInt16 - 1
)

// status is the stored state of a transactional id. It is immutable: the functions below return the next status, or the same one if nothing
// changes. They read no clock and do no I/O.
type status struct {
	producer      int64
	epoch         int16
	previousEpoch int16 // the epoch before the last one that the same producer asked for: its request may be repeated; noEpoch for none
	previous      int64 // the producer id that this one replaced because its epochs were used up; noProducer for none
	next          int64 // the producer id after the present transaction, for the same reason
	timeoutMs     int32
	state         State
	partitions    []Partition  // sorted
	startedMs     int64        // of the last transaction; -1 for none. It increases with each transaction of a producer id (T2).
	updatedMs     int64        // increases too
	v2            bool         // the client gives each transaction an epoch of its own (KIP-890)
	owed          []owedMarker // of earlier transactions (T21)
}

// producerRef is the producer that a request names.
type producerRef struct {
	id    int64
	epoch int16
}

// errNeedsProducer is returned by functions that need a new producer id and did not get one.
var errNeedsProducer = errSpare{}

type errSpare struct{}

func (errSpare) Error() string { return "a new producer id is needed" }

// touch returns a copy for the caller to modify.
func (s *status) touch(nowMs int64) *status {
	next := *s
	next.updatedMs = max(nowMs, s.updatedMs)
	return &next
}

// initialize gives the transactional id to a producer: a new one if known.id is noProducer, else the one that has it and needs a new epoch. s is
// nil for a new transactional id. If a transaction is open, it returns the status that aborts it, and ErrConcurrent: the producer tries again.
func (s *status) initialize(known producerRef, timeoutMs int32, spare, nowMs int64) (*status, error) {
	if s == nil {
		if spare < 0 {
			return nil, errNeedsProducer
		}
		return &status{producer: spare, previousEpoch: noEpoch, previous: noProducer, next: noProducer, timeoutMs: timeoutMs, startedMs: -1, updatedMs: nowMs}, nil
	}
	isNew := known.id < 0
	if s.succeededBy(known) {
		return s, ErrConcurrent
	}
	if !isNew && known.id != s.producer && !(known.id == s.previous && known.epoch >= lastEpoch) {
		return s, ErrFenced
	}
	switch {
	case s.decided():
		return s, ErrConcurrent
	case s.state == Ongoing:
		return s.fence(nowMs), ErrConcurrent
	}
	next := s.touch(nowMs)
	next.state, next.partitions, next.timeoutMs, next.previousEpoch = Empty, nil, timeoutMs, noEpoch
	if !isNew {
		next.previousEpoch = s.epoch
	}
	switch {
	case s.epoch >= lastEpoch && (isNew || known.epoch == s.epoch): // T5
		if spare < 0 {
			return s, errNeedsProducer
		}
		next.producer, next.epoch, next.previous = spare, 0, s.producer
	case isNew || known.epoch == s.epoch:
		next.epoch++
	case known.epoch == s.previousEpoch: // repeated
		next.previousEpoch = s.previousEpoch
	default:
		return s, ErrFenced
	}
	return next, nil
}

// check returns an error unless the producer owns the transactional id.
func (s *status) check(p producerRef) error {
	switch {
	case s.succeededBy(p):
		return ErrConcurrent
	case s == nil || s.producer != p.id:
		return ErrUnknownProducer
	case s.epoch != p.epoch || p.epoch > lastEpoch:
		return ErrFenced
	}
	return nil
}

// succeededBy reports whether p is the successor with a new producer id, which the client may use before the current
// transaction is complete.
func (s *status) succeededBy(p producerRef) bool {
	return s != nil && s.next >= 0 && p == s.successor()
}

// add adds partitions to the transaction, and begins it if none is open.
func (s *status) add(p producerRef, partitions []Partition, v2 bool, nowMs int64) (*status, error) {
	if err := s.check(p); err != nil {
		return s, err
	}
	if s.decided() {
		return s, ErrConcurrent
	}
	open := s.state == Ongoing
	all := slices.Concat(s.partitions, partitions)
	slices.SortFunc(all, comparePartitions)
	all = slices.Compact(all)
	if open && len(all) == len(s.partitions) {
		return s, nil
	}
	next := s.touch(nowMs)
	next.partitions, next.state, next.v2 = all, Ongoing, v2
	if !open {
		next.startedMs = max(nowMs, s.updatedMs+1)
		next.updatedMs = next.startedMs
	}
	return next, nil
}

// verify returns an error unless the partition is part of the producer's open transaction (T14).
func (s *status) verify(p producerRef, partition Partition) error {
	if err := s.check(p); err != nil {
		return err
	}
	if s.decided() {
		return ErrConcurrent
	}
	if _, found := slices.BinarySearchFunc(s.partitions, partition, comparePartitions); s.state != Ongoing || !found {
		return ErrNotAdded
	}
	return nil
}

// end decides the outcome of the transaction for a client of protocol version 1, in which the epoch does not change (T4).
func (s *status) end(p producerRef, commit bool, nowMs int64) (*status, error) {
	if err := s.check(p); err != nil {
		return s, err
	}
	switch s.state {
	case Ongoing:
		next := s.decide(commit, s.epoch, nowMs)
		next.v2 = false // even if it has added partitions as in version 2
		return next, nil
	case PrepareCommit, PrepareAbort:
		if commit == (s.state == PrepareCommit) {
			return s, ErrConcurrent
		}
	case CompleteCommit, CompleteAbort:
		if commit == (s.state == CompleteCommit) {
			return s, nil // repeated
		}
	}
	return s, ErrState
}

// endV2 decides the outcome of the transaction for a client of protocol version 2, in which ending a transaction bumps the epoch (T4). A
// repeated request therefore has the previous epoch.
func (s *status) endV2(p producerRef, commit bool, spare, nowMs int64) (*status, error) {
	if s.succeededBy(p) {
		return s, ErrConcurrent
	}
	repeated := s != nil && s.v2 && (s.producer == p.id && s.epoch == p.epoch+1 || s.previous == p.id && p.epoch >= lastEpoch && s.epoch == 0)
	if s == nil || s.producer != p.id && !repeated {
		return s, ErrUnknownProducer
	}
	finished := s.state == CompleteCommit || s.state == CompleteAbort
	preparing := s.decided()
	if repeated && !finished && !preparing || !repeated && s.epoch != p.epoch {
		return s, ErrFenced
	}
	if s.successor().epoch > lastEpoch { // T5: nothing could fence a producer that continued with this epoch
		return s, ErrFenced
	}
	committed := s.state == PrepareCommit || s.state == CompleteCommit
	switch {
	case !repeated && preparing: // the client gives up the next transaction before this one is complete
		return s, ErrConcurrent
	case repeated && commit != committed:
		return s, ErrState
	case repeated && preparing:
		return s, ErrConcurrent
	case repeated:
		return s, nil
	case s.state != Ongoing && commit:
		return s, ErrState // nothing to commit
	}
	epoch := s.epoch + 1
	next := s.decide(commit, epoch, nowMs)
	next.v2, next.previousEpoch = true, s.epoch
	if s.epoch >= lastEpoch { // T5
		if spare < 0 {
			return s, errNeedsProducer
		}
		next.next = spare
	}
	if len(next.partitions) == 0 {
		return next.complete(nowMs), nil
	}
	return next, nil
}

// decide returns the status with the outcome of the transaction. epoch is that of the markers.
func (s *status) decide(commit bool, epoch int16, nowMs int64) *status {
	next := s.touch(nowMs)
	next.epoch, next.state = epoch, PrepareAbort
	if commit {
		next.state = PrepareCommit
	}
	return next
}

// fence aborts the open transaction and raises the epoch, once, so that its producer cannot continue (T7).
func (s *status) fence(nowMs int64) *status {
	next := s.decide(false, min(s.epoch, lastEpoch)+1, nowMs)
	next.previousEpoch = noEpoch
	return next
}

// decided reports whether the outcome of the transaction is decided, and markers have to be sent.
func (s *status) decided() bool {
	return s != nil && (s.state == PrepareCommit || s.state == PrepareAbort)
}

// complete returns the status after all markers are committed.
func (s *status) complete(nowMs int64) *status {
	next := s.touch(nowMs)
	next.partitions, next.state = nil, CompleteAbort
	if s.state == PrepareCommit {
		next.state = CompleteCommit
	}
	if s.next >= 0 {
		next.producer, next.epoch, next.previous, next.next = s.next, 0, s.producer, noProducer
	}
	return next
}

// successor returns the producer id and epoch that the client continues with after it has ended a transaction.
func (s *status) successor() producerRef {
	if s.next >= 0 {
		return producerRef{id: s.next}
	}
	return producerRef{id: s.producer, epoch: s.epoch}
}
