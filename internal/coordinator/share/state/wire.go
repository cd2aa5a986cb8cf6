package state

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/share/queue"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/uuid"
	"github.com/twmb/franz-go/pkg/kbin"
)

// A call is a version, the time to wait in milliseconds, and requests up to its end. The response has a result for each.
//
//	request: op and flags, [group], [topic id], partition, state epoch, leader epoch, start, ranges
//	result:  error, [text], state epoch, leader epoch, completed, start, ranges
//	ranges:  count, and for each: distance from the one before or from start, length - 1, state, deliveries
//
// Op, error and state are bytes, and the other numbers varints.
const (
	wireVersion = 0
	// Flags of a request that has the group or the topic of the one before.
	sameGroup = 1 << 7
	sameTopic = 1 << 6
	// maxCallRequests bounds the requests of a call.
	maxCallRequests = 500
)

// wireErrors keep their identity between nodes, as their index. New ones are added at the end, because the other node may run another release.
var wireErrors = []error{nil, statelog.ErrNotCoordinator, statelog.ErrLoading, statelog.ErrNotAvailable, statelog.ErrStateFull,
	ErrInvalid, ErrNotInitialized, ErrStateEpoch, ErrLeaderEpoch, ErrUnknownTopic}

// remoteError is an error of another node.
type remoteError struct {
	kind error
	text string
}

func (e remoteError) Error() string { return e.text }
func (e remoteError) Unwrap() error { return e.kind }

func appendCallHeader(b []byte, wait time.Duration) []byte {
	return kbin.AppendVarint(append(b, wireVersion), int32(wait.Milliseconds()))
}

// appendRequests encodes requests. What it returns for several slices may be concatenated.
func appendRequests(b []byte, requests []Request) []byte {
	for i := range requests {
		r, flags := &requests[i], len(b)
		if b = append(b, byte(r.Op)); i > 0 && r.Group == requests[i-1].Group {
			b[flags] |= sameGroup
		} else {
			b = kbin.AppendCompactString(b, r.Group)
		}
		if i > 0 && r.Topic == requests[i-1].Topic {
			b[flags] |= sameTopic
		} else {
			b = kbin.AppendUuid(b, r.Topic)
		}
		b = kbin.AppendVarint(kbin.AppendVarint(kbin.AppendVarint(b, r.Partition), r.StateEpoch), r.LeaderEpoch)
		b = appendOffsets(b, r.Start, r.Ranges)
	}
	return b
}

func decodeCall(payload []byte) (wait time.Duration, requests []Request, err error) {
	r := kbin.Reader{Src: payload}
	version := r.Int8()
	wait = time.Duration(r.Varint()) * time.Millisecond
	var q Request
	for version == wireVersion && len(r.Src) > 0 && len(requests) < maxCallRequests {
		flags := byte(r.Int8())
		q.Op = Op(flags &^ (sameGroup | sameTopic))
		if flags&sameGroup == 0 {
			q.Group = r.CompactString()
		}
		if flags&sameTopic == 0 {
			q.Topic = uuid.UUID(r.Uuid())
		}
		q.Partition, q.StateEpoch, q.LeaderEpoch = r.Varint(), r.Varint(), r.Varint()
		q.Start, q.Ranges = readOffsets(&r)
		requests = append(requests, q)
	}
	if !r.Ok() || len(r.Src) > 0 || len(requests) == 0 {
		return 0, nil, fmt.Errorf("%w: malformed call of version %d", ErrInvalid, version)
	}
	return wait, requests, nil
}

func appendResults(b []byte, results []Result) []byte {
	for _, r := range results {
		// All errors of a coordinator are in the list. Another one would become -1, which the client retries.
		code := slices.IndexFunc(wireErrors, func(known error) bool { return errors.Is(r.Err, known) })
		if b = append(b, byte(code)); r.Err != nil {
			b = kbin.AppendCompactString(b, r.Err.Error())
		}
		b = kbin.AppendVarint(kbin.AppendVarint(kbin.AppendVarint(b, r.StateEpoch), r.LeaderEpoch), r.Completed)
		b = appendOffsets(b, r.Start, r.Ranges)
	}
	return b
}

func decodeResults(payload []byte, n int) ([]Result, error) {
	r := kbin.Reader{Src: payload}
	results := make([]Result, n)
	for i := range results {
		x := &results[i]
		if code := int(uint8(r.Int8())); code >= len(wireErrors) {
			x.Err = remoteError{statelog.ErrNotAvailable, r.CompactString()}
		} else if code != 0 {
			x.Err = remoteError{wireErrors[code], r.CompactString()}
		}
		x.StateEpoch, x.LeaderEpoch, x.Completed = r.Varint(), r.Varint(), r.Varint()
		x.Start, x.Ranges = readOffsets(&r)
	}
	if !r.Ok() || len(r.Src) > 0 {
		return nil, errors.New("malformed results of the share coordinator")
	}
	return results, nil
}

func appendOffsets(b []byte, start int64, ranges []queue.Range) []byte {
	b = kbin.AppendUvarint(kbin.AppendVarlong(b, start), uint32(len(ranges)))
	for _, r := range ranges {
		b = append(kbin.AppendVarlong(kbin.AppendVarlong(b, r.First-start), r.Last-r.First), byte(r.State))
		b, start = kbin.AppendVarint(b, int32(r.Deliveries)), r.Last
	}
	return b
}

func readOffsets(r *kbin.Reader) (start int64, ranges []queue.Range) {
	start = r.Varlong()
	for n, at := r.Uvarint(), start; n > 0 && r.Ok(); n-- {
		first := at + r.Varlong()
		at = first + r.Varlong()
		ranges = append(ranges, queue.Range{First: first, Last: at, State: queue.State(r.Int8()), Deliveries: int16(r.Varint())})
	}
	return start, ranges
}
