package health

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

// linkSilentMs is the silence after which an open connection counts as broken. Nodes ping each other every second.
const linkSilentMs = 5000

// link is a pair of running nodes whose connections do not work.
type link struct {
	ends   [2]int32  // in ascending order
	errs   [2]string // why each end cannot connect to the other, if it has said so
	oneWay bool      // the connection that one of them has opened works
}

func (l *link) joins(id int32) bool { return l.ends[0] == id || l.ends[1] == id }

func (l *link) other(id int32) int32 {
	if l.ends[0] == id {
		return l.ends[1]
	}
	return l.ends[0]
}

// linkOf returns the link between two nodes in a list, to which it is added if necessary.
func linkOf(links *[]link, a, b int32) *link {
	ends := [2]int32{min(a, b), max(a, b)}
	i := slices.IndexFunc(*links, func(l link) bool { return l.ends == ends })
	if i < 0 {
		i, *links = len(*links), append(*links, link{ends: ends})
	}
	return &(*links)[i]
}

// runs reports whether a process of a node is known to run, in service or not.
// Another node's word counts if it has heard from it within some milliseconds.
func (f *Facts) runs(id int32, withinMs int64) bool {
	n := f.Nodes[id]
	return n != nil && (n.State == Up || n.Running || n.Info != nil || heardOf(f.Witnesses, id, withinMs))
}

// heardOf reports whether a node is among those that have answered, or one of them has recently heard from it.
func heardOf(answers []*chronikapi.NodeInfoResponse, id int32, withinMs int64) bool {
	return slices.ContainsFunc(answers, func(a *chronikapi.NodeInfoResponse) bool {
		return a.NodeID == id || slices.ContainsFunc(a.Peers, func(p chronikapi.Peer) bool {
			open := p.State == chronikapi.PeerConnected || p.State == chronikapi.PeerHalf
			return p.NodeID == id && open && p.HeardMsAgo >= 0 && p.HeardMsAgo <= withinMs
		})
	})
}

// linksIn returns the links that are broken according to some answers. Nodes with a disk that others refuse have findings of their own.
func (f *Facts) linksIn(answers []*chronikapi.NodeInfoResponse) (links []link) {
	member := map[int32]bool{}
	for id := range f.Nodes {
		member[id] = heardOf(answers, id, heardWithinMs) && !f.refused(id) && !f.lostDisk(id) && len(f.seenAs(id, chronikapi.PeerEmpty)) == 0
	}
	for _, a := range answers {
		for _, p := range a.Peers {
			silent := p.HeardMsAgo > linkSilentMs
			if !member[a.NodeID] || !member[p.NodeID] || p.State == chronikapi.PeerConnected && !silent {
				continue
			}
			l := linkOf(&links, a.NodeID, p.NodeID)
			l.oneWay = l.oneWay || p.State == chronikapi.PeerHalf && !silent
			l.errs[slices.Index(l.ends[:], a.NodeID)] = p.Error
		}
	}
	return links
}

// SuspectsLinks reports whether a link between running nodes seems broken. It may only be about to connect, so it becomes a finding only
// if Facts.Later confirms it.
func (f *Facts) SuspectsLinks() bool { return len(f.linksIn(f.Witnesses)) > 0 }

// brokenLinks returns the links that were broken both times that the nodes were asked, and those on which a leader's follower is silent.
func (f *Facts) brokenLinks() []link {
	before := f.linksIn(f.Witnesses)
	links := slices.DeleteFunc(f.linksIn(f.Later), func(l link) bool {
		return !slices.ContainsFunc(before, func(b link) bool { return b.ends == l.ends })
	})
	for _, t := range f.troubles() {
		// A follower that was down for some of that time had another reason to be silent.
		if follower := f.Nodes[t.Peer]; t.Cause == chronikapi.TroubleCutOff && f.runs(t.NodeID, heardWithinMs) && follower != nil && follower.State == Up &&
			(follower.UptimeMs < 0 || follower.UptimeMs > t.ForMs) {
			linkOf(&links, t.NodeID, t.Peer)
		}
	}
	slices.SortFunc(links, func(a, b link) int { return slices.Compare(a.ends[:], b.ends[:]) })
	return links
}

// controllerLink returns the link between a fenced node and the controller, if the controller does not hear from it although others do. The
// fence confirms that this has lasted. A refused connection does not count: the node may have started since.
func (f *Facts) controllerLink(id, controller int32) []link {
	for _, w := range f.Witnesses {
		for _, p := range w.Peers {
			silent := p.HeardMsAgo > 2*heardWithinMs || p.State == chronikapi.PeerUnreachable
			if w.NodeID == controller && p.NodeID == id && silent && f.runs(id, heardWithinMs) {
				return []link{{ends: [2]int32{min(id, controller), max(id, controller)}, errs: [2]string{p.Error}}}
			}
		}
	}
	return nil
}

// of returns the broken links of a node.
func (x *faults) of(id int32) []link {
	return slices.DeleteFunc(slices.Clone(x.links), func(l link) bool { return !l.joins(id) })
}

// take returns the broken links of a node, and removes them.
func (x *faults) take(id int32) []link {
	links := x.of(id)
	x.links = slices.DeleteFunc(x.links, func(l link) bool { return l.joins(id) })
	return links
}

// judgeLinks reports the broken links. Those that have a node in common are one finding, because that node is the likely cause.
func (s *Status) judgeLinks(x *faults) {
	for len(x.links) > 0 {
		count, id := map[int32]int{}, x.links[0].ends[0]
		for _, l := range x.links {
			for _, end := range l.ends {
				if count[end]++; count[end] > count[id] {
					id = end
				}
			}
		}
		links := x.take(id)
		s.add(Finding{Code: LinkBroken, Severity: Degraded, Cause: chronikapi.TroubleCutOff, Nodes: append([]int32{id}, others(id, links)...),
			Text: describeLinks(id, links), Next: checkLinks(id, links)})
	}
}

func others(id int32, links []link) (ids []int32) {
	for i := range links {
		ids = append(ids, links[i].other(id))
	}
	return ids
}

// direction returns who cannot connect to whom, if all of a node's links fail in the same direction only.
func direction(id int32, links []link) (from, to []int32) {
	in, out := true, true
	for _, l := range links {
		own := slices.Index(l.ends[:], id)
		in = in && l.oneWay && l.errs[own] == "" && l.errs[1-own] != ""
		out = out && l.oneWay && l.errs[own] != "" && l.errs[1-own] == ""
	}
	switch {
	case in:
		return others(id, links), []int32{id}
	case out:
		return []int32{id}, others(id, links)
	}
	return nil, nil
}

// describeLinks returns a clause about the broken links of a node, with one of their errors.
func describeLinks(id int32, links []link) string {
	text := fmt.Sprintf("node %d is cut off from %s", id, nodeNames(others(id, links)))
	if from, to := direction(id, links); from != nil {
		text = fmt.Sprintf("%s cannot connect to %s, although the other direction works", nodeNames(from), nodeNames(to))
	} else if !slices.ContainsFunc(links, func(l link) bool { return !l.oneWay }) {
		text += " in one direction"
	}
	for _, l := range links {
		if err := cmp.Or(l.errs[0], l.errs[1]); err != "" {
			return fmt.Sprintf("%s (%s)", text, err)
		}
	}
	return text
}

// checkLinks returns the next step for the broken links of a node.
func checkLinks(id int32, links []link) string {
	if from, to := direction(id, links); from != nil {
		return fmt.Sprintf("check names, routes and firewalls from %s to the wal and raft ports of %s", nodeNames(from), nodeNames(to))
	}
	return fmt.Sprintf("check names, routes and firewalls between node %d and %s, for the wal and raft ports", id, nodeNames(others(id, links)))
}
