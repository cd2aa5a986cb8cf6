package fetcher

import (
	"testing"

	"github.com/chronik-io/chronik/internal/testkit/pinned"
)

func TestPinnedMessages(t *testing.T) {
	s := pinned.Open(t)
	pinned.JSON[progressRequest](s, "progress request")
	pinned.JSON[[]Progress](s, "progress")
	pinned.JSON[[]Start](s, "starts")
}
