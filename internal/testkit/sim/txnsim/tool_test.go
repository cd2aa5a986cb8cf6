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

// deleteIdleIDs is a tool that lists the idle transactional ids, and deletes them a while later.
// Their producers may fail, but no transaction may stay open or lose its outcome (T23).
func (w *world) deleteIdleIDs() {
	rng := w.dice("idle ids")
	for w.sleep(between(rng, 100*time.Millisecond, 2*time.Second)) && !w.calm.Load() {
		w.mu.Lock()
		r, _ := w.part(states, 0).current()
		w.mu.Unlock()
		if r == nil {
			continue
		}
		n, idle := r.node, between(rng, 0, 200*time.Millisecond)
		ids, err := n.txns.IdleIDs(n.ctx, 0, idle)
		if err != nil || !w.sleep(between(rng, 0, 500*time.Millisecond)) || w.calm.Load() {
			continue
		}
		w.mu.Lock()
		for _, id := range ids {
			w.ledger.unsure[id] = true
		}
		w.mu.Unlock()
		deleted, err := n.txns.DeleteIdle(n.ctx, 0, ids, idle)
		w.trace("a tool deletes the idle ids %v of %v: %v", deleted, ids, err)
		if len(deleted) > 0 {
			w.count(&w.n.DeletedIDs)
		}
	}
}
