package health

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// StopCheck reports whether the cluster can spare a node: whether, without it, all partitions have a leader and accept writes, and the
// metadata can change. If that is unknown, the answer is no.
type StopCheck struct {
	Node    int32 `json:"node"`
	CanStop bool  `json:"canStop"`
	// Reasons describe what the cluster lacks.
	Reasons []string `json:"reasons"`
	// Lasting is set if waiting will not help, because the cause is the configuration of the topics or the cluster.
	Lasting bool `json:"lasting"`
}

// CanStop checks whether the cluster can spare a node.
func (s *Status) CanStop(id int32) StopCheck {
	c := StopCheck{Node: id, Reasons: []string{}}
	s.spareKnown(&c)
	if s.Finding(NodeWALDamaged, id) != nil {
		c.add(false, "node %d has damage in its write-ahead log, and may not start again", id)
	}
	s.spareChecked(&c)
	s.spareVoter(&c)
	s.spareReplicas(&c)
	c.CanStop = len(c.Reasons) == 0
	return c
}

func (c *StopCheck) add(lasting bool, format string, args ...any) {
	c.Reasons, c.Lasting = append(c.Reasons, fmt.Sprintf(format, args...)), c.Lasting || lasting
}

// spareKnown checks that nothing is unknown that the answer depends on.
func (s *Status) spareKnown(c *StopCheck) {
	if s.Gap != nil {
		c.add(s.Gap.Denied, "%s", s.Gap.Text)
	}
	for i := range s.Nodes {
		if n := &s.Nodes[i]; n.Running && n.ID != c.Node {
			c.add(false, "node %d cannot be reached from here at its advertised address %s", n.ID, n.Address)
		}
		if id := s.Nodes[i].ID; id != c.Node && s.Finding(NodeStalled, id) != nil {
			c.add(false, "node %d makes no progress", id)
		}
	}
}

// spareVoter checks that a majority of the voters remains.
func (s *Status) spareVoter(c *StopCheck) {
	if s.Quorum == nil || len(s.Quorum.Voters) == 0 {
		c.add(false, "the metadata voters are not known yet")
		return
	}
	left, need := 0, len(s.Quorum.Voters)/2+1
	var away []int32
	for _, v := range s.Quorum.Voters {
		if v == c.Node {
			continue
		}
		if s.votes(v) {
			left++
		} else {
			away = append(away, v)
		}
	}
	if left >= need {
		return
	}
	text := fmt.Sprintf("the metadata would have %s and needs %d", Plural(left, "voter"), need)
	if len(away) == 0 {
		c.add(true, "%s: a cluster of three nodes or more can spare one", text)
		return
	}
	c.add(false, "%s (%s away or behind)", text, nodesAre(away))
}

// votes reports whether the vote of a node counts now.
func (s *Status) votes(id int32) bool {
	i := slices.IndexFunc(s.Nodes, func(n Node) bool { return n.ID == id })
	if i < 0 || s.Nodes[i].State != Up && !s.Nodes[i].Running {
		return false
	}
	for _, code := range []Code{NodeRefused, NodeLagging, NodeMetadataDamaged} {
		if s.Finding(code, id) != nil {
			return false
		}
	}
	return true
}

// shortage is what several partitions would lack.
type shortage struct{ has, needs int }

// spareReplicas checks that each partition keeps enough in-sync replicas.
func (s *Status) spareReplicas(c *StopCheck) {
	var single, strict, unknown []string
	short, away := map[shortage]int{}, map[int32]bool{}
	all := s.AllPartitions()
	for i := range all {
		p := &all[i]
		if !slices.Contains(p.Replicas, c.Node) || slices.Contains(p.Adding, c.Node) && !slices.Contains(p.ISR, c.Node) {
			continue
		}
		name, replicas := p.name(), len(p.Replicas)-len(p.Adding)
		left := len(p.Live)
		if slices.Contains(p.Live, c.Node) {
			left--
		}
		switch {
		case replicas == 1:
			single = append(single, name)
		case p.MinISR < 0:
			unknown = append(unknown, name)
		case p.MinISR >= replicas:
			strict = append(strict, name)
		case left < max(p.MinISR, 1):
			short[shortage{left, max(p.MinISR, 1)}]++
			for _, r := range p.Replicas {
				if r != c.Node && !slices.Contains(p.Live, r) {
					away[r] = true
				}
			}
		}
	}
	if n := len(single); n > 0 {
		c.add(true, "%s no replica on another node: %s", have(n), some(single))
	}
	if n := len(strict); n > 0 {
		c.add(true, "min.insync.replicas needs all replicas of %s: %s", Plural(n, "partition"), some(strict))
	}
	if n := len(unknown); n > 0 {
		c.add(false, "min.insync.replicas of %s is not known yet", Plural(n, "partition"))
	}
	for _, x := range slices.SortedFunc(maps.Keys(short), func(a, b shortage) int { return 10*(a.has-b.has) + a.needs - b.needs }) {
		text := fmt.Sprintf("%s would have %s and need %d", Plural(short[x], "partition"), Plural(x.has, "in-sync replica"), x.needs)
		if len(away) > 0 {
			text += " (" + nodesAre(slices.Sorted(maps.Keys(away))) + " not in sync)"
		}
		c.add(false, "%s", text)
	}
}

func have(partitions int) string {
	if partitions == 1 {
		return "1 partition has"
	}
	return fmt.Sprintf("%d partitions have", partitions)
}

// nodesAre returns "node 4 is" or "nodes 3, 4 are".
func nodesAre(ids []int32) string {
	if len(ids) == 1 {
		return nodeNames(ids) + " is"
	}
	return nodeNames(ids) + " are"
}

// Text returns the reasons as one sentence, "" if there are none.
func (c *StopCheck) Text() string { return strings.Join(c.Reasons, "; ") }
