package budget

import (
	"log/slog"
	"math"
	"sync/atomic"
	"time"
)

// Kind names a kind of state in findings, metrics and the log.
type Kind string

// The kinds of state that have a budget.
const (
	Groups           Kind = "groups" // with their members and committed offsets
	TransactionalIDs Kind = "transactional-ids"
	ShareState       Kind = "share-state"
	ProducerIDs      Kind = "producer-ids"
	FetchSessions    Kind = "fetch-sessions"
	Partitions       Kind = "partitions" // of the cluster in the metadata, and this node's replicas
	ACLs             Kind = "acls"
)

const (
	// WarnPercent is the usage from which a budget is reported.
	WarnPercent = 80
	// growthShare is the inverse of the part of the limit that existing users may take above it.
	growthShare = 4
	// logEvery is the shortest interval between two warnings about a kind.
	logEvery = time.Minute
)

// Budget counts the memory of one kind of state.
type Budget struct {
	kind   Kind
	limit  int64
	logger *slog.Logger

	used     atomic.Int64
	excess   atomic.Int64 // see Loaded
	refused  atomic.Int64
	evicted  atomic.Int64
	loggedAt atomic.Pointer[time.Time]
	owners   owners
}

// New returns an empty budget of limit bytes. A nil logger discards the warnings.
func New(kind Kind, limit int64, logger *slog.Logger) *Budget {
	if logger == nil {
		logger = slog.New(slog.DiscardHandler)
	}
	return &Budget{kind: kind, limit: limit, logger: logger}
}

// OrUnlimited returns b, or if that is nil a new budget that refuses nothing.
func OrUnlimited(b *Budget, kind Kind) *Budget {
	if b != nil {
		return b
	}
	return New(kind, math.MaxInt64/2, nil)
}

// Limit returns the size of the budget in bytes.
func (b *Budget) Limit() int64 { return b.limit }

// Used returns the bytes that are charged. They may exceed the limit.
func (b *Budget) Used() int64 { return b.used.Load() }

// Fits reports whether n more bytes stay within the limit.
func (b *Budget) Fits(n int64) bool { return b.used.Load()+n <= b.limit }

// Admit reports whether a newcomer with this name may take n bytes. It counts and logs a refusal, and
// charges nothing.
func (b *Budget) Admit(name string, n int64) bool {
	if !b.Fits(n) {
		b.Refuse(name)
		return false
	}
	return true
}

// AdmitGrowth is Admit for an existing user.
func (b *Budget) AdmitGrowth(name string, n int64) bool {
	return n <= 0 || b.Admit(name, n-b.limit/growthShare)
}

// GrowthLimit returns the bytes up to which existing users may fill a budget with this limit.
func GrowthLimit(limit int64) int64 { return limit + limit/growthShare }

// Refuse counts and logs a refusal that the caller has decided.
func (b *Budget) Refuse(name string) { b.refuse("memory budget is full: refusing new state", name) }

func (b *Budget) refuse(message, name string) {
	b.refused.Add(1)
	now, last := time.Now(), b.loggedAt.Load()
	if last != nil && now.Sub(*last) < logEvery {
		return
	}
	if b.loggedAt.CompareAndSwap(last, &now) {
		b.logger.Warn(message,
			"kind", b.kind, "name", familyOf(name).String(), "used_bytes", b.Used(), "limit_bytes", b.limit)
	}
}

// Charge adds n bytes for the group, id, topic or client with this name. A negative n frees them.
// Bytes without a name have no owner, and take no lock.
func (b *Budget) Charge(name string, n int64) {
	b.used.Add(n)
	if n != 0 && name != "" {
		b.owners.add(familyOf(name), n)
	}
}

// Evicted counts n items that were dropped to make room. Their bytes are freed with Charge.
func (b *Budget) Evicted(n int) { b.evicted.Add(int64(n)) }

// Usage is the state of a budget at one moment.
type Usage struct {
	Kind                  Kind
	UsedBytes, LimitBytes int64
	Refused, Evicted      int64   // since the start
	Owners                []Owner // the largest first, at most MaxOwners; only from WarnPercent on
}

// Warns reports whether the usage has reached WarnPercent.
func (u *Usage) Warns() bool { return u.UsedBytes >= u.LimitBytes/100*WarnPercent }

// Usage returns the state of the budget.
func (b *Budget) Usage() Usage {
	u := Usage{
		Kind:       b.kind,
		UsedBytes:  b.Used(),
		LimitBytes: b.limit,
		Refused:    b.refused.Load(),
		Evicted:    b.evicted.Load(),
	}
	if u.Warns() {
		u.Owners = b.owners.largest()
	}
	return u
}
