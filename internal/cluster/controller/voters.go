package controller

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/placement"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/pause"
)

// Quorum is the metadata log as a set of voters; *metalog.Log is one.
type Quorum interface {
	Status() metalog.Status
	ChangeVoters(ctx context.Context, members []metalog.Member) (offset int64, err error)
}

const (
	votersInterval = 500 * time.Millisecond
	// A member can become a voter only if it has responded within answersWithin and has had the whole log within caughtUpWithin.
	answersWithin  = 2 * time.Second
	caughtUpWithin = 10 * time.Second
	// voterDeadAfter is the silence after which an observer replaces a voter. Restarts take less.
	voterDeadAfter = time.Minute
	// swapAfter is how long an observer has to be ready before it takes a vote from another rack.
	swapAfter = 10 * time.Second
)

// candidate describes a node for the selection of voters.
type candidate struct {
	member  metadata.Voter
	rack    string
	leaving bool // it is removed as soon as it is no voter
	ready   bool // it answers and has the whole log
	dead    bool // it has not answered for a long time
	steady  bool // it has been ready and in service for swapAfter, and its removal has not started
}

// targetVoters returns how many voters a cluster has in the steady state: 1, 3 or 5.
func targetVoters(nodes int) int {
	switch {
	case nodes >= 5:
		return 5
	case nodes >= 3:
		return 3
	}
	return 1
}

// nextVoters returns the voters after the next step towards the target, which differ by one member; nil if
// there is nothing to do, or nothing that can be done now. resign is set if the controller, self, has to hand
// over first, because it never removes itself.
//
// A dead voter is not a reason for fewer voters: it is replaced, or stays. Two are added at a time, so that
// the number is odd again soon. Leaving voters are replaced before they go, dead ones after it: each step then
// needs as few running voters as possible.
//
// While all voters answer, a steady observer is added if that spreads them better over racks (Z1). The next step removes the surplus.
func nextVoters(self metadata.Voter, voters []metadata.Voter, nodes []candidate) (next []metadata.Voter, resign bool) {
	stay, observers := 0, 0
	var ready, steady []metadata.Voter // observers that can become voters
	states := make(map[metadata.Voter]candidate, len(nodes))
	for _, n := range nodes {
		states[n.member] = n
		if n.leaving {
			continue
		}
		stay++
		if slices.Contains(voters, n.member) {
			continue
		}
		if !n.dead {
			observers++
		}
		if n.ready {
			ready = append(ready, n.member)
		}
		if n.steady {
			steady = append(steady, n.member)
		}
	}
	target := targetVoters(stay)
	gone := slices.IndexFunc(voters, func(v metadata.Voter) bool { n, ok := states[v]; return !ok || n.leaving })
	dead := slices.IndexFunc(voters, func(v metadata.Voter) bool { return states[v].dead })
	missing := target - len(voters)
	// A swap ends only if the added voter is then a surplus, which it is not while a fifth one is expected.
	maySwap := len(steady) > 0 && (missing == 0 || missing == 2 && observers == 1) &&
		!slices.ContainsFunc(voters, func(v metadata.Voter) bool { return !states[v].ready })
	racks := spreadOf(nodes)
	remove := -1
	switch {
	case gone >= 0 && states[voters[gone]].dead && len(ready) > 0:
		remove = gone
	case missing < 0, missing == 1 && len(voters) == 4 && observers == 0: // the fifth voter has died on the way
		remove = surplusVoter(self, voters, states, racks)
	case gone >= 0 && len(ready) > 0, missing%2 == 1 && len(ready) > 0, missing > 0 && len(ready) > 1:
		return append(slices.Clone(voters), racks.promoted(voters, ready)), false
	case missing%2 == 0 && dead >= 0 && len(ready) > 0:
		remove = dead
	case maySwap && racks.improves(self, voters, racks.promoted(voters, steady)):
		return append(slices.Clone(voters), racks.promoted(voters, steady)), false
	}
	if remove < 0 {
		return nil, false
	}
	if voters[remove] == self {
		return nil, true
	}
	return slices.Delete(slices.Clone(voters), remove, remove+1), false
}

// surplusVoter returns the index of the voter that goes first when there are too many: one that leaves, else one that does not answer, else one
// of the rack with the most voters. A voter that answers stays for as long as the others need it for a majority.
func surplusVoter(self metadata.Voter, voters []metadata.Voter, states map[metadata.Voter]candidate, racks spread) int {
	answers := func(v metadata.Voter) bool { return v == self || states[v].ready }
	leaves := func(v metadata.Voter) bool { n, ok := states[v]; return !ok || n.leaving }
	answering := 0
	for _, v := range voters {
		if answers(v) {
			answering++
		}
	}
	spare := answering-1 > (len(voters)-1)/2
	for _, goes := range []func(metadata.Voter) bool{
		func(v metadata.Voter) bool { return leaves(v) && !answers(v) },
		func(v metadata.Voter) bool { return leaves(v) && spare },
		func(v metadata.Voter) bool { return states[v].dead },
		func(v metadata.Voter) bool { return !answers(v) },
	} {
		if i := slices.IndexFunc(voters, goes); i >= 0 {
			return i
		}
	}
	return racks.demoted(self, voters)
}

// awaitedObserver returns a node that is down and would have to take the vote of a leaving one, if no other can.
func awaitedObserver(im *metadata.Image, leaving int32) (id int32, ok bool) {
	if n := im.Node(leaving); n == nil || !slices.Contains(im.Voters(), n.Member()) {
		return 0, false
	}
	stay := 0
	for n := range im.Nodes() {
		if n.Leaving {
			continue
		}
		if stay++; slices.Contains(im.Voters(), n.Member()) {
			continue
		}
		if im.InService(n.ID) {
			return 0, false
		}
		id, ok = n.ID, true
	}
	return id, ok && targetVoters(stay) >= len(im.Voters())
}

// members tracks the members of the metadata log while this node is the controller.
type members struct {
	silentSince map[metadata.Voter]time.Time
	readySince  map[metadata.Voter]time.Time // of the members that were ready and in service at the last check
	said        string                       // the last refusal that was logged
}

// candidates returns the nodes of an image with their states.
func (m *members) candidates(im *metadata.Image, st *metalog.Status, now time.Time) []candidate {
	if m.silentSince == nil {
		m.silentSince = map[metadata.Voter]time.Time{}
	}
	var all []candidate
	racks, readySince := placement.RacksOf(im), map[metadata.Voter]time.Time{}
	for n := range im.Nodes() {
		c := candidate{member: n.Member(), rack: racks[n.ID], leaving: n.Leaving && !holdsReplicas(im, n.ID), ready: n.Member() == st.Self}
		for _, f := range st.Followers {
			if f.Member != c.member {
				continue
			}
			answers := now.UnixMilli()-f.LastAckMs < answersWithin.Milliseconds()
			c.ready = answers && !f.Faulty && now.UnixMilli()-f.CaughtUpMs < caughtUpWithin.Milliseconds()
			if answers {
				delete(m.silentSince, c.member)
			} else if since, ok := m.silentSince[c.member]; !ok {
				m.silentSince[c.member] = now
			} else {
				c.dead = now.Sub(since) > voterDeadAfter
			}
		}
		if c.ready && im.InService(n.ID) && !n.Leaving {
			readySince[c.member] = cmp.Or(m.readySince[c.member], now)
			c.steady = now.Sub(readySince[c.member]) >= swapAfter
		}
		all = append(all, c)
	}
	m.readySince = readySince
	return all
}

// keepMembers takes the next step towards the target voter set, and removes nodes that have nothing left to do.
func (c *Controller) keepMembers(ctx context.Context, m *members) error {
	im, st := c.log.Image(), c.quorum.Status()
	if st.Role != metalog.RoleLeader || im.Cluster().MetadataVersion < nodesVersion {
		*m = members{}
		return nil
	}
	next, resign := nextVoters(st.Self, im.Voters(), m.candidates(im, &st, c.now()))
	switch {
	case resign:
		c.logger.Info("handing over, because this node leaves the cluster")
		c.stepDown(ctx)
		return nil
	case next != nil:
		_, err := c.quorum.ChangeVoters(ctx, next)
		switch {
		case errors.Is(err, metalog.ErrBusy): // an earlier change is not committed yet
			return nil
		case err != nil:
			return err
		}
		c.logger.Info("voters changed", "voters", nodeIDs(next))
		return c.keepMembers(ctx, m) // an even number of voters tolerates less than the one before
	}
	return c.removeLeft(ctx, im)
}

// AddVoter admits a node on behalf of a client that has no concept of observers. The disk id may be zero. It does not promote an existing
// member: observers become voters when the cluster needs them.
func (c *Controller) AddVoter(ctx context.Context, v metadata.Voter, endpoints []metadata.Endpoint) error {
	im := c.log.Image()
	if n := im.Node(v.NodeID); n != nil && (v.DiskID.IsZero() || n.DiskID == v.DiskID) {
		if slices.Contains(im.Voters(), n.Member()) {
			return refuse(ErrNodeExists, "Node %d is already a voter.", v.NodeID)
		}
		return refuse(ErrInvalidRequest, "Node %d is an observer. A cluster has 1, 3 or 5 voters, and chooses them itself.", v.NodeID)
	}
	a, err := c.InspectNode(ctx, v.NodeID, endpoints)
	if err != nil {
		return err
	}
	if !v.DiskID.IsZero() && a.DiskID != v.DiskID {
		return refuse(ErrNodeRefused, "Node %d has disk %s, not %s.", v.NodeID, a.DiskID, v.DiskID)
	}
	_, err = c.AddNode(ctx, v.NodeID, endpoints)
	return err
}

// RemoveVoter demotes a voter to an observer after another observer has taken its place. The disk id may be zero. It succeeds if the node
// is already an observer: if the controller itself is to be removed, the next one completes the request. It refuses a change that a swap
// would undo (Z1).
func (c *Controller) RemoveVoter(ctx context.Context, v metadata.Voter) error {
	if c.quorum == nil {
		return refuse(ErrInvalidRequest, "The voters of this cluster cannot change.")
	}
	im, st := c.log.Image(), c.quorum.Status()
	voters := slices.Clone(im.Voters())
	i := slices.IndexFunc(voters, func(x metadata.Voter) bool { return x.NodeID == v.NodeID && (v.DiskID.IsZero() || x == v) })
	if n := im.Node(v.NodeID); i < 0 && n != nil && (v.DiskID.IsZero() || v == n.Member()) {
		return nil
	}
	if i < 0 {
		return refuse(ErrUnknownNode, "Node %d is not a voter.", v.NodeID)
	}
	var m members
	nodes := m.candidates(im, &st, c.now())
	racks, rest := spreadOf(nodes), slices.Delete(slices.Clone(voters), i, i+1)
	promotes := len(voters)%2 == 1 // else its successor votes already
	if promotes {
		var ready []metadata.Voter
		for _, n := range nodes {
			if n.ready && !n.leaving && !slices.Contains(voters, n.member) {
				ready = append(ready, n.member)
			}
		}
		if len(ready) == 0 {
			return refuse(ErrInvalidRequest, "Node %d is one of %d voters, and no observer can take its place. To remove the node from the cluster: "+
				"chronikctl cluster remove-node %d", v.NodeID, len(voters), v.NodeID)
		}
		next := racks.promoted(rest, ready)
		voters, rest = append(voters, next), append(rest, next)
	}
	if _, stays := m.readySince[voters[i]]; stays && racks.improves(st.Self, rest, voters[i]) {
		return refuse(ErrInvalidRequest, "Node %d would get its vote back, because the voters are spread over racks and no observer can take its "+
			"place in rack %q. Add a node there, or remove this one from the cluster: chronikctl cluster remove-node %d",
			v.NodeID, racks.racks[v.NodeID], v.NodeID)
	}
	if promotes {
		if _, err := c.quorum.ChangeVoters(ctx, voters); err != nil {
			return err
		}
	}
	if voters[i] == st.Self {
		c.stepDown(ctx)
		return metalog.ErrNotController // the next controller does the rest
	}
	_, err := c.quorum.ChangeVoters(ctx, rest)
	return err
}

func nodeIDs(voters []metadata.Voter) []int32 {
	ids := make([]int32, len(voters))
	for i, v := range voters {
		ids[i] = v.NodeID
	}
	slices.Sort(ids)
	return ids
}

// runMembers runs keepMembers until ctx is done.
func (c *Controller) runMembers(ctx context.Context) {
	tick := pause.NewTicker(votersInterval)
	defer tick.Stop()
	var m members
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		within, cancel := context.WithTimeout(ctx, 10*votersInterval)
		err := c.keepMembers(within, &m)
		cancel()
		switch {
		case err == nil, errors.Is(err, metalog.ErrNotController), ctx.Err() != nil:
			m.said = ""
		case err.Error() != m.said: // it is retried; a reason is logged once
			m.said = err.Error()
			c.logger.Warn("members of the metadata log not changed yet", "error", err)
		}
	}
}
