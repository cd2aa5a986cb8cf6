package monitoring

import (
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// InSync returns what /syncz checks on a node that serves (H12): that this process has been in the ISR of all its partitions. A later drop
// from an ISR does not count, because it would make an orchestrator take a serving node away from its clients.
func InSync(node int32, image func() *metadata.Image) func() error {
	var once atomic.Bool
	return func() error {
		if once.Load() {
			return nil
		}
		if lacking, all := outOfSync(image(), node); lacking > 0 {
			return fmt.Errorf("catching up: %d of %d replicas are not in sync", lacking, all)
		}
		once.Store(true)
		return nil
	}
}

// outOfSync counts the replicas of a node, and those that have yet to join their ISR. Those without a leader cannot, and a partition does not
// rely on a replica that a reassignment is still adding.
func outOfSync(im *metadata.Image, node int32) (lacking, all int) {
	for t := range im.Topics() {
		for _, p := range t.Partitions {
			if !p.HasReplica(node) {
				continue
			}
			all++
			if !p.InISR(node) && p.Leader != metadata.NoLeader && slices.Contains(p.OriginalReplicas(), node) {
				lacking++
			}
		}
	}
	return lacking, all
}
