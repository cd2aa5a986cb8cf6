package metalog

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog/core"
	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// Options configure a Log. Zero values are replaced by the defaults in brackets.
type Options struct {
	FS vfs.FS // [vfs.OS]
	// Dir is the metadata directory. Its files belong to this package.
	Dir  string
	Self Member
	// Boot is the durable boot counter of Self's disk, starting at 1. It must be raised before each process calls Open.
	Boot uint64
	// Nonce identifies this process; 0 draws a random one.
	Nonce   uint64
	Genesis Genesis
	// Transport sends messages to the other members; nil for a cluster of one.
	Transport Transport
	// SlotBytes [8 MiB] is the size of a WAL file, HistoryBytes [1 GiB] the size from which old files may be recycled, and TailBytes
	// [16 MiB] the memory for recent entries.
	SlotBytes    int64
	HistoryBytes int64
	TailBytes    int64
	// ImageBytes is the size of the entries after which a new image file is written [8 MiB].
	ImageBytes int64
	// PastImageEvery is the number of entries between the older images that are kept to read the past [100,000].
	PastImageEvery int64
	// TickEvery is the unit of the core's timeouts [25 ms].
	TickEvery time.Duration
	// OnHalt is called once when the log halts, with an error that wraps ErrHalted. The process must stop.
	OnHalt func(error)
	Logger *slog.Logger
}

// Transport sends messages to other members. Send must not block and may drop messages, because the core sends again what is not
// answered. Only the owner goroutine calls it.
type Transport interface {
	Send(m *Message)
}

// History is recycled when it is larger than HistoryBytes and older than historyAge, or larger than historyFactor times HistoryBytes.
const (
	historyAge    = 7 * 24 * time.Hour
	historyFactor = 4
	// spareFiles is the number of files allowed beyond historyFactor times HistoryBytes.
	spareFiles = 16

	defaultSlotBytes    = 8 << 20
	defaultHistoryBytes = 1 << 30

	// MostFiles is the maximum number of files of a log of the default size. All of them are open.
	MostFiles = historyFactor*defaultHistoryBytes/defaultSlotBytes + spareFiles
)

// HistoryWithin returns the HistoryBytes with which a log with default slots has at most files files. The result is at most the default.
func HistoryWithin(files int) int64 {
	return int64(min(files, MostFiles)-spareFiles) * defaultSlotBytes / historyFactor
}

func (o *Options) defaults() {
	if o.FS == nil {
		o.FS = vfs.OS
	}
	if o.Nonce == 0 {
		o.Nonce = rand.Uint64() | 1
	}
	if o.Logger == nil {
		o.Logger = slog.Default()
	}
	set := func(v *int64, d int64) {
		if *v == 0 {
			*v = d
		}
	}
	set(&o.SlotBytes, defaultSlotBytes)
	set(&o.HistoryBytes, defaultHistoryBytes)
	set(&o.TailBytes, 16<<20)
	set(&o.ImageBytes, 8<<20)
	set(&o.PastImageEvery, 100_000)
	if o.TickEvery == 0 {
		o.TickEvery = 25 * time.Millisecond
	}
}

// Proposal returns the events to append, given the image after all entries appended so far. It runs on the owner goroutine, must be quick,
// and may run on a node that then fails to commit. If it returns an error, Propose returns that error and appends nothing. If it returns
// neither events nor an error, Propose returns when all earlier entries are committed and a majority has confirmed that this node still
// leads, so the image was current.
type Proposal func(working *metadata.Image) ([]metadata.Event, error)

// Log is the metadata log on this node.
type Log struct {
	o       Options
	storage *storage
	owner   *owner
	applier *applier

	proposals chan *proposal // bound 4096: Propose waits for room
	inbox     chan *Message  // bound 4096: Deliver drops messages
	control   chan func(*owner)
	durable   chan struct{} // bound 1: a signal to read durableTo
	durableTo atomic.Int64

	image   atomic.Pointer[metadata.Image]
	status  atomic.Pointer[Status]
	tail    atomic.Pointer[core.Tail] // committed entries in memory, for ReadEntries
	commit  waitable                  // the commit offset
	applied waitable                  // the offset after the last applied entry

	subscribers []changed
	roleSubs    []func(leads bool, epoch uint64)

	quit     chan struct{}
	quitOnce sync.Once
	haltOnce sync.Once
	wg       sync.WaitGroup
	started  bool
}

// Open recovers the log from its directory. It sends nothing and calls no subscriber before Start.
func Open(o Options) (*Log, error) {
	o.defaults()
	if o.Dir == "" || o.Boot == 0 || len(o.Genesis.Founders) == 0 {
		return nil, fmt.Errorf("open metadata log: directory, boot counter and founders are required")
	}
	l := &Log{
		o: o, quit: make(chan struct{}), durable: make(chan struct{}, 1), control: make(chan func(*owner), 256),
		proposals: make(chan *proposal, 4096), inbox: make(chan *Message, 4096),
	}
	s, r, im, err := recoverStorage(&o, l.onDurable, l.onFatal)
	if err != nil {
		return nil, fmt.Errorf("open metadata log in %s: %w", o.Dir, err)
	}
	if r.Fault != nil && len(o.Genesis.Founders) == 1 && len(r.Voters[len(r.Voters)-1].Members) == 1 {
		_ = s.close() // the damage is the error to report
		return nil, fmt.Errorf("open metadata log in %s: %w: %w: entries from %d on are damaged, and no other member has them",
			o.Dir, ErrHalted, ErrDamaged, r.Fault.From)
	}
	if r.Fault != nil {
		o.Logger.Warn("metadata log damaged: this node neither votes nor leads until the other voters have repaired it; keep them running",
			"from", r.Fault.From)
	}
	l.storage = s
	l.image.Store(im)
	l.commit.set(r.Commit)
	l.applied.set(im.Offset() + 1)
	l.owner = newOwner(l, core.New(core.Config{Self: o.Self, Boot: o.Boot, Nonce: o.Nonce, TailBytes: o.TailBytes}, r))
	l.applier = newApplier(l)
	l.owner.publish()
	return l, nil
}

// Subscribe registers fn to be called on the applier goroutine for each new image, in order. Call it before Start; the first image is
// Image. fn must not wait for a proposal, because Propose returns after all subscribers have returned.
func (l *Log) Subscribe(fn func(old, cur *metadata.Image, d *metadata.Delta)) {
	l.subscribers = append(l.subscribers, fn)
}

// SubscribeRole registers fn to be called on the applier goroutine when this node starts to serve as leader (after its EpochStart is
// committed and applied) and when it stops leading. Call it before Start.
func (l *Log) SubscribeRole(fn func(leads bool, epoch uint64)) { l.roleSubs = append(l.roleSubs, fn) }

// Start starts the goroutines of the log.
func (l *Log) Start() {
	if l.started {
		return
	}
	l.started = true
	l.wg.Add(2)
	go func() { defer l.wg.Done(); l.owner.run() }()
	go func() { defer l.wg.Done(); l.applier.run() }()
}

// Close stops the log and its goroutines. Proposals in flight return ErrUnknownOutcome.
func (l *Log) Close() error {
	l.stop()
	l.wg.Wait()
	return l.storage.close()
}

func (l *Log) stop() {
	l.quitOnce.Do(func() {
		close(l.quit)
		l.commit.close()
		l.applied.close()
	})
}

// halt stops the log and reports err to OnHalt. Only the first call has an effect.
func (l *Log) halt(err error) {
	l.haltOnce.Do(func() {
		l.o.Logger.Error("metadata log halted", "error", err)
		l.stop()
		if l.o.OnHalt != nil {
			go l.o.OnHalt(err) // OnHalt may close the log, which waits for this goroutine
		}
	})
}

// onDurable runs on the WAL's completion goroutine.
func (l *Log) onDurable(batch int64) {
	l.durableTo.Store(batch)
	select {
	case l.durable <- struct{}{}:
	default:
	}
}

// onFatal runs on the WAL's goroutine after an I/O error, when the state of the disk is unknown.
func (l *Log) onFatal(err error) { l.halt(fmt.Errorf("%w: %w", ErrHalted, err)) }

// do runs fn on the owner goroutine, unless the log is closed.
func (l *Log) do(fn func(*owner)) {
	select {
	case l.control <- fn:
	case <-l.quit:
	}
}

// SelfBallot returns the ballot, without a term, that membership puts into its claim.
func (l *Log) SelfBallot() Ballot { return Ballot{Member: l.o.Self, Nonce: l.o.Nonce} }

// Claimed reports that a claim with this ballot was applied in Raft's log in this term. Claims of other processes are ignored.
func (l *Log) Claimed(term uint64, ballot Ballot) {
	if ballot.Member != l.o.Self || ballot.Nonce != l.o.Nonce {
		return
	}
	l.do(func(o *owner) { o.core.Claim(term) })
}

// SetMembers sets the members that replicate the log, voters or not.
func (l *Log) SetMembers(members []Member) {
	l.do(func(o *owner) { o.core.SetMembers(members) })
}

// Deliver queues a message from the transport. It never blocks; if the queue is full, it drops the message.
func (l *Log) Deliver(m *Message) {
	select {
	case l.inbox <- m:
	default:
	}
}

// Propose appends the events of p, and returns the offset of the last one after it is committed and applied on this node. It returns
// ErrNotController or ErrBusy if nothing was appended, and ErrUnknownOutcome if events were appended that may or may not be committed.
func (l *Log) Propose(ctx context.Context, p Proposal) (offset int64, err error) {
	placed, _ := ctx.Value(placedKey{}).(func())
	author, _ := ctx.Value(authorKey{}).(*metadata.Author)
	if author != nil {
		author = new(author.Bounded())
	}
	guard, _ := ctx.Value(guardKey{}).(func(uint64) bool)
	return l.propose(ctx, &proposal{events: p, placed: placed, author: author, guard: guard, large: ctx.Value(largeKey{}) != nil})
}

// ChangeVoters replaces the voters by a set that differs by one member. It returns after the change is committed and applied.
func (l *Log) ChangeVoters(ctx context.Context, members []Member) (offset int64, err error) {
	return l.propose(ctx, &proposal{voters: members})
}

func (l *Log) propose(ctx context.Context, p *proposal) (int64, error) {
	p.done = make(chan struct{})
	if st := l.status.Load(); st.Role < RoleOpening {
		return 0, ErrNotController
	}
	if !l.joinSeries(ctx, p) {
		if err := l.enqueue(ctx, p); err != nil {
			return 0, err
		}
	}
	return l.await(ctx, p)
}

func (l *Log) enqueue(ctx context.Context, p *proposal) error {
	select {
	case l.proposals <- p:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-l.quit:
		return ErrClosed
	}
}

// await returns the result of a proposal that is queued.
func (l *Log) await(ctx context.Context, p *proposal) (int64, error) {
	select {
	case <-p.done: // in a series, ctx may have ended while an earlier proposal was awaited
		return p.offset, p.err
	default:
	}
	select {
	case <-p.done:
		return p.offset, p.err
	case <-ctx.Done():
		if p.state.CompareAndSwap(proposalQueued, proposalGivenUp) {
			return 0, ctx.Err()
		}
		return 0, fmt.Errorf("%w: %w", ErrUnknownOutcome, ctx.Err())
	case <-l.quit:
	}
	select {
	case <-p.done:
		return p.offset, p.err
	default:
	}
	if p.state.CompareAndSwap(proposalQueued, proposalGivenUp) {
		return 0, ErrClosed
	}
	return 0, fmt.Errorf("%w: %w", ErrUnknownOutcome, ErrClosed)
}

// Image returns the image of all committed and applied entries.
func (l *Log) Image() *metadata.Image { return l.image.Load() }

// WaitApplied returns when the entry at offset is in Image.
func (l *Log) WaitApplied(ctx context.Context, offset int64) error {
	return l.applied.wait(ctx, offset+1)
}

// WaitCommit returns when the entry at offset is committed.
func (l *Log) WaitCommit(ctx context.Context, offset int64) error {
	return l.commit.wait(ctx, offset+1)
}

// ReadEntries returns about maxBytes of committed entries from an offset on, at least one if there is one, and the offset to continue
// from. It returns ErrOffsetOutOfRange below the log start offset and above the commit, and no entries at the commit.
func (l *Log) ReadEntries(from int64, maxBytes int) (entries []Entry, next int64, err error) {
	t := l.tail.Load()
	st := l.status.Load()
	commit := t.End()
	switch {
	case from < st.Start || from > commit:
		return nil, from, fmt.Errorf("read metadata entries from %d: %w: not in %d to %d", from, ErrOffsetOutOfRange, st.Start, commit)
	case from == commit:
		return nil, from, nil
	case from >= t.Start():
		entries = t.Slice(from, commit, int64(maxBytes))
	default:
		if entries, err = l.storage.read(from, commit, int64(maxBytes)); err != nil {
			return nil, from, err
		}
	}
	return entries, from + int64(len(entries)), nil
}

// StartOffset returns the first readable offset.
func (l *Log) StartOffset() int64 { return l.status.Load().Start }

// Commit returns the offset after the last committed entry, which is the high watermark.
func (l *Log) Commit() int64 { return l.commit.get() }

// End returns the offset after the last entry of this node's log.
func (l *Log) End() int64 { return l.status.Load().End }

// Status returns the state of the log on this node.
func (l *Log) Status() Status {
	st := *l.status.Load()
	st.Applied = l.applied.get()
	return st
}
