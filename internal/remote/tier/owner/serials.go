package owner

import "sync"

// Serials notices that the object is older than one that this node has seen, so that the store has gone back in time (S18). A nil *Serials
// notices nothing.
type Serials struct {
	// WentBack is called before the read that has noticed it returns. It must not block or use the Prefix.
	WentBack func()

	mu   sync.Mutex // guards last
	last uint64
}

// floor returns the least serial number that a read which begins now may find.
func (s *Serials) floor() uint64 {
	if s == nil {
		return 0
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.last
}

// saw takes the serial number that was read or written, and the floor from before the request.
func (s *Serials) saw(serial, floor uint64) {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if serial < floor {
		s.WentBack()
		s.last = serial
	}
	s.last = max(s.last, serial)
}
