package replica

import (
	"errors"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// A leader that begins its next leader epoch, as at the end of a reassignment, keeps its producers waiting: an
// error would make them resend what the log has. After an epoch that it has not seen, they fail.
func TestWaitsContinueInTheNextEpoch(t *testing.T) {
	c := newCluster(t)
	r := c.topic("t", 7, led)
	renew := func(by int32) {
		p := c.im.Topic("t").Partitions[0]
		c.apply(&metadata.SetLeader{Name: "t", TopicID: uuid.UUID{7}, Leader: 1, ISR: []int32{1}, LeaderEpoch: p.LeaderEpoch + by, PartitionEpoch: p.PartitionEpoch + 1})
	}
	for _, all := range []bool{true, false} {
		open := c.shut()
		epoch := r.LeaderEpoch()
		_, before := c.append(r, 1, all)
		renew(1)
		after := make(chan error, 1) // appended before, but it begins to wait only now
		r.Await(&Waiter{Done: DoneFunc(func(_ *Waiter, err error) { after <- err })}, epoch, r.End(), all, time.Now().Add(time.Minute).UnixMilli())
		select {
		case err := <-before:
			t.Fatalf("acks=all %t: answered before the record is durable: %v", all, err)
		case err := <-after:
			t.Fatalf("acks=all %t: answered before the record is durable: %v", all, err)
		case <-time.After(20 * time.Millisecond):
		}
		open()
		if err := errors.Join(outcome(t, before), outcome(t, after)); err != nil {
			t.Errorf("acks=all %t: %v", all, err)
		}
		open = c.shut()
		_, lost := c.append(r, 1, all)
		renew(2)
		if err := outcome(t, lost); !errors.Is(err, ErrNotLeader) {
			t.Errorf("acks=all %t: another node may have led in between: %v", all, err)
		}
		open()
	}
}
