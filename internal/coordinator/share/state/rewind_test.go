package state

import (
	"testing"

	"github.com/chronik-io/chronik/internal/coordinator/share/queue"
)

// D14. The leader of epoch 5 has delivered up to offset 39, and that of epoch 7 has a shorter log.
func TestRewind(t *testing.T) {
	ranges := []queue.Range{released(20, 21, 2), accepted(24, 29), accepted(35, 39)}
	begin := func() *rig {
		r := newRig(t)
		r.do(initialize(OpInitialize, 2, 0), nil)
		r.do(read(5), nil)
		r.do(write(2, 5, 20, ranges...), nil)
		return r
	}
	rewind := func(end int64) Request { return Rewind{5, end}.request(jobs, 7) }
	begin().want(rewind(0), State{2, 7, 0, 0, nil})
	begin().want(rewind(24), State{2, 7, 20, 0, ranges[:1]})
	begin().want(rewind(26), State{2, 7, 20, 2, []queue.Range{ranges[0], accepted(24, 25)}})
	begin().want(rewind(50), State{2, 7, 20, 11, ranges})

	r := begin()
	r.want(rewind(10), State{2, 7, 10, 0, nil})
	r.do(write(2, 5, 40), ErrLeaderEpoch) // delayed
	r.do(write(2, 7, 15), nil)
	r.want(rewind(10), State{2, 7, 15, 0, nil}) // repeated

	for _, between := range []Request{read(6), read(8), initialize(OpReset, 3, 20)} {
		r := begin()
		r.do(between, nil)
		if got := r.do(rewind(10), ErrLeaderEpoch); got.Start != 20 {
			t.Errorf("after %+v: %+v", between, got)
		}
	}
}
