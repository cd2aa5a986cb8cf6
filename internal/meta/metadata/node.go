package metadata

import (
	"cmp"
	"iter"
	"slices"
	"strconv"

	"github.com/chronik-io/chronik/internal/uuid"
)

// Node is a member of the cluster: a node id with its current disk and its administrative state. Only nodes can register as brokers.
type Node struct {
	ID int32 `json:"id"`
	// DiskID is zero in the entity of a node that was removed.
	DiskID uuid.UUID `json:"diskId"`
	// Endpoints are the addresses at which the node was admitted. Founders have none: their addresses are in the genesis. A
	// registered broker has its current addresses in Broker.Endpoints.
	Endpoints []Endpoint `json:"endpoints,omitempty"`
	// AddedMs is the time of the admission in Unix milliseconds, 0 for founders.
	AddedMs int64 `json:"addedMs,omitempty"`
	// Cordoned nodes get new replicas only if no other node can take them.
	Cordoned bool `json:"cordoned,omitempty"`
	// Draining nodes lead only partitions that no other replica can lead.
	Draining bool `json:"draining,omitempty"`
	// Leaving nodes are being removed: they get no new replicas at all, and lead like draining ones.
	Leaving bool `json:"leaving,omitempty"`
	// RefusedDisks are the disks that this id had before. They stay refused, because the cluster has continued without their data.
	RefusedDisks []uuid.UUID `json:"refusedDisks,omitempty"`

	hash Hash
}

// Member returns the node as a member of the metadata log.
func (n *Node) Member() Voter { return Voter{NodeID: n.ID, DiskID: n.DiskID} }

// Node returns a member of the cluster, or nil. Nodes that were removed are not members.
func (im *Image) Node(id int32) *Node {
	n, ok := im.nodes.Get(brokerIndex(id))
	if !ok {
		return im.cluster.founder(id)
	}
	if n.DiskID.IsZero() {
		return nil
	}
	return n
}

// Nodes returns the members of the cluster sorted by id.
func (im *Image) Nodes() iter.Seq[*Node] {
	var all []*Node
	for n := range walk(im.nodes) {
		if !n.DiskID.IsZero() {
			all = append(all, n)
		}
	}
	for _, f := range im.cluster.Founders {
		if _, changed := im.nodes.Get(brokerIndex(f.NodeID)); !changed {
			all = append(all, im.cluster.founder(f.NodeID))
		}
	}
	slices.SortFunc(all, func(a, b *Node) int { return cmp.Compare(a.ID, b.ID) })
	return slices.Values(all)
}

// IsRefused reports whether the member was removed, or its disk replaced. It stays refused permanently.
func (im *Image) IsRefused(v Voter) bool {
	n, ok := im.nodes.Get(brokerIndex(v.NodeID))
	return ok && slices.Contains(n.RefusedDisks, v.DiskID)
}

// WasRemoved reports whether the id belonged to a removed node and has not been reused.
func (im *Image) WasRemoved(id int32) bool {
	n, ok := im.nodes.Get(brokerIndex(id))
	return ok && n.DiskID.IsZero()
}

// founder returns the node for a founder whose state no event has changed, or nil.
func (c *Cluster) founder(id int32) *Node {
	for _, f := range c.Founders {
		if f.NodeID == id {
			return &Node{ID: id, DiskID: f.DiskID}
		}
	}
	return nil
}

func nodeKey(id int32) string { return "node/" + strconv.Itoa(int(id)) }

func (n *Node) entity() record {
	return newRecord(nodeKey(n.ID), func(w *jsonWriter) {
		w.int("id", int64(n.ID))
		w.uuid("diskId", n.DiskID)
		if len(n.Endpoints) > 0 {
			objects(w, "endpoints", n.Endpoints, appendEndpoint)
		}
		if n.AddedMs != 0 {
			w.int("addedMs", n.AddedMs)
		}
		for _, flag := range []struct {
			name string
			set  bool
		}{{"cordoned", n.Cordoned}, {"draining", n.Draining}, {"leaving", n.Leaving}} {
			if flag.set {
				w.bool(flag.name, true)
			}
		}
		if len(n.RefusedDisks) > 0 {
			w.uuids("refusedDisks", n.RefusedDisks)
		}
	})
}
