package restore

import (
	"testing"

	"github.com/chronik-io/chronik/internal/testkit/pinned"
)

func TestPinnedMessages(t *testing.T) {
	s := pinned.Open(t)
	pinned.JSON[call](s, "call")
	pinned.JSON[reply](s, "reply")
}
