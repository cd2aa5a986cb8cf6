package replica

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/uuid"
)

// committed returns a topic on nodes 1 and 2 with one record, of which both know that it is committed.
func (n *network) committed(id byte, value string) uuid.UUID {
	n.t.Helper()
	topic := n.topic(fmt.Sprint("t", id), id, 1, 2)
	if err := <-n.produce(n.replica(1, topic), value, true); err != nil {
		n.t.Fatal(err)
	}
	n.until("the follower has the high watermark", func() bool { return n.replica(2, topic).HighWatermark() == 1 })
	return topic
}

// A leader that restarts below the minimum ISR cannot advance its high watermark, so it has to find the one that it had.
func TestHighWatermarkSurvivesBelowMinISR(t *testing.T) {
	n := newNetwork(t, 2)
	id := n.committed(7, "v")
	n.stop(2)
	n.until("the ISR is without node 2", func() bool { return !n.replica(1, id).enoughISR() })
	(&saver{set: n.nodes[1].set}).saveDue(time.Now())
	if !n.replica(1, id).log.HighWatermarkSaved() {
		t.Error("the high watermark is not saved at once")
	}
	n.stop(1)
	n.start(1)
	if hw := n.replica(1, id).log.HighWatermark(); hw != 1 {
		t.Errorf("high watermark %d after the restart", hw)
	}
}

// A follower may be the only replica that returns.
func TestFollowerSavesWhenItStops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t, 2)
		id := n.committed(7, "v")
		(&saver{set: n.nodes[2].set}).saveRest() // the network stops a store together with its set; a node stops it later
		n.stop(2)
		n.stop(1)
		n.start(2)
		if l := n.replica(2, id).log; l.HighWatermark() != 1 || l.RecoveredEnd() != 1 || !l.HighWatermarkSaved() {
			t.Errorf("high watermark %d of %d after the restart, saved: %v", l.HighWatermark(), l.RecoveredEnd(), l.HighWatermarkSaved())
		}
	})
}

func TestHighWatermarkIsSavedOnlyWhenIdle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t, 2)
		id := n.committed(7, "v")
		saved := func(node int32) bool { return n.replica(node, id).log.HighWatermarkSaved() }
		for range 3 {
			time.Sleep(saveIdle - savePeriod)
			if saved(1) || saved(2) {
				t.Fatal("saved while the partition is written")
			}
			if err := <-n.produce(n.replica(1, id), "v", true); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(saveIdle + 2*savePeriod)
		if !saved(1) || !saved(2) {
			t.Errorf("saved on the leader: %v, on the follower: %v", saved(1), saved(2))
		}
	})
}

func TestSavesAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t, 2)
		var logs []*partition.Log
		for id := range byte(3) {
			logs = append(logs, n.replica(1, n.committed(id+7, strings.Repeat("v", 100))).log)
		}
		count := func() (saved int) {
			for _, l := range logs {
				if l.HighWatermarkSaved() {
					saved++
				}
			}
			return saved
		}
		v, now := &saver{set: n.nodes[1].set}, time.Now()
		if written := v.save(logs, 1); written < 100 || count() != 1 {
			t.Fatalf("%d saved with %d bytes, although the first one exceeds the limit", count(), written)
		}
		v.saveDue(now)
		v.debt = saveBytes + 1
		if v.saveDue(now.Add(saveIdle)); count() != 1 {
			t.Fatalf("%d saved before the excess of the last period is paid for", count())
		}
		if v.saveDue(now.Add(saveIdle + savePeriod)); count() != 3 {
			t.Errorf("%d saved in the next period", count())
		}
	})
}
