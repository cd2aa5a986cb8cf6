package status

import (
	"context"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// retention is the store.backup_retention that a node has reported in a broker epoch; 0 without a section.
type retention struct{ epoch, ms int64 }

// Retentions asks all nodes for store.backup_retention, and returns the longest (S16). A node that does not answer counts with what it has
// last reported here, unless it has registered again since. Otherwise it is unknown, like a node of a release that does not report it.
func (m *Monitor) Retentions(ctx context.Context) (longest time.Duration, unknown []int32) {
	before := m.o.Image()
	return m.joinRetentions(before, m.askAll(ctx, question{}), m.o.Image())
}

// joinRetentions takes the images from before and after the reports were made.
func (m *Monitor) joinRetentions(before *metadata.Image, reports []*Report, after *metadata.Image) (longest time.Duration, unknown []int32) {
	m.mu.Lock()
	defer m.mu.Unlock()
	known := map[int32]retention{}
	for _, r := range reports {
		switch n, b := r.Node, before.Broker(r.Node.ID); {
		case b == nil:
		case n.RetentionMs > 0, n.Access == chronikapi.AccessNoSection:
			known[n.ID] = retention{b.Epoch, n.RetentionMs}
		case n.Access == chronikapi.AccessSilent:
			if last, ok := m.retentions[n.ID]; ok {
				known[n.ID] = last
			}
		}
	}
	m.retentions = known
	for b := range after.Brokers() {
		if r, ok := known[b.ID]; ok && r.epoch == b.Epoch {
			longest = max(longest, time.Duration(r.ms)*time.Millisecond)
		} else {
			unknown = append(unknown, b.ID)
		}
	}
	return longest, unknown
}
