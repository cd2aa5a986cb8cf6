package founding

import (
	"testing"

	"github.com/chronik-io/chronik/internal/testkit/pinned"
)

func TestPinnedMessages(t *testing.T) {
	s := pinned.Open(t)
	pinned.JSON[state](s, "state")
	pinned.JSON[pledgeRequest](s, "pledge")
	s.Values("methods", methodState, methodPledge)
}
