package statelogtest

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/chronik-io/chronik/internal/coordinator/statelog"
)

// Sink is a statelog.Sink without transactions, whose owner decides when an append is durable.
type Sink struct {
	Records []statelog.Record // all that were appended, durable or not
	Refuse  error             // returned by Append

	inFlight []appended
}

type appended struct {
	first int // index in Records
	done  func(error)
}

var errTransaction = errors.New("this sink has no transactions")

// Append implements statelog.Sink.
func (s *Sink) Append(t *statelog.Transaction, records []statelog.Record, done func(error)) error {
	if t != nil {
		return errTransaction
	}
	if s.Refuse != nil {
		return s.Refuse
	}
	s.inFlight = append(s.inFlight, appended{len(s.Records), done})
	for _, r := range records {
		s.Records = append(s.Records, statelog.Record{Key: bytes.Clone(r.Key), Value: bytes.Clone(r.Value)})
	}
	return nil
}

// AppendMarker implements statelog.Sink.
func (s *Sink) AppendMarker(int64, []byte, func(error)) (bool, error) { return false, errTransaction }

// InFlight returns the number of appends without an outcome.
func (s *Sink) InFlight() int { return len(s.inFlight) }

// Complete gives the oldest of them an outcome.
func (s *Sink) Complete(err error) {
	done := s.inFlight[0].done
	s.inFlight = s.inFlight[1:]
	done(err)
}

// Settle makes all appends durable, also those that follow from it.
func (s *Sink) Settle() {
	for len(s.inFlight) > 0 {
		s.Complete(nil)
	}
}

// Crash keeps the oldest appends in flight and loses the others. None of them gets an outcome.
func (s *Sink) Crash(keep int) {
	if keep < len(s.inFlight) {
		s.Records = s.Records[:s.inFlight[keep].first]
	}
	s.inFlight = nil
}

// Load loads a new machine from Records.
func (s *Sink) Load(m statelog.Machine) error {
	for i, r := range s.Records {
		if err := m.Load(r.Key, r.Value); err != nil {
			return fmt.Errorf("record %d: %w", i, err)
		}
	}
	m.Loaded()
	return nil
}
