package txn

import (
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
)

// shard is the term of one partition, with the coordinator whose I/O carries out what its machine has decided.
type shard struct {
	c *Coordinator
	*statelog.Term[*machine]
}

// with runs fn on the machine. It returns statelog.ErrNotCoordinator if the term is over.
func (s *shard) with(fn func(*machine)) error {
	if !s.With(fn) {
		return statelog.ErrNotCoordinator
	}
	return nil
}

// change is machine.change. It waits until the status is committed or the term ends.
func (s *shard) change(id string, create bool, decide decision) (st *status, err error) {
	answered := make(chan struct{})
	reply := statelog.NewReply(func(next *status, answer error) {
		st, err = next, answer
		close(answered)
	})
	if err := s.with(func(m *machine) { m.change(id, create, decide, reply) }); err != nil {
		return nil, err
	}
	<-answered
	return st, err
}

// look is machine.look.
func (s *shard) look(id string) (st *status, err error) {
	err = s.with(func(m *machine) { st = m.look(id) })
	return st, err
}
