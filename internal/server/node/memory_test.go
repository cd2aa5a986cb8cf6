package node

import (
	"log/slog"
	"runtime/debug"
	"testing"
)

func TestSmallNodeGetsSmallBudgets(t *testing.T) {
	const limit = 512 << 20
	t.Setenv("GOMEMLIMIT", "512MiB")
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(limit)) // the runtime reads the variable only at its start
	for given, want := range map[int64]int64{0: limit / 16, limit / 2: limit / 2} {
		c := testConfig(t)
		c.ProducerBytes = given
		n := startNode(t, Options{Config: c, Logger: slog.New(slog.DiscardHandler)})
		if got := n.store.ProducerStats().MaxBytes; got != want {
			t.Errorf("producer_state_bytes = %d: the budget is %d", given, got)
		}
		if groups, share := n.groupConfig().Budget.Limit(), n.limits().MemoryShare; groups < limit/8 || groups > limit/4 || share != 0.25 {
			t.Errorf("%d bytes for groups, a share of %v for clients", groups, share)
		}
		stopNode(t, n)
	}
}
