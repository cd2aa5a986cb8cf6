package classic

import "fmt"

// Check returns an error if an invariant of the group is violated. Simulations call it after every step.
func (g *Group) Check() error {
	joining, supported := 0, map[string]int{}
	for id, mem := range g.members {
		if mem.join != nil {
			joining++
		}
		for _, p := range mem.protocols {
			supported[p.Name]++
		}
		if !mem.session.Armed() && mem.join == nil && mem.sync == nil {
			return fmt.Errorf("member %s in state %v has no session and does not wait", id, g.state)
		}
		if mem.instanceID != "" && g.static[mem.instanceID] != id {
			return fmt.Errorf("instance %s is %s, not %s", mem.instanceID, g.static[mem.instanceID], id)
		}
	}
	switch {
	case joining != g.joining:
		return fmt.Errorf("%d members wait to join, %d are counted", joining, g.joining)
	case len(supported) != len(g.supported):
		return fmt.Errorf("protocols %v, counted %v", supported, g.supported)
	case (len(g.members) == 0) != (g.leader == "") || (g.leader != "" && g.members[g.leader] == nil):
		return fmt.Errorf("leader %q of %d members", g.leader, len(g.members))
	case g.state == Empty && len(g.members) > 0, (g.state == Stable || g.state == CompletingRebalance) && len(g.members) == 0:
		return fmt.Errorf("state %v with %d members", g.state, len(g.members))
	case g.state == PreparingRebalance && !g.joinTimer.Armed():
		return fmt.Errorf("generation %d waits for joins without a timeout", g.generation)
	case g.state != PreparingRebalance && joining > 0:
		return fmt.Errorf("joins wait in state %v", g.state)
	case g.state == CompletingRebalance && len(g.pendingSync) > 0 && !g.syncTimer.Armed():
		return fmt.Errorf("generation %d waits for syncs without a timeout", g.generation)
	}
	return nil
}
