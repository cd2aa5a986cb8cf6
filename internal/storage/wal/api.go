package wal

import (
	"errors"
	"log/slog"
	"time"

	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// Errors of this package; match with errors.Is.
var (
	// ErrCorrupt is returned when bytes that were durable are damaged or missing. Open returns it unless
	// Options.OnFault is set.
	ErrCorrupt = errors.New("wal: corrupt")
	// ErrNoSpace is returned when the disk is full and the record was not accepted. Appends succeed again when there is
	// space.
	ErrNoSpace = errors.New("wal: no space left on disk")
	// ErrFull is returned when all MaxBytes are in use and the record was not accepted. Recycle makes room.
	ErrFull = errors.New("wal: full")
	// ErrTooLarge is returned for a record that does not fit into a slot.
	ErrTooLarge = errors.New("wal: record larger than a slot")
	// ErrNotFound is returned when there is no commit with that sequence: it was recycled, lies in a damaged range, or
	// was never written.
	ErrNotFound = errors.New("wal: no such commit")
	// ErrClosed is returned after Close.
	ErrClosed = errors.New("wal: closed")
	// ErrFailed is returned after an I/O error has stopped the log. Nothing more becomes durable in this process.
	ErrFailed = errors.New("wal: stopped by an I/O error")
	// ErrOptions is returned for options that contradict each other or the files.
	ErrOptions = errors.New("wal: bad options")
	// ErrVersion is returned for files of an unsupported format version.
	ErrVersion = errors.New("wal: unknown format version")
)

// Kinds below FirstUserKind are reserved for the log.
const (
	kindSeal byte = 1
	kindRoll byte = 2
	// FirstUserKind is the lowest Kind that callers may append.
	FirstUserKind byte = 16
)

// Ref identifies a record by its commit, the offset of its payload in the commit, and its length.
type Ref struct {
	Seq uint64 // commit sequence
	Off uint32 // payload offset in bytes from the start of the commit
	Len uint32 // payload length in bytes
}

// Record is passed to the replay callback.
type Record struct {
	Kind    uint8
	Ref     Ref
	Payload []byte // valid only during the call
}

// Sub is notified when its records are durable. It may serve many records, but must not be shared between logs.
type Sub struct {
	// Durable is called on the completion goroutine, in commit order, once per commit that holds records of this Sub,
	// with the largest mark among them. It must return quickly, because it delays all other notifications. It must not
	// call Append, Sync or Close, which may wait for the completion goroutine.
	Durable func(mark int64)

	// Guarded by WAL.mu: the last commit with a record of this Sub, and the index in that commit's list.
	seq   uint64
	place int
}

// Options configure a log. Zero fields take the defaults in brackets.
type Options struct {
	FS  vfs.FS // [vfs.OS]
	Dir string // created if missing

	SlotBytes       int64         // size of a slot file, a multiple of 4 KiB [64 MiB]
	MaxBytes        int64         // limit for all slot files together, at least two slots [1 GiB]
	ZeroStep        int64         // most bytes zero-filled at a time ahead of the writer [4 MiB]
	RingBytes       int64         // recent commits kept in memory, in off-heap chunks [128 MiB]
	ChunkBytes      int64         // size of one chunk, and thus of an ordinary commit [4 MiB, less in a small slot or ring]
	MaxPendingBytes int64         // bytes appended and not yet durable before Append blocks [32 MiB]
	SealAfter       time.Duration // idle time before an empty Seal commit protects the last one; < 0: never [100 ms]

	// Reserve is the number of completely zero-filled slots kept ready in addition to the active one, so that a full
	// disk does not stop this log (metadata). With Reserve > 0 the active slot is also filled completely in advance,
	// and recycled slots are zeroed again. Recovery then distinguishes a torn commit from a damaged one by its missing
	// sectors.
	Reserve int

	// KeepFree is the free space of the disk, in bytes, below which nothing is filled ahead of need. It requires Reserve = 0.
	KeepFree uint64

	// ReplayFrom is the first commit sequence to replay. Of sealed slots that lie completely below it, only the index
	// is read. 0: everything.
	ReplayFrom uint64

	// Mark returns the 8 opaque bytes for the header of each commit. It is called on the commit goroutine, without
	// locks, when the commit is written. [0]
	Mark func() uint64

	// OnFault, if set, makes Open continue after damage instead of failing with ErrCorrupt. It is called during the
	// replay where the damage is; the records after it follow. The range is reported in Recovery.Faults at every start
	// until its slot is recycled. If OnFault returns an error, Open fails.
	OnFault func(Fault) error

	// Salvage, if set, makes Open and Read get what they can from a damaged commit. The log itself
	// corrects one flipped bit in a header. For a damaged payload it calls Salvage, which changes the
	// payload in place into one that the caller can use, and reports whether it could. Otherwise the
	// commit is a fault, or Read returns ErrCorrupt. Either way the slot counts in Usage.DamagedSlots
	// until it is recycled. Salvage may be called from any goroutine.
	Salvage func(*DamagedRecord) bool

	// OnFatal is called once, after an I/O error that leaves the state of the disk unknown. It must not return. If it
	// does, the log stays stopped and no further record becomes durable. [log the error, exit with status 1]
	OnFatal func(error)

	Logger *slog.Logger // [slog.Default()]
}

// Fault is a range of commits that were written and cannot be read any more. Frames after it are readable.
type Fault struct {
	FromSeq  uint64 // first sequence affected
	ToSeq    uint64 // last sequence that may be affected; FromSeq-1 when only the slot's header is damaged
	Slot     int    // slot file number
	Position int64  // position in that file in bytes
	Why      string
}

// Recovery describes what Open found.
type Recovery struct {
	Fresh    bool    // there was no log and a new one was created
	Clean    bool    // the log was closed properly
	TornSeq  uint64  // sequence of the torn last commit that was truncated; 0 if none
	FirstSeq uint64  // first sequence in the oldest live slot
	LastSeq  uint64  // last sequence used; 0 in a fresh log
	LastMark uint64  // Mark in the header of the last valid commit
	Faults   []Fault // in log order; only with OnFault
	Records  int64   // records replayed
	Bytes    int64   // bytes of commits verified
	Elapsed  time.Duration

	Salvaged bool // damage was passed over, as Options.Salvage allows
}

// Usage describes the space that a log uses.
type Usage struct {
	MaxBytes    int64  // Options.MaxBytes rounded down to whole slots
	UsedBytes   int64  // live slots; of the active one, the part up to the write position
	DiskBytes   int64  // size of all slot files
	FilledBytes int64  // the part of them that takes new commits without growing
	RingBytes   int64  // current memory of the ring
	Pending     int64  // bytes appended and not yet durable
	Slots       int    // live slots, including the active one
	Ready       int    // completely filled slots ready for use: the reserve
	OldestSeq   uint64 // first sequence that Read can find
	NextSeq     uint64 // lowest sequence that the next record can get
	NoSpace     bool   // the last attempt to fill a slot found the disk full, or less than Options.KeepFree
	Commits     uint64 // commits made durable since Open
	Records     uint64 // records appended since Open

	DamagedSlots int // live slots in which Open, Read or Verify have found damage
}

// SlotInfo describes a live slot.
type SlotInfo struct {
	Slot       int
	Generation uint64
	FirstSeq   uint64
	LastSeq    uint64 // last sequence written or being built; FirstSeq-1 when empty
	Bytes      int64  // up to the write position
	Sealed     bool   // rolled: it is complete
}
