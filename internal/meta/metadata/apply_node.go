package metadata

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"unicode/utf8"

	"github.com/chronik-io/chronik/internal/uuid"
)

// NodeAdded admits a node, as an observer of the metadata log. Its id must be unused, and its disk must be new to the cluster.
type NodeAdded struct {
	NodeID      int32      `json:"nodeId"`
	DiskID      uuid.UUID  `json:"diskId"`
	Endpoints   []Endpoint `json:"endpoints"`
	TimestampMs int64      `json:"timestampMs"`
}

// NodeChanged replaces the administrative state of a node.
type NodeChanged struct {
	NodeID   int32 `json:"nodeId"`
	Cordoned bool  `json:"cordoned"`
	Draining bool  `json:"draining"`
	Leaving  bool  `json:"leaving"`
}

// DiskReplaced gives a node another disk. The old one is refused from now on. Earlier events have removed it from the voters, and the
// broker from all ISRs and ELRs, because the new disk is empty.
type DiskReplaced struct {
	NodeID      int32      `json:"nodeId"`
	DiskID      uuid.UUID  `json:"diskId"`
	Endpoints   []Endpoint `json:"endpoints"`
	TimestampMs int64      `json:"timestampMs"`
}

// NodeRemoved removes a node that is neither a voter nor registered as a broker. Its disk is refused from now on.
type NodeRemoved struct {
	NodeID int32     `json:"nodeId"`
	DiskID uuid.UUID `json:"diskId"`
}

func (*NodeAdded) since() int32    { return 1 }
func (*NodeChanged) since() int32  { return 1 }
func (*DiskReplaced) since() int32 { return 1 }
func (*NodeRemoved) since() int32  { return 1 }

func (e *NodeAdded) apply(b *Batch) error {
	if b.node(e.NodeID) != nil {
		return errors.New("the node id is in use")
	}
	if err := b.checkNewDisk(e.NodeID, e.DiskID); err != nil {
		return err
	}
	if err := checkEndpoints(e.Endpoints); err != nil {
		return err
	}
	next := &Node{ID: e.NodeID, DiskID: e.DiskID, Endpoints: slices.Clone(e.Endpoints), AddedMs: e.TimestampMs}
	if old, ok := b.nodes.get(brokerIndex(e.NodeID)); ok {
		next.RefusedDisks = old.RefusedDisks
	}
	b.setNode(next)
	return nil
}

func (e *NodeChanged) apply(b *Batch) error {
	old := b.node(e.NodeID)
	if old == nil {
		return errors.New("no such node")
	}
	next := *old
	next.Cordoned, next.Draining, next.Leaving = e.Cordoned, e.Draining, e.Leaving
	b.setNode(&next)
	return nil
}

func (e *DiskReplaced) apply(b *Batch) error {
	old := b.node(e.NodeID)
	if old == nil {
		return errors.New("no such node")
	}
	if err := errors.Join(b.checkNewDisk(e.NodeID, e.DiskID), checkEndpoints(e.Endpoints), b.checkNoVoter(old.Member()), b.checkLeft(e.NodeID)); err != nil {
		return err
	}
	next := *old
	next.DiskID, next.Endpoints, next.AddedMs = e.DiskID, slices.Clone(e.Endpoints), e.TimestampMs
	next.RefusedDisks = append(slices.Clone(old.RefusedDisks), old.DiskID)
	b.setNode(&next)
	return nil
}

func (e *NodeRemoved) apply(b *Batch) error {
	old := b.node(e.NodeID)
	switch {
	case old == nil:
		return errors.New("no such node")
	case old.DiskID != e.DiskID:
		return fmt.Errorf("the node has disk %s", old.DiskID)
	case b.broker(e.NodeID) != nil:
		return errors.New("the broker is still registered")
	}
	if err := b.checkNoVoter(old.Member()); err != nil {
		return err
	}
	b.setNode(&Node{ID: e.NodeID, RefusedDisks: append(slices.Clone(old.RefusedDisks), old.DiskID)})
	return nil
}

// checkNewDisk returns an error unless the disk is new to the cluster.
func (b *Batch) checkNewDisk(id int32, disk uuid.UUID) error {
	if id < 0 || disk.IsZero() {
		return errors.New("no node id or no disk id")
	}
	has := func(n *Node) bool { return n != nil && (n.DiskID == disk || slices.Contains(n.RefusedDisks, disk)) }
	for n := range walkFrom[*Node](b.nodes.root(), nil) {
		if has(n) {
			return fmt.Errorf("the disk belongs to node %d, or did before", n.ID)
		}
	}
	for _, f := range b.next.cluster.Founders {
		if has(b.node(f.NodeID)) {
			return fmt.Errorf("the disk belongs to node %d", f.NodeID)
		}
	}
	return nil
}

func (b *Batch) checkNoVoter(v Voter) error {
	if slices.Contains(b.next.voters.Voters, v) {
		return errors.New("the node is a voter")
	}
	return nil
}

// checkMember returns an error unless the node may register with the disk. Below metadata.version 1 all nodes are founders, and the check
// is skipped.
func (b *Batch) checkMember(id int32, disk uuid.UUID) error {
	if b.next.cluster.MetadataVersion < 1 {
		return nil
	}
	if n := b.node(id); n == nil || n.DiskID != disk {
		return fmt.Errorf("disk %s of node %d is not a member of the cluster", disk, id)
	}
	return nil
}

func checkEndpoints(endpoints []Endpoint) error {
	for i, ep := range endpoints {
		if ep.Host == "" || !utf8.ValidString(ep.Host) || !utf8.ValidString(ep.Listener) || ep.Port < 1 || ep.Port > math.MaxUint16 {
			return fmt.Errorf("endpoint %+v is not a valid address", ep)
		}
		if slices.ContainsFunc(endpoints[:i], func(o Endpoint) bool { return o.Listener == ep.Listener }) {
			return fmt.Errorf("duplicate listener %q", ep.Listener)
		}
	}
	return nil
}
