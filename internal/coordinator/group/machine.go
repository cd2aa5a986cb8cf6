package group

import (
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/storage/partition"
)

// machine is the state of one partition of __consumer_offsets: its groups, their members and offsets. It does no I/O, reads no clock and
// starts no goroutine: its owner sets now before every input and provides append. State changes when a record is appended, so it always
// equals the state that replaying the log gives. Answers that depend on a record are held until it is durable.
type machine struct {
	cfg    *Config
	log    *slog.Logger
	usage  *usage
	now    time.Time
	newID  func() string // the random part of a member id
	append func(records []record, done func(error)) error
	// appendTransactional appends a batch of a transaction, or its marker; see statelog.Log.AppendTransactional.
	appendTransactional func(t *Transaction, batch []byte, done func(error)) (repeated bool, err error)
	// build returns a batch of a transaction. It is valid until the next call.
	build func(t *Transaction, records []record) ([]byte, error)

	groups map[string]*group
	timers timers
	open   *transactions // nil: there was none yet

	appended, durable int64 // numbers of the last append and of the last durable one
	held              []heldAnswer
	lastDelete        int64 // number of the last append that deleted a group
	broken            error // set when an accepted append has failed: the state is ahead of the log
	dropped           error // set when the partition is no longer served from this state

	rewriting    bool      // the cleaner is rewriting this partition
	rewriteAfter time.Time // earliest time of the next attempt after a failure

	live  size // what a rewrite of the state would append
	grown size // what was appended since the last rewrite began
}

// heldAnswer is an answer that waits for an append.
type heldAnswer struct {
	number int64
	answer func(error)
}

// size is a number of records and their total size.
type size struct{ records, bytes int64 }

// usage counts the groups and bytes of all machines of a node. Config limits them.
type usage struct {
	groups, bytes atomic.Int64
}

const (
	// minDelay prevents a timer from firing in the tick that sets it.
	minDelay = time.Millisecond
	// pauseGrace is how late an expired session may be detected. A longer delay means that this process was paused, not that the member
	// was silent; the session is then extended by the lost time.
	pauseGrace = time.Second
	// groupOverhead and offsetOverhead estimate the memory that a group and an offset use in addition to their bytes.
	offsetOverhead = 100
	groupOverhead  = 1000
)

func newMachine(cfg *Config, log *slog.Logger, u *usage, newID func() string) *machine {
	return &machine{cfg: cfg, log: log, usage: u, newID: newID, groups: map[string]*group{}}
}

func (m *machine) nowMs() int64 { return m.now.UnixMilli() }

// tick fires the timers that are due.
func (m *machine) tick() {
	for t := m.timers.pop(m.now); t != nil; t = m.timers.pop(m.now) {
		t.fire()
	}
}

func (m *machine) arm(t *timer, delay time.Duration) {
	m.timers.set(t, m.now.Add(max(delay, minDelay)))
}

// full reports whether the node has reached its limit on groups or bytes.
func (m *machine) full() bool {
	return m.usage.groups.Load() >= int64(m.cfg.MaxGroups) || m.usage.bytes.Load() >= m.cfg.MaxStateBytes
}

// create creates a group that does not exist yet.
func (m *machine) create(id string) *group {
	g := newGroup(id, m.nowMs())
	m.groups[id] = g
	m.usage.groups.Add(1)
	m.usage.bytes.Add(groupOverhead + int64(len(id)))
	return g
}

// forget removes a group and everything in it from memory. Its members must have been answered.
func (m *machine) forget(g *group) {
	m.timers.cancel(&g.joinTimer)
	m.timers.cancel(&g.syncTimer)
	for _, t := range g.pending {
		m.timers.cancel(t)
	}
	for _, mem := range g.members {
		m.timers.cancel(&mem.session)
		m.usage.bytes.Add(-mem.cost)
	}
	for topic, partitions := range g.offsets {
		for partition := range partitions {
			m.dropOffset(g, topic, partition)
		}
	}
	m.setStored(g, nil)
	delete(m.groups, g.id)
	m.usage.groups.Add(-1)
	m.usage.bytes.Add(-groupOverhead - int64(len(g.id)))
}

// forgetUnused drops a group that holds nothing worth keeping, such as one that only issued member ids.
func (m *machine) forgetUnused(g *group) {
	if g.unused() && m.groups[g.id] == g {
		m.forget(g)
	}
}

// drop answers all waiting requests with err and clears the state: the partition was lost, or its log does not match this state.
func (m *machine) drop(err error) {
	m.dropped = err
	m.dropTransactions()
	for _, g := range m.groups {
		for _, mem := range g.members {
			g.answerJoin(mem, JoinResult{MemberID: mem.id}, err)
			g.answerSync(mem, SyncResult{}, err)
		}
		m.forget(g)
	}
	m.release(0, err)
}

// write appends records that belong to g. If it returns nil, the caller must apply them to the state immediately. then may be nil. It is
// called when the last record is durable, or with an error when the machine is broken or dropped.
func (m *machine) write(g *group, records []record, then func(error)) error {
	if err := m.writeAll(nil, records, then); err != nil {
		return fmt.Errorf("append records of group %q: %w", g.id, err)
	}
	g.lastWrite = m.appended
	return nil
}

// writeAll is like write, for records of any groups. It appends as many batches as needed, as part of a transaction unless t is nil.
func (m *machine) writeAll(t *Transaction, records []record, then func(error)) error {
	for i := range records {
		if m.cfg.tooLarge(records[i].size()) {
			return fmt.Errorf("%d bytes: %w", records[i].size(), ErrRecordTooLarge)
		}
	}
	return m.appendAll(t, records, then)
}

// appendAll is writeAll for records of any size.
func (m *machine) appendAll(t *Transaction, records []record, then func(error)) error {
	for first := true; len(records) > 0; first = false {
		n, bytes := 0, 0
		for n < len(records) && (n == 0 || bytes+records[n].size() <= m.cfg.MaxBatchBytes) {
			bytes += records[n].size()
			n++
		}
		number, last := m.appended+1, n == len(records)
		err := m.appendIn(t, records[:n], func(err error) {
			if m.dropped != nil {
				err = m.dropped
			}
			m.completed(number, err)
			if last && then != nil {
				then(err)
			}
		})
		if err != nil {
			if !first {
				m.broken = err
			}
			return err
		}
		m.appended = number
		m.grown.records += int64(n)
		m.grown.bytes += int64(bytes)
		records = records[n:]
	}
	return nil
}

// appendIn appends one batch, as part of a transaction unless t is nil.
func (m *machine) appendIn(t *Transaction, records []record, done func(error)) error {
	if t == nil {
		return m.append(records, done)
	}
	batch, err := m.build(t, records)
	if err == nil {
		_, err = m.appendTransactional(t, batch, done)
	}
	return err
}

// completed records that an append is durable or, if err is set, that its outcome is unknown.
func (m *machine) completed(number int64, err error) {
	if err != nil {
		m.broken = err
		return
	}
	m.durable = max(m.durable, number)
	m.release(number, nil)
}

// release sends the answers held for appends up to number, or all of them if err is set.
func (m *machine) release(number int64, err error) {
	n := 0
	for n < len(m.held) && (err != nil || m.held[n].number <= number) {
		m.held[n].answer(err)
		n++
	}
	m.held = append(m.held[:0], m.held[n:]...)
}

// afterWrite calls answer when the append with that number is durable, which may be immediately.
func (m *machine) afterWrite(number int64, answer func(error)) {
	if number <= m.durable {
		answer(nil)
		return
	}
	at := len(m.held) // numbers are nearly always ascending
	for at > 0 && m.held[at-1].number > number {
		at--
	}
	m.held = append(m.held, heldAnswer{})
	copy(m.held[at+1:], m.held[at:])
	m.held[at] = heldAnswer{number, answer}
}

// setOffset and dropOffset change a committed offset in memory only.
func (m *machine) setOffset(g *group, topic string, partition int32, o offset) {
	partitions := g.offsets[topic]
	if partitions == nil {
		partitions = map[int32]offset{}
		g.offsets[topic] = partitions
	}
	if old, ok := partitions[partition]; ok {
		m.account(-1, -offsetBytes(g.id, topic, &old), offsetOverhead)
	}
	partitions[partition] = o
	m.account(1, offsetBytes(g.id, topic, &o), offsetOverhead)
}

func (m *machine) dropOffset(g *group, topic string, partition int32) {
	partitions := g.offsets[topic]
	old, ok := partitions[partition]
	if !ok {
		return
	}
	m.account(-1, -offsetBytes(g.id, topic, &old), offsetOverhead)
	if delete(partitions, partition); len(partitions) == 0 {
		delete(g.offsets, topic)
	}
}

func offsetBytes(group, topic string, o *offset) int64 {
	const fixed = 2 + 2 + 2 + 4 + 2 + 8 + 4 + 2 + 8 + recordOverheadEstimate
	return int64(fixed + len(group) + len(topic) + len(o.metadata))
}

// setStored records the group's metadata record as it is now in the log.
func (m *machine) setStored(g *group, value []byte) {
	if g.stored != nil {
		m.account(-1, -int64(len(g.stored)+len(g.id)+4+recordOverheadEstimate), 0)
	}
	if g.stored = value; value != nil {
		m.account(1, int64(len(value)+len(g.id)+4+recordOverheadEstimate), 0)
	}
}

func (m *machine) account(records, bytes, overhead int64) {
	m.live.records += records
	m.live.bytes += bytes
	m.usage.bytes.Add(bytes + records*overhead)
}

// store appends the group's metadata record.
func (m *machine) store(g *group, value []byte, then func(error)) error {
	if err := m.write(g, []record{{groupKey(g.id), value}}, then); err != nil {
		return err
	}
	m.setStored(g, value)
	return nil
}

// recost updates the memory accounting of a member after a change.
func (m *machine) recost(mem *member) {
	cost := mem.bytes()
	m.usage.bytes.Add(cost - mem.cost)
	mem.cost = cost
}

// unavailable converts the error of a failed append into one that clients retry.
func unavailable(err error) error {
	if errors.Is(err, partition.ErrTooLarge) { // for a segment or the WAL; a retry would not help
		return fmt.Errorf("%w: %w", ErrRecordTooLarge, err)
	}
	for _, own := range []error{ErrRecordTooLarge, statelog.ErrNotCoordinator, ErrStopped, statelog.ErrNotAvailable} {
		if errors.Is(err, own) {
			return err
		}
	}
	return fmt.Errorf("%w: %w", statelog.ErrNotAvailable, err)
}
