package state

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/chronik-io/chronik/internal/coordinator/share/queue"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// TopicName is the internal topic that holds the state of all share partitions.
const TopicName = metadata.ShareStateTopic

const (
	// NoOffset is the start offset of a share partition whose leader has yet to apply share.auto.offset.reset.
	NoOffset int64 = -1
	// NoEpoch is the leader epoch of a state that was neither read by a leader nor reset.
	NoEpoch int32 = -1
	// MaxRanges bounds the ranges of a write and of a state.
	MaxRanges = 50_000

	maxGroupBytes = math.MaxInt16 // of a stored string
)

// Key identifies a share partition.
type Key struct {
	Group     string
	Topic     uuid.UUID
	Partition int32
}

// String returns Kafka's coordinator key, which decides the partition of TopicName.
func (k Key) String() string {
	return k.Group + ":" + k.Topic.String() + ":" + strconv.Itoa(int(k.Partition))
}

// ParseKey parses a coordinator key. The group id may contain colons.
func ParseKey(s string) (Key, error) {
	if i := strings.LastIndexByte(s, ':'); i >= 0 {
		if j := strings.LastIndexByte(s[:i], ':'); j >= 0 && strings.TrimSpace(s[:j]) != "" {
			topic, topicErr := uuid.Parse(s[j+1 : i])
			if n, err := strconv.ParseInt(s[i+1:], 10, 32); err == nil && topicErr == nil {
				return Key{s[:j], topic, int32(n)}, nil
			}
		}
	}
	return Key{}, fmt.Errorf("%w: the key is not GROUP:TOPIC_ID:PARTITION", ErrInvalid)
}

// Op is the kind of a request. The numbers are sent to other nodes.
type Op uint8

// The kinds of requests, and the fields that they use besides Key.
const (
	OpInitialize Op = 1 // StateEpoch, Start (D2)
	OpReset      Op = 2 // StateEpoch, Start (D2)
	OpRead       Op = 3 // LeaderEpoch (D4); StateEpoch and Start for a Rewind (D14)
	OpWrite      Op = 4 // StateEpoch, LeaderEpoch, Start, Ranges (D5 to D9)
	OpSummary    Op = 5
	OpDelete     Op = 6 // StateEpoch (D3)
)

// Request is a request for one share partition.
type Request struct {
	Op Op
	Key
	StateEpoch, LeaderEpoch int32
	// Start is the start offset. NoOffset leaves it to the leader, or in a write unchanged.
	Start int64
	// Ranges are sorted, do not overlap, and are not Acquired.
	Ranges []queue.Range
}

// State is the state of a share partition.
type State struct {
	StateEpoch, LeaderEpoch int32
	Start                   int64
	// Completed is the number of done offsets at or above Start: Kafka's DeliveryCompleteCount.
	Completed int32
	// Ranges are returned only by OpRead, and must not be changed. They are sorted, do not overlap, and lie at or above Start. Other offsets
	// are Available and were never delivered.
	Ranges []queue.Range
}

// Result is the answer to a request: the state after it. With ErrStateEpoch and ErrLeaderEpoch it holds the stored epochs.
type Result struct {
	State
	Err error
}

// check returns ErrInvalid for a request that cannot be stored.
func (r *Request) check() error {
	switch {
	case r.Op < OpInitialize || r.Op > OpDelete:
		return fmt.Errorf("%w: unknown operation %d", ErrInvalid, r.Op)
	case r.Group == "" || len(r.Group) > maxGroupBytes || r.Topic.IsZero() || r.Partition < 0:
		return fmt.Errorf("%w: group, topic id or partition", ErrInvalid)
	case r.StateEpoch < 0 || r.Start < NoOffset || r.LeaderEpoch < 0 && (r.Op == OpRead || r.Op == OpWrite):
		return fmt.Errorf("%w: negative epoch or start offset", ErrInvalid)
	}
	return checkRanges(r.Ranges)
}

func checkRanges(ranges []queue.Range) error {
	if len(ranges) > MaxRanges {
		return fmt.Errorf("%w: more than %d ranges", ErrInvalid, MaxRanges)
	}
	last := int64(-1)
	for _, r := range ranges {
		if r.First <= last || r.Last < r.First || r.Last == math.MaxInt64 || r.Deliveries < 0 || r.State != queue.Available && !done(r) {
			return fmt.Errorf("%w: range %+v", ErrInvalid, r)
		}
		last = r.Last
	}
	return nil
}
