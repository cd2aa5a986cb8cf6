package share

import (
	"sync"
	"sync/atomic"
)

// line orders the fetches of a share partition. Only the first one is woken, and only it reads and acquires records.
type line struct {
	mu         sync.Mutex // guards the links; no other lock is taken while it is held
	head, tail *place
}

// place is the position of one fetch in one line.
type place struct {
	wake       chan struct{} // of the fetch; capacity 1
	first      atomic.Bool
	prev, next *place
}

// join adds a place at the end.
func (l *line) join(p *place) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.link(p)
}

// joinIfEmpty makes a place the first one, unless another fetch is in the line.
func (l *line) joinIfEmpty(p *place) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.head != nil {
		return false
	}
	l.link(p)
	return true
}

func (l *line) link(p *place) {
	if p.prev = l.tail; p.prev == nil {
		l.head = p
		p.first.Store(true)
	} else {
		p.prev.next = p
	}
	l.tail = p
}

// leave removes a place. It reports whether another one has become the first.
func (l *line) leave(p *place) (passed bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if p.next == nil {
		l.tail = p.prev
	} else {
		p.next.prev = p.prev
	}
	if p.prev != nil {
		p.prev.next = p.next
	} else if l.head = p.next; l.head != nil {
		l.head.first.Store(true)
		passed = true
	}
	p.prev, p.next = nil, nil
	p.first.Store(false)
	return passed
}

// wakeFirst wakes the first fetch, if there is one. It does not block.
func (l *line) wakeFirst() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.head == nil {
		return
	}
	select {
	case l.head.wake <- struct{}{}:
	default:
	}
}

func (l *line) empty() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.head == nil
}
