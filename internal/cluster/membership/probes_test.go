package membership

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestProbesAreHeldOnlyWhileNothingIsNew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startInMemory(t)
		claim := wait(t, c.claims)
		settled(t, c.nodes[:], claim)
		leader, follower := int(claim.NodeID-1), int(claim.NodeID)%3
		m, sent := c.nodes[leader], &c.wires[leader].sent
		justHeld := func() { time.Sleep(time.Until(time.Now().Truncate(probeEvery).Add(probeEvery + 200*time.Millisecond))) }

		justHeld()
		before := sent.Load()
		time.Sleep(10 * probeEvery)
		if n := sent.Load() - before; n != 2*10 {
			t.Errorf("%d probes to two followers in 10 intervals", n)
		}

		began := time.Now()
		if err := m.claim(); err != nil || time.Since(began) > 0 {
			t.Errorf("an entry was committed after %v: %v", time.Since(began), err)
		}
		time.Sleep(2 * raftConfig("").CommitTimeout)
		if got, want := c.nodes[follower].raft.CommitIndex(), m.raft.LastIndex(); got != want {
			t.Errorf("the follower has committed %d, want %d", got, want)
		}

		for _, noticedBy := range []func(){m.Probe, func() { time.Sleep(heartbeatTimeout / 5) }} { // or by a failed heartbeat
			justHeld()
			c.stop(follower)
			noticedBy()
			synctest.Wait()
			c.start(follower)
			time.Sleep(2 * redialEvery)
			if got := c.nodes[follower].Claim(); got != claim {
				t.Errorf("a restarted follower has the claim %+v, want %+v", got, claim)
			}
			time.Sleep(probeEvery) // heartbeats end their backoff
		}
	})
}
