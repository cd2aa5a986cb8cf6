package state

import (
	"slices"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/testkit/pinned"
)

func TestPinnedMessages(t *testing.T) {
	s := pinned.Open(t)
	s.Values("operations", OpInitialize, OpReset, OpRead, OpWrite, OpSummary, OpDelete)
	var codes []any
	for _, err := range []error{statelog.ErrNotCoordinator, statelog.ErrLoading, statelog.ErrNotAvailable, statelog.ErrStateFull, ErrInvalid,
		ErrNotInitialized, ErrStateEpoch, ErrLeaderEpoch, ErrUnknownTopic} {
		codes = append(codes, slices.Index(wireErrors, err))
	}
	s.Values("error codes", codes...)
	pinned.Binary(s, "call", func(r []Request) []byte {
		return appendRequests(appendCallHeader(nil, time.Second), append(r, r...)) // the second omits group and topic
	}, func(b []byte) ([]Request, error) {
		_, requests, err := decodeCall(b)
		return requests, err
	})
	pinned.Binary(s, "results", func(r []Result) []byte { return appendResults(nil, r) }, func(b []byte) ([]Result, error) { return decodeResults(b, 1) })
}
