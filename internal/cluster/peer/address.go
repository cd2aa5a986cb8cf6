package peer

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
)

// addresses returns where to dial a node, the most likely address first (H2). The one that the node announces is among them only if none is
// stored, or the node has later metadata than this one. Following every announcement would let a process on a copy of a disk replace the
// node before the copy is detected.
func (m *Mesh) addresses(id int32) []string {
	var announced string
	var offset int64
	m.mu.Lock()
	if in := m.inbound[id]; in != nil {
		announced, offset = in.peer.Address, in.peer.Offset
	}
	likely := m.state(id).answered
	m.mu.Unlock()
	all := []string{m.o.Addr(id), m.o.Configured(id)}
	if announced != "" && (all[0] == "" || offset > m.o.Hello().Offset) {
		all = append(all, announced)
	}
	if slices.Contains(all, announced) && announced != "" {
		likely = announced
	}
	if slices.Contains(all, likely) {
		all = slices.Insert(all, 0, likely)
	}
	return Dialable(all...)
}

// Dialable returns the distinct addresses in their order, without empty ones and wildcards (H1). Only if there is nothing else, a wildcard
// stays: it leads to this machine, which is right for a cluster on one machine.
func Dialable(addresses ...string) []string {
	var all []string
	wildcard := ""
	for _, a := range addresses {
		switch {
		case a == "" || slices.Contains(all, a):
		case !Wildcard(a):
			all = append(all, a)
		case wildcard == "":
			wildcard = a
		}
	}
	if all == nil && wildcard != "" {
		return []string{wildcard}
	}
	return all
}

// Wildcard reports whether the host of an address stands for all addresses of a machine, like 0.0.0.0.
func Wildcard(address string) bool {
	host, _, err := net.SplitHostPort(address)
	return err == nil && net.ParseIP(host).IsUnspecified()
}

// place is where this node has reached a process.
type place struct {
	nonce   uint64
	address string // as dialed
	socket  string // IP address and port, because a name may lead elsewhere later
}

// refusedWhereReached reports whether a failed dial proves that the process that was last reached has ended. If the refusal came from
// another place, it dials the right one.
func (m *Mesh) refusedWhereReached(ctx context.Context, node int32, err error) bool {
	m.mu.Lock()
	s := m.state(node)
	at, ended := s.reached, s.ended
	m.mu.Unlock()
	if ended || at.socket == "" || !refusedDial(err) {
		return ended
	}
	var op *net.OpError
	if errors.As(err, &op) && op.Addr != nil && op.Addr.String() == at.socket {
		return true
	}
	nc, err := m.o.Dial(ctx, at.socket)
	if err == nil {
		_ = nc.Close()
	}
	return refusedDial(err)
}

// checkRelease refuses a process of an earlier release that was found only at its configured address: it cannot show that it has moved with
// its disk.
func (m *Mesh) checkRelease(own, other *Hello, address string) error {
	id := other.Member.NodeID
	stored := m.o.Addr(id)
	if other.Marks != nil || own.Founding || other.Founding || stored == "" || Wildcard(stored) ||
		address == stored || other.Address == stored || other.Offset > own.Offset && address == other.Address {
		return nil
	}
	return &Refusal{Code: RefusedMoved, Text: fmt.Sprintf("node %d has moved from %s to %s, which its version %s does not support: upgrade it", id, stored, address, other.Version)}
}
