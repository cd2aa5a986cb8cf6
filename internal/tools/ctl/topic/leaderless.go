package topic

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// leaderless reports whether a partition is offline. Metadata also omits a leader that has no address on this listener, which on an
// admin socket is every other node.
func leaderless(p kadm.PartitionDetail) bool {
	return p.Leader < 0 && !errors.Is(p.Err, kerr.ListenerNotFound)
}
