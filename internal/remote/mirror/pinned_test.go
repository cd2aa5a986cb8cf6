package mirror

import (
	"testing"

	"github.com/chronik-io/chronik/internal/remote/mirror/source"
	"github.com/chronik-io/chronik/internal/testkit/pinned"
)

func TestPinnedMessages(t *testing.T) {
	s := pinned.Open(t)
	pinned.JSON[source.Spec](s, "probe")
	pinned.JSON[probeResult](s, "result")
}
