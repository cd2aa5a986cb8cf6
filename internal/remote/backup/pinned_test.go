package backup

import (
	"testing"

	"github.com/chronik-io/chronik/internal/testkit/pinned"
)

func TestPinnedMessages(t *testing.T) {
	s := pinned.Open(t)
	pinned.JSON[request](s, "request")
	pinned.JSON[answer](s, "answer")
	s.Values("calls", callHold, callOffsets, callUpload, callEnd, callAgain)
}
