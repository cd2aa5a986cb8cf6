package group

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

// shard owns the machine of one partition. It holds the lock, sets the machine's time, and passes records to the log and completions back.
type shard struct {
	c         *Coordinator
	partition int32
	term      atomic.Pointer[term] // nil if this node does not lead the partition

	mu       sync.Mutex // protects the machine of the current term, and builder
	builder  *recordbatch.Builder
	deadline atomic.Int64 // when the machine's next timer is due, since c.start, or noDeadline

	doneMu sync.Mutex // protects done; innermost lock
	done   []completion
}

// term is a period in which this node leads the partition at one leader epoch with one loaded state.
type term struct {
	epoch  int32
	ctx    context.Context // canceled when the term ends
	cancel context.CancelFunc
	ready  chan struct{} // closed when m is set
	m      *machine
}

// completion is the result of an append.
type completion struct {
	finish func(error)
	err    error
}

const noDeadline = int64(1<<63 - 1)

// enter runs fn on the loaded machine and returns its term. It waits up to Config.LoadWait while the partition is loading.
func (s *shard) enter(ctx context.Context, fn func(*machine)) (*term, error) {
	for range maxTerms {
		t, err := s.await(ctx)
		if err != nil {
			return nil, err
		}
		if s.with(t, fn) {
			return t, nil
		}
	}
	return nil, statelog.ErrLoading
}

// maxTerms is how many terms may end during a request before it fails.
const maxTerms = 3

// with runs fn on the machine of the term. It returns false if the term is over.
func (s *shard) with(t *term, fn func(*machine)) bool {
	s.mu.Lock()
	defer s.unlock()
	if s.term.Load() != t {
		return false
	}
	t.m.now = time.Now()
	fn(t.m)
	return true
}

// await returns the current term once its machine is loaded.
func (s *shard) await(ctx context.Context) (*term, error) {
	t := s.term.Load()
	if t != nil && t.loaded() {
		return t, nil
	}
	timeout := time.NewTimer(s.c.cfg.LoadWait)
	defer timeout.Stop()
	for {
		t := s.term.Load()
		if t == nil {
			return nil, statelog.ErrNotCoordinator
		}
		select {
		case <-t.ready:
			return t, nil
		case <-t.ctx.Done(): // another term may follow
			if s.term.Load() == t {
				return nil, ErrStopped
			}
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-timeout.C:
			return nil, statelog.ErrLoading
		}
	}
}

func (t *term) loaded() bool {
	select {
	case <-t.ready:
		return true
	default:
		return false
	}
}

// loading reports whether this node leads the partition but has not loaded it yet.
func (s *shard) loading() bool {
	t := s.term.Load()
	return t != nil && !t.loaded()
}

// withMachine runs fn on the machine if it is loaded.
func (s *shard) withMachine(fn func(*machine)) {
	s.mu.Lock()
	defer s.unlock()
	if t := s.term.Load(); t != nil && t.m != nil {
		t.m.now = time.Now()
		fn(t.m)
	}
}

// tick fires the machine's timers.
func (s *shard) tick() { s.withMachine(func(m *machine) { m.tick() }) }

// end ends the current term without a successor and answers all waiting requests with err.
func (s *shard) end(err error) {
	if old := s.term.Swap(nil); old != nil {
		old.cancel()
		s.dropTerm(old, err)
	}
}

// dropTerm answers all requests that wait on an ended term.
func (s *shard) dropTerm(old *term, err error) {
	s.mu.Lock()
	defer s.unlock()
	if old.m != nil {
		old.m.drop(err)
	}
}

// unlock processes pending completions and releases the lock. The log's completions never wait for the lock: they either acquire it or
// leave their result to its holder, which processes it here.
func (s *shard) unlock() {
	for {
		s.takeDone()
		s.mu.Unlock()
		if !s.hasDone() || !s.mu.TryLock() {
			return
		}
	}
}

func (s *shard) hasDone() bool {
	s.doneMu.Lock()
	defer s.doneMu.Unlock()
	return len(s.done) > 0
}

// takeDone runs completions, reloads a machine that is ahead of its log, and publishes when the next timer is due.
func (s *shard) takeDone() {
	s.doneMu.Lock()
	done := s.done
	s.done = nil
	s.doneMu.Unlock()
	t := s.term.Load()
	live := t != nil && t.m != nil
	if live && len(done) > 0 {
		t.m.now = time.Now()
	}
	for _, d := range done {
		d.finish(d.err)
	}
	if live && t.m.broken != nil {
		s.c.restart(s, t)
		live = false
	}
	s.publish(t, live)
}

// publish wakes the timer goroutine and the cleaner if this machine needs them.
func (s *shard) publish(t *term, live bool) {
	next := noDeadline
	if live {
		if at, ok := t.m.timers.next(); ok {
			next = int64(at.Sub(s.c.start))
		}
		if t.m.needsRewrite() {
			s.c.wakeCleaner()
		}
	}
	if s.deadline.Swap(next) != next {
		s.c.wakeTimer(next)
	}
}

// completed queues the result of an append. The log calls it.
func (s *shard) completed(finish func(error), err error) {
	s.doneMu.Lock()
	s.done = append(s.done, completion{finish, err})
	s.doneMu.Unlock()
	if s.mu.TryLock() {
		s.unlock()
	}
}

// append writes a machine's records to the log as one batch. The caller holds the lock.
func (s *shard) append(t *term, records []record, done func(error)) error {
	if s.term.Load() != t {
		return statelog.ErrNotCoordinator
	}
	batch, err := s.build(t, nil, records)
	if err != nil {
		return err
	}
	if err := s.c.store.Append(s.partition, t.epoch, batch, func(err error) { s.completed(done, err) }); err != nil {
		return fmt.Errorf("append %d group records to partition %d: %w", len(records), s.partition, err)
	}
	return nil
}

// build returns a batch with the records, which belong to a transaction unless txn is nil. The caller holds the lock.
func (s *shard) build(t *term, txn *Transaction, records []record) ([]byte, error) {
	s.builder.Reset()
	if txn != nil {
		s.builder.SetProducer(txn.ProducerID, txn.Epoch, recordbatch.NoSequence)
		s.builder.SetTransactional()
	}
	nowMs := t.m.nowMs()
	for _, r := range records {
		s.builder.Append(nowMs, r.key, r.value)
	}
	batch, err := s.builder.Build(recordbatch.None)
	if err != nil {
		return nil, fmt.Errorf("build batch of %d group records: %w", len(records), err)
	}
	return batch, nil
}

// settle waits until the high watermark reaches the log end offset at the start of the term, and returns the range to load. Unavailable
// followers can delay this for a long time. It fails when the term ends.
func (s *shard) settle(t *term) (start, end int64, err error) {
	if _, end, err = s.c.store.Bounds(s.partition, t.epoch); err != nil {
		return 0, 0, fmt.Errorf("load group partition %d: %w", s.partition, err)
	}
	if err := s.c.store.AwaitHighWatermark(t.ctx, s.partition, t.epoch, end); err != nil {
		return 0, 0, fmt.Errorf("load group partition %d to offset %d: %w", s.partition, end, err)
	}
	if start, _, err = s.c.store.Bounds(s.partition, t.epoch); err != nil { // the log start may have moved meanwhile
		return 0, 0, fmt.Errorf("load group partition %d: %w", s.partition, err)
	}
	return start, end, nil
}

// load reads a settled partition and returns its machine.
func (s *shard) load(t *term, start, end int64, began time.Time) (*machine, error) {
	m := newMachine(&s.c.cfg, s.c.cfg.Logger.With("partition", s.partition), &s.c.usage, newMemberID)
	m.append = func(records []record, done func(error)) error { return s.append(t, records, done) }
	m.build = func(txn *Transaction, records []record) ([]byte, error) { return s.build(t, txn, records) }
	m.appendTransactional = func(txn *Transaction, batch []byte, done func(error)) (bool, error) {
		if s.term.Load() != t {
			return false, statelog.ErrNotCoordinator
		}
		return s.c.store.AppendTransactional(s.partition, t.epoch, batch, txn.Started, func(err error) { s.completed(done, err) })
	}
	m.now = time.Now()
	l := newLoader(m)
	if err := statelog.Replay(t.ctx, s.c.store, s.partition, t.epoch, start, end, l.batch); err != nil {
		m.drop(statelog.ErrNotAvailable)
		return nil, fmt.Errorf("load group partition %d: %w", s.partition, err)
	}
	m.now = time.Now()
	l.finish()
	m.shrink()
	s.c.cfg.Logger.Info("group partition loaded", "partition", s.partition, "leader_epoch", t.epoch, "offsets", end-start, "groups", len(m.groups),
		"ms", m.now.Sub(began).Milliseconds())
	return m, nil
}
