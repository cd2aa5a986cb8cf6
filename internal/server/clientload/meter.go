package clientload

import (
	"cmp"
	"sync"
	"time"
)

// Meter counts the load of one connection until Flush moves it to the table. Before Open it counts, but Flush does nothing.
type Meter struct {
	mu                sync.Mutex // guards the rest
	table             *Table
	user, id, address string
	load              load
	throttledUntil    time.Time // load.throttled includes the time until then
	waitingSince      time.Time // load.waited includes the current wait until then; zero if there is none
}

// Open counts a new connection.
func (m *Meter) Open(t *Table, address string) {
	m.table, m.address, m.load.connections = t, address, 1
}

// Request counts a request. user is empty before a login; what is counted meanwhile belongs to the user who then logs in.
func (m *Meter) Request(user, id string) {
	m.mu.Lock()
	if m.id != id || m.user != user {
		if m.user != "" {
			m.flush(0)
		}
		m.user, m.id = user, id
	}
	m.load.requests++
	m.mu.Unlock()
}

// Software sets the name of the client's software.
func (m *Meter) Software(name string) {
	m.mu.Lock()
	m.load.software = short(name)
	m.mu.Unlock()
}

// Records counts produced and fetched bytes. topic is empty if it does not exist.
func (m *Meter) Records(topic string, in, out int) {
	m.mu.Lock()
	m.load.in, m.load.out = m.load.in+int64(in), m.load.out+int64(out)
	if topic != "" {
		m.load.addTopic(topic, int64(in), int64(out))
	}
	m.mu.Unlock()
}

// Failed counts an error in a response.
func (m *Meter) Failed(code int16) {
	m.mu.Lock()
	m.load.errors, m.load.lastError = m.load.errors+1, code
	m.mu.Unlock()
}

// Throttle counts that the connection has to wait for d from now. Waits that overlap count once.
func (m *Meter) Throttle(now time.Time, d time.Duration) {
	m.mu.Lock()
	if more := d - max(m.throttledUntil.Sub(now), 0); more > 0 {
		m.load.throttled, m.throttledUntil = m.load.throttled+more, now.Add(d)
	}
	m.mu.Unlock()
}

// BeginWait counts the time from now until EndWait as spent waiting to append.
func (m *Meter) BeginWait(now time.Time) {
	m.mu.Lock()
	m.waitingSince = now
	m.mu.Unlock()
}

// EndWait ends that wait.
func (m *Meter) EndWait(now time.Time) {
	m.mu.Lock()
	m.countWait(now)
	m.waitingSince = time.Time{}
	m.mu.Unlock()
}

// countWait counts the current wait up to now. mu is held.
func (m *Meter) countWait(now time.Time) {
	if !m.waitingSince.IsZero() && now.After(m.waitingSince) {
		m.load.waited += now.Sub(m.waitingSince)
		m.waitingSince = now
	}
}

// Rethrottle replaces the part of a wait that is still ahead by d.
func (m *Meter) Rethrottle(now time.Time, d time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	ahead := min(max(m.throttledUntil.Sub(now), 0), m.load.throttled)
	m.load.throttled += d - ahead
	m.throttledUntil = now.Add(d)
}

// Flush moves the counts to the table. Of a wait it moves the part that has passed, so that a client stays listed while it waits.
func (m *Meter) Flush(now time.Time) {
	m.mu.Lock()
	m.countWait(now)
	if m.user != "" {
		m.flush(min(max(m.throttledUntil.Sub(now), 0), m.load.throttled))
	}
	m.mu.Unlock()
}

// Close moves all counts to the table.
func (m *Meter) Close() {
	m.mu.Lock()
	m.flush(0)
	m.mu.Unlock()
}

// flush moves all counts, except for the part of a wait that is still ahead.
func (m *Meter) flush(ahead time.Duration) {
	l := &m.load
	if l.throttled -= ahead; m.table != nil && l.weight(false)+l.errors+int64(l.throttled+l.waited) > 0 {
		m.table.add(key{user: short(cmp.Or(m.user, Unknown)), id: short(m.id), address: m.address, cut: max(len(m.user), len(m.id)) > MaxName}, l)
	}
	*l = load{software: l.software, throttled: ahead, topics: l.topics[:0]}
}
