package admission

import (
	"net"
	"slices"
	"strconv"

	"github.com/chronik-io/chronik/internal/cluster/founding"
	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/uuid"
)

// Nodes maintains a connection to each member of the cluster in the metadata.
type Nodes struct {
	self    int32
	genesis *founding.Genesis
	log     *metalog.Log
	mesh    *peer.Mesh
}

// NewNodes returns a Nodes for the cluster that self belongs to.
func NewNodes(self int32, genesis *founding.Genesis, log *metalog.Log, mesh *peer.Mesh) *Nodes {
	return &Nodes{self: self, genesis: genesis, log: log, mesh: mesh}
}

// Connect connects to all nodes of the current image. Call Apply for later ones.
func (n *Nodes) Connect() {
	im := n.log.Image()
	n.follow(im)
	n.mesh.SetPeers(n.others(im))
}

// Apply handles a new metadata image.
func (n *Nodes) Apply(old, cur *metadata.Image, d *metadata.Delta) {
	changed := d == nil || d.Cluster || len(d.Nodes) > 0
	if changed {
		n.follow(cur)
	}
	if changed || !sameBrokers(old, cur) {
		n.mesh.SetPeers(n.others(cur))
	}
}

// follow makes the nodes of an image known to the metadata log, whose leader sends the log to all of them, and ends the connections to those
// that were removed.
func (n *Nodes) follow(im *metadata.Image) {
	var all []metalog.Member
	for m := range im.Nodes() {
		all = append(all, m.Member())
	}
	n.log.SetMembers(all)
	for _, p := range n.mesh.Peers() {
		if im.IsRefused(p.Hello.Member) {
			n.mesh.HangUp(p.Hello.Member, 0) // it learns the reason when it connects again
		}
	}
}

// others returns the nodes to keep connections to: the voters, all members and all brokers.
func (n *Nodes) others(im *metadata.Image) []int32 {
	var ids []int32
	add := func(id int32) {
		if id != n.self && !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
	}
	for _, v := range n.log.Status().Voters.Members {
		add(v.NodeID)
	}
	for m := range im.Nodes() {
		add(m.ID)
	}
	for b := range im.Brokers() { // below metadata.version 1, brokers need not be nodes
		add(b.ID)
	}
	return ids
}

// sameBrokers reports whether two images have the same broker incarnations.
func sameBrokers(a, b *metadata.Image) bool {
	if a.BrokerCount() != b.BrokerCount() {
		return false
	}
	for x := range b.Brokers() {
		if y := a.Broker(x.ID); y != x && (y == nil || y.Epoch != x.Epoch || y.Fenced != x.Fenced) {
			return false
		}
	}
	return true
}

// Address returns the address of a node's listener in an image: as registered, else as admitted, else as recorded in the genesis; "" if it
// is unknown. It skips wildcards, which earlier releases have registered (H1).
func (n *Nodes) Address(im *metadata.Image, id int32, listener string) string {
	var stored []string
	add := func(endpoints []metadata.Endpoint) {
		for _, e := range endpoints {
			if e.Listener == listener {
				stored = append(stored, net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port))))
			}
		}
	}
	m := im.Node(id)
	if b := im.Broker(id); b != nil && (m == nil || b.DiskID == m.DiskID) {
		add(b.Endpoints)
	}
	if m != nil {
		add(m.Endpoints)
	}
	if f := n.genesis.Find(id); f != nil {
		stored = append(stored, map[string]string{metadata.ListenerWAL: f.WAL, metadata.ListenerRaft: f.Raft}[listener])
	}
	if all := peer.Dialable(stored...); len(all) > 0 {
		return all[0]
	}
	return ""
}

// Disk returns the disk recorded for a node, or zero if the node is unknown.
func (n *Nodes) Disk(id int32) uuid.UUID {
	if m := n.log.Image().Node(id); m != nil {
		return m.DiskID
	}
	return uuid.UUID{}
}
