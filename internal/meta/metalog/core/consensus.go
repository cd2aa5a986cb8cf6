package core

import (
	"fmt"
	"slices"
)

// Config identifies a member and bounds what its core keeps and sends. Zero bounds are replaced by the defaults in brackets.
type Config struct {
	Self  Member
	Boot  uint64
	Nonce uint64
	// MaxAppendBytes bounds the entries in one message [1 MiB]. A larger proposal is sent alone.
	MaxAppendBytes int64
	// WindowBytes bounds the unacknowledged bytes in flight to one member [4 MiB].
	WindowBytes int64
	// MaxUncommittedBytes bounds the uncommitted entries of a leader [16 MiB].
	MaxUncommittedBytes int64
	// TailBytes bounds the committed entries kept in memory [16 MiB].
	TailBytes int64
	// ResendTicks is the number of ticks after which an unanswered message is sent again [3].
	ResendTicks int64
	// GiveUpTicks is the number of ticks without progress after which a new leader fences again and may choose another log, and after which a
	// member that has not answered no longer counts for a change of the voters [20].
	GiveUpTicks int64
}

func (c *Config) defaults() {
	set := func(v *int64, d int64) {
		if *v == 0 {
			*v = d
		}
	}
	set(&c.MaxAppendBytes, 1<<20)
	set(&c.WindowBytes, 4<<20)
	set(&c.MaxUncommittedBytes, 16<<20)
	set(&c.TailBytes, 16<<20)
	set(&c.ResendTicks, 3)
	set(&c.GiveUpTicks, 20)
}

// ReadRequest asks for entries that are no longer in memory; the answer is Consensus.EntriesRead.
type ReadRequest struct {
	To       Member
	For      MessageType // MsgAppend or MsgFetched
	Ballot   Ballot
	Offset   int64
	MaxBytes int64
}

// ImageRequest asks for the newest image file; the answer is Consensus.ImageRead.
type ImageRequest struct {
	To     Member
	For    MessageType // MsgInstall or MsgFetched
	Ballot Ballot
}

// Output is the work that a core asks its owner to do. Its slices are valid until the next Take.
type Output struct {
	// Batch numbers the Frames; 0 if there are none. The owner writes them in order and calls Persisted(Batch) when they are durable.
	Batch  int64
	Frames []Frame
	// Messages may be sent at once.
	Messages []*Message
	Reads    []ReadRequest
	Images   []ImageRequest
	// Store is an image to write to a file. The owner calls ImageStored when it is durable.
	Store *ImageFile
	// Installed is set when the image stored last has replaced the log and is committed. Later entries follow it.
	Installed *ImageMeta
	// Changed is set if the ballot, the role or the leader changed since the last Take.
	Changed bool
	// Halt is the reason why the core stopped permanently. It is set once.
	Halt error
}

// Consensus is the protocol on one member. Each method is a step that changes the state in memory only; Take returns the I/O that the steps
// since the last Take require. It must be used by one goroutine at a time.
type Consensus struct {
	cfg Config

	promised  Ballot
	booted    bool  // the record of this process is durable, in two commits
	copyDue   bool  // the second copy of the promise has not been written
	copyBatch int64 // the batch that holds the second copy
	log       Tail
	start     int64 // first offset on disk
	lineage   []EpochSpan
	voters    []VoterSet // the set in force at the commit, then uncommitted sets
	fault     int64      // entries from this offset on may be lost; -1 for none
	peers     []PeerBoot
	boots     []PeerBoot // own processes, this one included, oldest first
	image     Position   // of the newest image file
	commit    int64

	// What is being written.
	batch      int64
	done       int64
	pending    []pendingBatch
	durableEnd int64
	outbox     []heldMessage

	// Valid for the promised ballot only.
	verified     int64 // the log below this offset equals the leader's
	leaderCommit int64
	leader       Member
	faultUntil   int64 // the fault may be cleared when the log is repaired up to this offset; -1 if unknown
	storing      *storingImage

	swapped *ImageMeta // an image that replaced the log and is not durable yet
	lead    *lead
	members []Member
	ticks   int64
	halted  error
	out     Output
	spare   Output
}

type pendingBatch struct {
	seq   int64
	end   int64
	copy  bool // holds the first copy of a promise
	clear bool // clears the fault
}

type heldMessage struct {
	need int64 // the batch that must be durable first
	m    *Message
}

type storingImage struct {
	ballot Ballot
	from   Member
	file   *ImageFile
	adopt  bool
}

// New returns a core with the state that Rebuilder recovered from disk.
func New(cfg Config, r Recovered) *Consensus {
	cfg.defaults()
	c := &Consensus{cfg: cfg, promised: r.Promised, start: r.Start, lineage: r.Lineage,
		voters: r.Voters, fault: -1, peers: r.Peers, image: r.Image, commit: r.Commit, faultUntil: -1}
	c.log = Tail{base: r.Base, ents: r.Entries}
	for i := range r.Entries {
		c.log.bytes += r.Entries[i].Size()
	}
	c.durableEnd, c.verified = c.log.End(), c.commit
	if r.Fault != nil {
		c.fault = r.Fault.From
	}
	c.boots = append(slices.Clone(r.Boots), PeerBoot{cfg.Self, cfg.Boot, cfg.Nonce})
	c.boots = c.boots[max(0, len(c.boots)-maxBoots):]
	if r.NewFault {
		c.emit(Frame{Kind: FrameFault, Offset: c.fault})
	}
	c.Carry() // M2: what was found on disk may be in one commit only, or not be synced
	switch {
	case r.Anchor:
		c.emit(Frame{Kind: FrameReset, At: r.Base})
	case r.NewFault:
		c.emit(Frame{Kind: FrameTruncate, Offset: c.log.End()})
	}
	return c
}

// Take returns the work of all steps since the last Take. Everything they append becomes one batch.
func (c *Consensus) Take() *Output {
	if len(c.out.Frames) > 0 {
		c.batch++
		c.out.Batch = c.batch
		p := pendingBatch{seq: c.batch, end: c.log.End()}
		for i := range c.out.Frames {
			switch c.out.Frames[i].Kind {
			case FramePromise, FrameBoot:
				p.copy = true
			case FrameClear:
				p.clear = true
			}
		}
		c.pending = append(c.pending, p)
	}
	c.out, c.spare = c.spare, c.out
	c.out = Output{Frames: c.out.Frames[:0], Messages: c.out.Messages[:0], Reads: c.out.Reads[:0], Images: c.out.Images[:0]}
	return &c.spare
}

// halt stops the core permanently: an invariant is violated, and any further step could do more damage.
func (c *Consensus) halt(format string, args ...any) {
	if c.halted != nil {
		return
	}
	c.halted = fmt.Errorf("%w: node %d, ballot %s, commit %d, end %d: %s", ErrHalted, c.cfg.Self.NodeID, c.promised, c.commit,
		c.log.End(), fmt.Sprintf(format, args...))
	c.out.Halt = c.halted
	c.lead, c.outbox = nil, nil
	c.out.Messages = c.out.Messages[:0]
	c.out.Changed = true
}

// Halt stops the core permanently because its owner cannot do the work that the core requires.
func (c *Consensus) Halt(err error) { c.halt("%v", err) }

// Halted returns the reason why the core stopped, or nil.
func (c *Consensus) Halted() error { return c.halted }
