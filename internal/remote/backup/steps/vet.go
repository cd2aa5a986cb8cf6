package steps

import (
	"context"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/storage/partition"
)

// vetWorkers is how many heads are vetted at once.
const vetWorkers = 8

// vet passes every head that the backup will have to Options.Vet (S18).
func (a *attempt) vet(ctx context.Context, h *heads) {
	if a.Vet == nil {
		return
	}
	type saved struct {
		id    partition.ID
		head  *metadata.Head
		state *state
	}
	var all []saved
	for t := range h.final.ClientTopics() {
		if policy := h.final.StorePolicy(t, config.Layers{}); policy.BackedUp && !t.Internal {
			states := h.of(t.ID)
			for n := range states {
				head := a.contribution(h.final, t, int32(n), &states[n], policy.Frozen).Head
				all = append(all, saved{partition.ID{Topic: t.ID, Partition: int32(n)}, head, &states[n]})
			}
		}
	}
	a.Parallel(min(len(all), vetWorkers), func(i int) {
		for ; i < len(all); i += vetWorkers {
			all[i].state.damage = a.Vet(ctx, all[i].id, all[i].head, all[i].state.loss)
		}
	})
}
