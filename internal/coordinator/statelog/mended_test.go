package statelog_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/statelog/statelogtest"
)

// A loaded machine writes the discarded state again, also if it has to wait for the followers to be rebuilt (L12).
func TestDiscardedStateIsRewritten(t *testing.T) {
	run(t, func(t *testing.T, r *rig) {
		must(t, r.put(0, "a", "1"))
		must(t, r.put(0, "b", "2"))
		must(t, r.log.Discard(0, r.epoch, 0))
		r.log.Set(func(f *statelogtest.Faults) { f.Refuse = errDisk })
		r.Mended(0)
		time.Sleep(time.Second)
		r.log.Set(func(f *statelogtest.Faults) { f.Refuse = nil })
		time.Sleep(time.Minute)
		r.elect(0)
		r.want("a", "1", nil)
	})
}

// A partition that could not be loaded is loaded at once, and only that load sees the gap (L12).
func TestLoadAfterDiscard(t *testing.T) {
	run(t, func(t *testing.T, r *rig) {
		must(t, r.put(0, "a", "1"))
		must(t, r.put(0, "b", "2"))
		must(t, r.put(0, "c", "3"))
		r.log.Set(func(f *statelogtest.Faults) { f.FailRead = errDisk })
		r.elect(0)
		time.Sleep(time.Minute)
		r.log.Set(func(f *statelogtest.Faults) { f.FailRead = nil })
		must(t, r.log.Discard(0, r.epoch, 0))
		must(t, r.log.Discard(0, r.epoch, 2))
		r.Mended(0)
		for _, gaps := range []bool{true, false} {
			synctest.Wait()
			_, err := r.Current(0)
			must(t, err)
			r.with(func(m *table) {
				if m.j.Gaps != gaps || len(m.values) != 1 || m.values["b"] != "2" {
					t.Errorf("loaded %v with gaps %v, want gaps %v", m.values, m.j.Gaps, gaps)
				}
			})
			time.Sleep(time.Second)
			r.elect(0)
		}
	})
}
