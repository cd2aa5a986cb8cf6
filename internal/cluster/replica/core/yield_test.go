package core

import (
	"slices"
	"testing"
)

// cutOffLeader returns node 1 as the leader of nodes 2 and 3, which it has last heard at 1,000 ms. Node 3 has more of the log.
func cutOffLeader(change func(v *View)) *Leader {
	v := &View{Leader: 1, LeaderEpoch: 1, ISR: []int32{1, 2, 3}, MinISR: 2, Yields: true,
		Members: []Member{{ID: 1, BrokerEpoch: 1}, {ID: 2, BrokerEpoch: 2}, {ID: 3, BrokerEpoch: 3}}}
	change(v)
	c := NewLeader(1, v, &testLineage{end: 10, epoch: 1}, 10, 0, 1000)
	for id := int32(2); id <= 3; id++ {
		c.Connected(id, int64(id), 0, 1000)
		c.Ack(id, int64(id), 1, int64(id), 1000)
	}
	return c
}

// firstProposal checks the ISR every 100 ms until the leader proposes something. A follower in heard keeps answering.
func firstProposal(t *testing.T, c *Leader, heard ...int32) (p *Proposal, silenceMs int64) {
	t.Helper()
	for now := int64(1000); now < 20_000; now += 100 {
		for _, id := range heard {
			c.Heard(id, now, now)
		}
		if p := c.Propose(now); p != nil {
			return p, now - 1000
		}
	}
	t.Fatal("nothing is proposed")
	return nil, 0
}

func TestYieldsToTheLongestLogAndWithdraws(t *testing.T) {
	c := cutOffLeader(func(*View) {})
	p, ms := firstProposal(t, c)
	if !p.Yield || p.To != 3 || p.Withdrawn || ms != CutOffMs+100 || c.HandOver(2, 6100) {
		t.Fatalf("after %d ms: %+v", ms, p)
	}
	c.Heard(3, 6200, 6200)
	if again := c.Propose(6200); again != p || !p.Withdrawn || !c.MayBeReplaced() || c.AckLimit() != 3 {
		t.Fatalf("when the successor answers: %+v, acks=1 up to %d", again, c.AckLimit())
	}
}

func TestLeaderShrinksIfYieldingCannotHelp(t *testing.T) {
	for name, tt := range map[string]struct {
		change func(v *View)
		heard  []int32
		ms     int64
	}{
		"one replica is enough":      {change: func(v *View) { v.MinISR = 1 }, ms: silentMs},
		"the others are too few":     {change: func(v *View) { v.Members[2].Away = true }, ms: silentMs},
		"another one is catching up": {change: func(v *View) { v.ISR = []int32{1, 2} }, heard: []int32{3}, ms: CutOffMs},
	} {
		if p, ms := firstProposal(t, cutOffLeader(tt.change), tt.heard...); p.Yield || !slices.Equal(p.ISR, []int32{1}) || ms != tt.ms+100 {
			t.Errorf("%s: after %d ms: %+v", name, ms, p)
		}
	}
}

// The next leader would not know that a replica has lost records (R8).
func TestLostReplicaLeavesBeforeAYield(t *testing.T) {
	c := cutOffLeader(func(*View) {})
	c.Propose(3000)
	c.Ready(3, 3, 1, Refusal{LastEpoch: 1, End: 1, LogEnd: 1}, 0, 3000)
	if p := c.Propose(7000); p.Yield || !slices.Equal(p.ISR, []int32{1, 2}) || !slices.Equal(p.Lost, []int32{3}) {
		t.Errorf("%+v", p)
	}
}

// The race: a damaged leader resigns, a follower restarts, and the new view arrives before the refusal that names the follower's old process.
func TestResignsAgainInANewerView(t *testing.T) {
	c := cutOffLeader(func(*View) {})
	c.Resign(false)
	p := c.Propose(1000)
	next := *c.view
	next.Members = slices.Clone(next.Members)
	next.Members[2].BrokerEpoch = 9
	c.Follow(&next, 1000)
	c.Rejected(p)
	if p = c.Propose(1000); p == nil || !p.Resign {
		t.Fatalf("the damaged leader proposes %+v", p)
	}
	c.Rejected(p)
	if p = c.Propose(1000); p != nil {
		t.Errorf("after a refusal in the same view it proposes %+v", p)
	}
}
