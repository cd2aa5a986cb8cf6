package txnsim

import (
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/txn"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

// abortAll is a tool that takes every open transaction for a hanging one. None is, so it must never have an effect (T20).
func (w *world) abortAll() {
	rng := w.dice("tool")
	for w.sleep(between(rng, time.Millisecond, 100*time.Millisecond)) && !w.calm.Load() {
		p := w.parts[rng.IntN(len(w.parts))]
		w.mu.Lock()
		r, _ := p.current()
		w.mu.Unlock()
		if r == nil {
			continue
		}
		for _, state := range r.log.Producers() {
			if state.TxnStartOffset < 0 {
				continue
			}
			m := &txn.Markers{Producer: txn.Producer{ID: state.ProducerID, Epoch: state.ProducerEpoch}, Marker: recordbatch.Marker{Started: -1},
				Partitions: []txn.MarkerPartition{{Topic: p.topic.id, Partition: p.n}}}
			errs := r.node.client.EndHanging(r.node.ctx, r.node.participant(), m, func(txn.MarkerPartition) (txn.Producers, error) {
				return r.log, nil
			})
			w.trace("%v: a tool aborts the transaction of producer %d: %v", p, state.ProducerID, errs[0])
			w.count(&w.n.ToolMarkers)
		}
	}
}
