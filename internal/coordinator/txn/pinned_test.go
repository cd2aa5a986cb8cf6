package txn

import (
	"slices"
	"testing"

	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/testkit/pinned"
)

func TestPinnedMessages(t *testing.T) {
	s := pinned.Open(t)
	pinned.JSON[question](s, "question")
	pinned.JSON[reply](s, "reply")
	pinned.JSON[search](s, "search")
	pinned.JSON[[]Description](s, "found")
	pinned.JSON[Markers](s, "markers")
	var codes []any
	for _, err := range []error{ErrInvalidID, ErrFenced, ErrUnknownProducer, ErrConcurrent, ErrState, ErrNotAdded, statelog.ErrNotCoordinator,
		statelog.ErrLoading, statelog.ErrNotAvailable} {
		codes = append(codes, slices.Index(wireErrors, err))
	}
	s.Values("error codes", codes...)
}
