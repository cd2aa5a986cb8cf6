package runner

import (
	"errors"
	"time"

	"github.com/chronik-io/chronik/internal/remote/tier/upload"
	"github.com/chronik-io/chronik/internal/storage/partition"
)

// repairTicks is how long a backup waits for damage that may still end without an operator.
const repairTicks = 30

// stoppedByDamage returns the error of a partition that is stored up to damage of its log, unless a
// repair is expected soon. Otherwise it returns nil.
func (r *Runner) stoppedByDamage(id partition.ID) error {
	var damage *upload.DamageError
	r.mu.Lock()
	e := r.entries[id]
	stopped := e != nil && !e.running && !e.queued && e.state != upload.Proposed && errors.As(e.err, &damage)
	overdue := stopped && time.Since(e.errSince) >= repairTicks*r.o.Tick
	r.mu.Unlock()
	if !stopped {
		return nil
	}
	v, err := e.leader.View()
	if err == nil && v.Damaged(damage.Offset) && (v.NeedsOperator || overdue) {
		return damage
	}
	return nil
}

// retryRepaired ends the pauses of the partitions whose damage has been repaired or discarded.
func (r *Runner) retryRepaired() {
	offsets := map[*entry]int64{}
	r.mu.Lock()
	for _, e := range r.entries {
		if damage, ok := errors.AsType[*upload.DamageError](e.err); ok && e.timer != nil {
			offsets[e] = damage.Offset
		}
	}
	r.mu.Unlock()
	for e, offset := range offsets {
		if v, err := e.leader.View(); err == nil && !v.Damaged(offset) {
			r.mu.Lock()
			r.enqueue(e)
			r.mu.Unlock()
		}
	}
}
