package replica

import (
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

// The leader has deleted all its records, so a former leader has nothing to compare, and moves its start into a batch that only it has.
func TestTheStartIsWithinADivergedBatch(t *testing.T) {
	withStore(t, nil, func(t *testing.T, s *stored) {
		s.fill(1, 1)
		s.stop(2)
		s.stop(3)
		b := batch(3)
		info, err := recordbatch.Validate(b, recordbatch.Limits{})
		if err == nil {
			_, _, err = s.on(1).AppendVerified(b, info, 1, false, Verified{LeaderEpoch: s.on(1).LeaderEpoch()})
		}
		if err != nil {
			t.Fatal(err)
		}
		s.until("the batch is durable", func() bool { return s.on(1).log.DurableEnd() == 4 })
		s.stop(1)
		s.start(2)
		s.start(3)
		s.lead("m", 2, 2, 3)
		s.until("node 2 leads", func() bool { return s.on(2).Leader() == 2 })
		s.fill(2, 1)
		if d := s.delete(t.Context(), 2, 2); d.Err != nil {
			t.Fatal(d.Err)
		}
		s.start(1)
		s.startsAt(2, 1)
		time.Sleep(time.Second)
		s.fill(2, 1)
		s.until("node 1 has the leader's record", func() bool {
			epoch, _ := s.on(1).log.EpochAt(2)
			return epoch == s.on(2).LeaderEpoch() && s.on(1).End() == 3
		})
	})
}
