package upload

import (
	"context"
	"errors"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
	"github.com/chronik-io/chronik/internal/storage/partition"
)

// Errors of this package; match with errors.Is.
var (
	// ErrNotLeader is returned by Replica.View when the leadership has ended. The Partition is of no further use.
	ErrNotLeader = errors.New("this node no longer leads the partition")
	// ErrNotReady is returned by Replica.View while a new leader must not upload (R17, S11), and during a restore.
	ErrNotReady = errors.New("the leader is not ready")
	// ErrConflict is returned for a tiered log that contradicts its head, although its leader has compared them (S11).
	ErrConflict = errors.New("the log differs from the store")
	// ErrOnlyCopy is returned by Removable while the disk has the rest of a lost chunk (S7).
	ErrOnlyCopy = errors.New("local retention has stopped")
)

// Progress is the default of Options.ProgressMs. It passes twice within the limit of a backup (S16).
const Progress = 4 * time.Minute

// Options are shared by the partitions of a node. Zero fields take the defaults in brackets.
type Options struct {
	Store  objstore.Store
	Owner  Owner
	Memory Memory // [the heap, without a limit]
	NowMs  func() int64
	Random func() uint64

	// Scheduled is set if backups are taken regularly. Otherwise only tiered logs upload chunks before a head needs them.
	Scheduled bool

	ChunkBytes, BlockBytes, PageEntries int // [those of package object]
	// ProgressMs is the time after which a partition that has not reached its goal commits what it has [Progress].
	ProgressMs int64
	// MaxPending is the number of chunks from which a retention check commits them, even if nothing else is due [256].
	MaxPending int
	// A head with MergeFrom chunks or more [16] merges its last one with the next, if the two have at most MergeBytes [64 KiB].
	MergeFrom, MergeBytes int
}

// Owner checks the object owner (S6).
type Owner interface {
	// Check returns the offset of the metadata log that the object has reached, or an error unless this cluster owns the prefix.
	Check(ctx context.Context) (reached int64, err error)
}

// Memory limits how much a node uploads at once (S3).
type Memory interface {
	// Take waits until batches of n bytes may be uploaded, and returns an empty buffer with room for them and for extra bytes.
	Take(ctx context.Context, n, extra int) (buf []byte, release func(), err error)
}

// View is what the committed metadata says about a partition.
type View struct {
	Head            *metadata.Head // nil for none
	Policy          metadata.StorePolicy
	Compact, Delete bool // the cleanup policy
	Trashed         bool
	Mirror          bool  // a mirror fills the log
	UncleanEpoch    int32 // see metadata.Partition
	Conflict        bool  // the log is not tiered, and differed from its head when the leader epoch began (S11)
	// Damage has the local ranges that cannot be read, in order.
	Damage []partition.Damage
	// NeedsOperator is set if the leader cannot repair the damage by itself.
	NeedsOperator bool
}

// Retention is what the settings ask of a tiered log now. It accounts for the trash (B9), jumps of the clock (R14) and mirrors (X5).
type Retention struct {
	ExpiredBeforeMs int64 // records with an earlier time have expired; math.MinInt64 if none has
	Bytes           int64 // retention.bytes, or -1
	// Wanted and Expired are the offsets below which the local retention, and that of the topic, would delete the local log.
	Wanted, Expired int64
	BytesAbove      int64 // local bytes from the given offset on
}

// Replica is a partition on its leader, in one leader epoch.
type Replica interface {
	Log
	// View returns ErrNotLeader, ErrNotReady, or another reason why the log cannot be used now.
	View() (View, error)
	Retention(end int64) (Retention, error)
	// ReportCorrupt reports the error of a read from an offset, if it is partition.ErrCorrupt (R16).
	ReportCorrupt(at int64, err error)
}

// Log has the methods of partition.Log. See LogOf.
type Log interface {
	Start() int64
	End() int64
	HighWatermark() int64
	StableOffset() int64
	EpochAt(offset int64) (epoch int32, ok bool)
	CleanPoints() partition.CleanPoints
	SizeFrom(from, enough int64) int64
	Snapshot() Snapshot
}

// Snapshot has the methods of partition.Snapshot.
type Snapshot interface {
	Extent(from, limit int64, maxBytes int, minOne bool) (partition.Extent, error)
	Read(dst []byte, from, limit int64, maxBytes int, minOne bool) ([]byte, error)
	Aborted(from, end int64) ([]object.Aborted, error)
	Release()
}

// State is the outcome of a Step.
type State int

// The states of a partition.
const (
	Idle     State = iota // there is nothing to do until the log grows, the metadata changes or a goal is set
	More                  // call Step again
	Blocked               // the goal lies behind an open transaction; call Step again later
	Proposed              // send Result.Change until its outcome is known, and pass that to Resolve
	Reached               // Result.Head meets the goal; call Step again
	Early                 // the object owner has not reached the present head; call Step again later
)

// Result describes a Step.
type Result struct {
	State  State
	Bytes  int64               // of the chunk that was uploaded
	Change metadata.HeadChange // for Proposed
	Head   *metadata.Head      // for Reached; nil if the partition has none
}

type heap struct{}

func (heap) Take(_ context.Context, n, extra int) ([]byte, func(), error) {
	return make([]byte, 0, n+extra), func() {}, nil
}
