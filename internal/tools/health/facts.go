package health

import (
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

// Facts is what was read from a cluster.
type Facts struct {
	Now        time.Time // when it was read
	ClusterID  string
	Controller int32 // -1: none
	Nodes      map[int32]*Node
	Quorum     *Quorum         // nil if the cluster does not report it
	VoterEnds  map[int32]int64 // ends of the metadata log on voters and observers, as the controller knows them
	Topics     int
	// Partitions have Topic, Partition, Internal, Leader, LeaderEpoch, Replicas and ISR set, and are sorted by topic and partition.
	// AddOutlines appends the hidden ones.
	Partitions []Partition
	Operations []Operation            // in ascending order of their ids; nil if the cluster has none, or does not report them
	Apart      []chronikapi.NodeState // the nodes that are cordoned, drained or removed
	Healing    []chronikapi.Healing   // the controller's decisions on the nodes that are down
	MinISR     map[string]int         // min.insync.replicas by topic; nil if it is not readable
	// Gap is set if Partitions may be incomplete.
	Gap *Gap
	// Unread has the cause of each read that failed, by what is missing, in the plural.
	Unread map[string]string
	// Witnesses are answers of nodes from after the tool has given up on the unreachable ones.
	Witnesses []*chronikapi.NodeInfoResponse
	// Later are answers of nodes from when they have had time to reconnect. They are read only if SuspectsLinks.
	Later []*chronikapi.NodeInfoResponse
	// Transactions are those that have been open for longer than LongTransaction.
	Transactions []OpenTransaction
	// Mirrors is nil if the cluster has none, or does not report them.
	Mirrors []Mirror
	// Store is nil if no node has one, or the cluster does not report it.
	Store *Store
	// Trash is the size of the deleted topics that can be restored, of all replicas together. It is read only if a disk is nearly full.
	Trash struct {
		Topics int
		Bytes  int64
	}
}

// NewFacts returns empty facts.
func NewFacts() *Facts { return &Facts{Now: time.Now(), Controller: -1, Nodes: map[int32]*Node{}} }

// Node returns the entry of a node, and creates one in state Missing if there is none.
func (f *Facts) Node(id int32) *Node {
	n, ok := f.Nodes[id]
	if !ok {
		n = &Node{ID: id, State: Missing, RTTMs: -1, MetadataOffset: -1, MetadataLag: -1, UsedBytes: -1, FreeBytes: -1, TotalBytes: -1,
			UptimeMs: -1, ImageOffset: -1, HashOffset: -1}
		f.Nodes[id] = n
	}
	return n
}

// up reports whether a node works for the cluster.
func (f *Facts) up(id int32) bool {
	n := f.Node(id)
	return n.State == Up || n.Running
}

// lostDisk reports whether a node has no disk with which it could come back.
func (f *Facts) lostDisk(id int32) bool {
	return f.Quorum != nil && slices.Contains(f.Quorum.LostDisks, id)
}

// seenAs lists the nodes that report another node to be in a state.
func (f *Facts) seenAs(id int32, state string) (by []int32) {
	for _, other := range f.ids() {
		if info := f.Nodes[other].Info; info != nil {
			for _, p := range info.Peers {
				if p.NodeID == id && p.State == state {
					by = append(by, other)
					break
				}
			}
		}
	}
	return by
}

// refused reports whether other nodes refuse the disk of a node.
func (f *Facts) refused(id int32) bool {
	return len(f.seenAs(id, chronikapi.PeerBanned))+len(f.seenAs(id, chronikapi.PeerMoved))+len(f.seenAs(id, chronikapi.PeerSnapshot)) > 0 ||
		!f.up(id) && len(f.seenAs(id, chronikapi.PeerRefuses)) > 0
}
