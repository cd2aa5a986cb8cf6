package txnsim

import (
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// useTrash deletes a topic again and again, usually while it is unavailable, and restores it before or after it has a leader again (T21, T22).
func (w *world) useTrash() {
	rng, p := w.dice("trash"), w.part(others, 0)
	locked := func(step func()) {
		w.mu.Lock()
		defer w.mu.Unlock()
		step()
	}
	pause := func(d time.Duration) {
		for end := time.Now().Add(d); time.Now().Before(end) && !w.calm.Load(); {
			w.sleep(min(time.Until(end), 100*time.Millisecond))
		}
	}
	for pause(between(rng, 0, 3*time.Second)); !w.calm.Load() && w.ctx.Err() == nil; pause(between(rng, 0, 3*time.Second)) {
		away := !oneIn(rng, 4)
		locked(func() {
			if away = away && p.leader != metadata.NoLeader; away {
				p.outage = true
				p.elect(metadata.NoLeader)
			}
			w.trace("%v is deleted", p)
			w.publish(&metadata.TopicTrashed{Name: others.name, TopicID: others.id, TrashName: metadata.TrashName(others.id), TimestampMs: time.Now().UnixMilli()})
		})
		longest := 3 * time.Second
		if oneIn(rng, 2) {
			longest = 25 * time.Second
		}
		pause(between(rng, time.Millisecond, longest))
		steps := []func(){
			func() {
				w.trace("%v is restored", p)
				w.n.Restores++
				p.disturbed = time.Now()
				w.publish(&metadata.TopicRestored{TopicID: others.id, Name: others.name, TimestampMs: time.Now().UnixMilli()})
			},
			func() {
				if away {
					p.outage = false
					p.elect(p.last)
				}
			},
		}
		first := rng.IntN(2)
		locked(steps[first])
		pause(between(rng, 0, time.Second))
		locked(steps[1-first])
	}
}
