package controller

import (
	"context"
	"errors"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/uuid"
)

// nodesVersion is the first metadata.version in which nodes join and leave.
const nodesVersion = 1

// maxClockDifference is how far the clock of a new node may differ from the controller's. Retention and the
// timestamps of records depend on it.
const maxClockDifference = 5 * time.Second

// Applicant describes a process that wants to join the cluster, as reported on its wal port.
type Applicant struct {
	NodeID int32
	DiskID uuid.UUID
	// ClusterID is empty if the process is waiting to be admitted.
	ClusterID string
	Version   string
	// MetadataVersion is the highest metadata.version that it supports.
	MetadataVersion int32
	// ClockAheadMs is how far its clock is ahead of the controller's.
	ClockAheadMs int64
	// Advertised are the addresses that it reports, and with which it will register.
	Advertised []metadata.Endpoint
	// Endpoints are its addresses until then: those that the operator gave, and otherwise the advertised ones. InspectNode sets them.
	Endpoints []metadata.Endpoint
	// FreeBytes and TotalBytes describe its disk. They are 0 if unknown.
	FreeBytes, TotalBytes int64
	DiskFull              bool
	// StoreURL is its store.url, "" for none, and nil if its release does not report it.
	StoreURL *string
	// Rack is its broker.rack, likewise.
	Rack *string
	// ReachedBy are the other nodes that reach it at its wal address, and UnreachedBy those that do not.
	ReachedBy, UnreachedBy []int32
}

// InspectNode queries the identity of the process at a node's wal address, and returns an error if it cannot join. It changes nothing.
// endpoints may be nil for a member of the cluster whose addresses have not changed.
func (c *Controller) InspectNode(ctx context.Context, id int32, endpoints []metadata.Endpoint) (Applicant, error) {
	im := c.log.Image()
	if v := im.Cluster().MetadataVersion; v < nodesVersion {
		return Applicant{}, refuse(metadata.ErrVersion, "Nodes cannot join or leave at metadata.version %d."+finalizeHint, v)
	}
	if endpoints == nil {
		n := im.Node(id)
		if n == nil {
			return Applicant{}, refuse(ErrUnknownNode, "Node %d is not a member of the cluster.", id)
		}
		endpoints = EndpointsOf(im, n)
	}
	i := slices.IndexFunc(endpoints, func(e metadata.Endpoint) bool { return e.Listener == metadata.ListenerWAL })
	if i < 0 || id < 0 {
		return Applicant{}, refuse(ErrInvalidRequest, "The id and the wal address of the node are required.")
	}
	address := net.JoinHostPort(endpoints[i].Host, strconv.Itoa(int(endpoints[i].Port)))
	if c.inspect == nil {
		return Applicant{}, refuse(ErrNodeUnreachable, "This node cannot reach other nodes.")
	}
	a, err := c.inspect(ctx, id, address)
	if err != nil {
		return a, refuse(ErrNodeUnreachable, "Node %d does not answer at %s: %v. Start it there on an empty directory.", id, address, err)
	}
	a.Endpoints = slices.Clone(a.Advertised)
	for _, e := range endpoints {
		a.Endpoints = append(slices.DeleteFunc(a.Endpoints, func(o metadata.Endpoint) bool { return o.Listener == e.Listener }), e)
	}
	return a, checkApplicant(im, id, address, &a)
}

// checkApplicant returns the reason why a process cannot join as a node.
func checkApplicant(im *metadata.Image, id int32, address string, a *Applicant) error {
	known := im.Node(id)
	switch {
	case a.NodeID != id:
		return refuse(ErrNodeRefused, "The process at %s is node %d, not node %d.", address, a.NodeID, id)
	case known != nil && known.DiskID == a.DiskID:
		return refuse(ErrNodeExists, "Node %d is already a member of the cluster with this disk. To replace it, start the node on an empty directory.", id)
	case a.ClusterID != "" && a.ClusterID != im.Cluster().ID:
		return refuse(ErrNodeRefused, "Node %d belongs to cluster %s. Start it on an empty directory, and if it has a cluster_id, correct that to %s.", id, a.ClusterID, im.Cluster().ID)
	case a.ClusterID != "":
		return refuse(ErrNodeRefused, "Disk %s of node %d is not accepted with its data. Restart the node: it then waits to be added with a new disk id.", a.DiskID, id)
	case a.MetadataVersion < im.Cluster().MetadataVersion:
		return refuse(ErrNodeRefused, "Node %d runs version %s, which supports metadata.version %d; the cluster has %d. Upgrade the node first.",
			id, a.Version, a.MetadataVersion, im.Cluster().MetadataVersion)
	case len(a.UnreachedBy) > 0:
		return refuse(ErrNodeRefused, "Node %d answers at %s, but these nodes cannot reach it: %v. Check names, routes and firewalls there.",
			id, address, a.UnreachedBy)
	case max(a.ClockAheadMs, -a.ClockAheadMs) > maxClockDifference.Milliseconds():
		return refuse(ErrNodeRefused, "The clock of node %d differs by %d ms from the controller's. Synchronize it first.", id, a.ClockAheadMs)
	}
	for n := range im.Nodes() {
		if n.ID == id || !im.InService(n.ID) { // a new node may take over the host of a dead one
			continue
		}
		for _, e := range EndpointsOf(im, n) {
			if e.Listener == metadata.ListenerKafka && slices.ContainsFunc(a.Advertised, e.SameAddress) {
				return refuse(ErrNodeRefused, "Node %d already has the address %s. Give node %d its own with advertise.kafka, and restart it.",
					n.ID, net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port))), id)
			}
		}
	}
	return nil
}

// InspectNewNode is InspectNode for a node that is not a member yet. It refuses the id of a member without asking the process.
func (c *Controller) InspectNewNode(ctx context.Context, id int32, endpoints []metadata.Endpoint) (Applicant, error) {
	if n := c.log.Image().Node(id); n != nil {
		return Applicant{}, memberExists(n)
	}
	return c.InspectNode(ctx, id, endpoints)
}

func memberExists(n *metadata.Node) error {
	return refuse(ErrNodeExists, "Node %d is a member with disk %s. If that disk is lost: chronikctl cluster replace-disk %d", n.ID, n.DiskID, n.ID)
}

// AddNode admits a waiting node as an observer of the metadata log. Of its addresses, only the wal address is required. The node can become
// a voter later; see nextVoters. Nothing is committed until the node has responded.
func (c *Controller) AddNode(ctx context.Context, id int32, endpoints []metadata.Endpoint) (Applicant, error) {
	a, err := c.InspectNewNode(ctx, id, endpoints)
	if err != nil {
		return a, err
	}
	return a, c.propose(ctx, "add node", func(d *draft) error {
		if n := d.image().Node(id); n != nil {
			if n.DiskID == a.DiskID {
				return nil // a retry
			}
			return memberExists(n)
		}
		return d.add(&metadata.NodeAdded{NodeID: id, DiskID: a.DiskID, Endpoints: a.Endpoints, TimestampMs: c.nowMs()})
	})
}

// ReplaceDisk replaces a node's disk with the empty one on which the node is waiting. The old disk is refused from then on. The node keeps
// its replica assignments and copies the data from other nodes. endpoints are its addresses; nil if they have not changed. It refuses
// if the old disk has an only copy for which accepted does not return true; nil accepts no loss.
func (c *Controller) ReplaceDisk(ctx context.Context, id int32, endpoints []metadata.Endpoint, accepted func(metadata.OnlyCopy) bool) (Applicant, error) {
	im := c.log.Image()
	node := im.Node(id)
	if node == nil {
		return Applicant{}, refuse(ErrUnknownNode, "Node %d is not a member of the cluster.", id)
	}
	if endpoints == nil {
		endpoints = EndpointsOf(im, node)
	}
	a, err := c.InspectNode(ctx, id, endpoints)
	if err != nil {
		return a, err
	}
	for {
		err := c.proposeParts(ctx, "replace disk", func(im *metadata.Image) ([]metadata.Event, error) {
			return decideReplacement(im, id, node.DiskID, accepted, &metadata.DiskReplaced{NodeID: id, DiskID: a.DiskID, Endpoints: a.Endpoints, TimestampMs: c.nowMs()})
		})
		if !errors.Is(err, errVotes) {
			return a, err
		}
		rest := slices.DeleteFunc(slices.Clone(c.log.Image().Voters()), func(v metadata.Voter) bool { return v == node.Member() })
		if _, err := c.quorum.ChangeVoters(ctx, rest); err != nil {
			return a, err
		}
	}
}

// errVotes is returned for a disk that is still a voter, or has become one again: keepMembers may have seen it answer a moment ago.
var errVotes = errors.New("the disk is a voter")

// EndpointsOf returns the last known addresses of a node.
func EndpointsOf(im *metadata.Image, n *metadata.Node) []metadata.Endpoint {
	if b := im.Broker(n.ID); b != nil {
		return b.Endpoints
	}
	return n.Endpoints
}

// decideReplacement removes a broker from all ISRs and ELRs, because its old disk never counts again, and then
// replaces the disk.
func decideReplacement(im *metadata.Image, id int32, old uuid.UUID, accepted func(metadata.OnlyCopy) bool, ev *metadata.DiskReplaced) ([]metadata.Event, error) {
	n, b := im.Node(id), im.Broker(id)
	switch {
	case n == nil:
		return nil, refuse(ErrUnknownNode, "Node %d is not a member of the cluster.", id)
	case n.DiskID == ev.DiskID:
		return nil, nil // a retry
	case n.DiskID != old:
		return nil, refuse(ErrNodeExists, "The disk of node %d was replaced by another request.", id)
	case b != nil && !b.Fenced:
		return nil, refuse(ErrDuplicateBroker, "Node %d still runs with disk %s. Retry in a few seconds, or stop that process.", id, old)
	}
	if err := checkLoss(im, n, accepted); err != nil { // before the disk loses its vote
		return nil, err
	}
	if slices.Contains(im.Voters(), n.Member()) {
		return nil, errVotes
	}
	xs := transitions(im, func(p *metadata.Partition) bool { return p.InISR(id) || p.InELR(id) })
	for _, x := range xs {
		x.lose(id)
		x.elect(id)
	}
	return append(append(events(xs), endHeal(im, id, ev.TimestampMs)...), ev), nil
}

// NodeState is the administrative state of a node, as set by an operator.
type NodeState struct{ Cordoned, Draining, Leaving bool }

// SetNodeState changes the state of a node. change receives the current state.
func (c *Controller) SetNodeState(ctx context.Context, id int32, change func(s *NodeState)) error {
	return c.propose(ctx, "change node", func(d *draft) error {
		n := d.image().Node(id)
		if n == nil {
			return refuse(ErrUnknownNode, "Node %d is not a member of the cluster.", id)
		}
		old := NodeState{n.Cordoned, n.Draining, n.Leaving}
		next := old
		if change(&next); next == old {
			return nil
		}
		if next.Leaving && !old.Leaving {
			if err := checkLeaves(d.image(), id); err != nil {
				return err
			}
		}
		return d.add(&metadata.NodeChanged{NodeID: id, Cordoned: next.Cordoned, Draining: next.Draining, Leaving: next.Leaving})
	})
}

// CordonNode stops or resumes the placement of new replicas on a node. It returns ErrOperationConflict instead of resuming it on a node that
// is leaving.
func (c *Controller) CordonNode(ctx context.Context, id int32, cordoned bool) error {
	if n := c.log.Image().Node(id); n != nil && n.Leaving && !cordoned {
		return refuse(ErrOperationConflict, "Node %d is being removed, and gets no new replicas unless that is cancelled.", id)
	}
	return c.SetNodeState(ctx, id, func(s *NodeState) { s.Cordoned = cordoned })
}

// checkLeaves returns an error if the node is the last one that is not leaving.
func checkLeaves(im *metadata.Image, id int32) error {
	for n := range im.Nodes() {
		if n.ID != id && !n.Leaving {
			return nil
		}
	}
	return refuse(ErrInvalidRequest, "Node %d is the last node of the cluster.", id)
}

// RemoveNode removes a node that has no replicas. Its disk is refused from then on. If the node is a voter, another
// one takes its place first; if it is the controller, another node becomes the controller. Both steps continue after an error, on whichever
// node is then the controller; see keepMembers. RemoveNode returns nil when the node is removed.
func (c *Controller) RemoveNode(ctx context.Context, id int32) error {
	im := c.log.Image()
	switch {
	case im.WasRemoved(id): // a retry
		return nil
	case im.Node(id) == nil:
		return refuse(ErrUnknownNode, "Node %d is not a member of the cluster.", id)
	case c.quorum == nil:
		return refuse(ErrInvalidRequest, "The voters of this cluster cannot change.")
	case holdsReplicas(im, id):
		return refuse(ErrBrokerHoldsReplicas, "Node %d holds replicas; move them first.", id)
	}
	if err := c.SetNodeState(ctx, id, func(s *NodeState) { s.Leaving, s.Cordoned = true, true }); err != nil {
		return err
	}
	for {
		if pause.For(ctx, votersInterval/10) != nil {
			return refuse(ErrNodeLeaves, "Node %d is leaving and has not been removed yet.", id)
		}
		if c.log.Image().Node(id) == nil {
			return nil
		}
		if c.quorum.Status().Role != metalog.RoleLeader {
			return metalog.ErrNotController
		}
	}
}

// removeLeft removes the nodes that are leaving and have neither replicas nor a vote.
func (c *Controller) removeLeft(ctx context.Context, im *metadata.Image) error {
	removable := func(im *metadata.Image, n *metadata.Node) bool {
		return n != nil && n.Leaving && !slices.Contains(im.Voters(), n.Member()) && !holdsReplicas(im, n.ID)
	}
	var errs []error
	for n := range im.Nodes() {
		if !removable(im, n) || redirects(im, n.ID, c.nowMs()) {
			continue
		}
		errs = append(errs, c.propose(ctx, "remove node", func(d *draft) error {
			im := d.image()
			now := im.Node(n.ID)
			if !removable(im, now) {
				return nil
			}
			if b := im.Broker(n.ID); b != nil {
				if err := d.add(&metadata.BrokerUnregistered{BrokerID: b.ID, BrokerEpoch: b.Epoch}); err != nil {
					return err
				}
			}
			return d.add(&metadata.NodeRemoved{NodeID: n.ID, DiskID: now.DiskID})
		}))
	}
	return errors.Join(errs...)
}

// redirectFor is the minimum time for which a running node stays after its removal has started. Its leaderships move in the first step. A
// client that still writes to it is sent to the new leader at once, but would back off if the port were closed.
const redirectFor = stepEvery + 5*time.Second

// redirects reports whether a leaving node stays only to redirect clients.
func redirects(im *metadata.Image, id int32, nowMs int64) bool {
	return im.InService(id) && slices.ContainsFunc(im.Operations(), func(o *metadata.Operation) bool {
		age := time.Duration(nowMs-o.StartedMs) * time.Millisecond // negative if the previous controller's clock was ahead
		return isRunning(o) && o.Kind == metadata.OperationRemoveNode && o.Node == id && age.Abs() < redirectFor
	})
}

// holdsReplicas reports whether a broker holds a replica of any partition.
func holdsReplicas(im *metadata.Image, id int32) bool {
	for t := range im.Topics() {
		if slices.ContainsFunc(t.Partitions, func(p *metadata.Partition) bool { return p.HasReplica(id) }) {
			return true
		}
	}
	return false
}
