package health

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

// lagTolerated is how many entries of the metadata log a node may lack without a finding: new entries may arrive while
// the nodes are being queried.
const lagTolerated = 1000

// judgeNodes gives each node its role and lag, and reports those that are not up or lack metadata.
func (s *Status) judgeNodes(f *Facts, x *faults) {
	head := f.head()
	for _, id := range f.ids() {
		n := f.Nodes[id]
		n.Role = role(f, s.Controller, id)
		if end, ok := f.VoterEnds[id]; ok && end >= 0 && n.Info == nil {
			n.MetadataOffset = end
		}
		if head >= 0 && n.MetadataOffset >= 0 {
			if n.MetadataLag = max(0, head-n.MetadataOffset); n.MetadataLag > lagTolerated && !x.nodes[id].stalls() {
				s.addNode(NodeLagging, id, fmt.Sprintf("node %d is %d entries behind in the metadata log", id, n.MetadataLag))
			}
		}
		if n.Info != nil && n.Info.FaultFrom >= 0 {
			s.addNode(NodeMetadataDamaged, id, fmt.Sprintf("node %d has lost metadata entries from %d on: its vote does not count until they are restored", id, n.Info.FaultFrom))
		}
		if f.lostDisk(id) {
			s.addNode(NodeDiskLost, id, fmt.Sprintf("node %d has no disk: unsafe-recover has barred its former one", id))
			continue
		}
		if by := f.seenAs(id, chronikapi.PeerBanned); len(by) > 0 {
			s.addNode(NodeRefused, id, fmt.Sprintf("node %d is refused by %s permanently: its disk was restored to an older state, or a copy of it ran elsewhere. Its vote does not count there", id, nodeNames(by)))
			continue
		}
		if n.State != Up && s.addPossibleCopy(f, id) {
			continue
		}
		if by := f.seenAs(id, chronikapi.PeerEmpty); len(by) > 0 && n.State != Up {
			s.addNode(NodeWiped, id, fmt.Sprintf("node %d runs on an empty directory, as reported by node %d: the cluster knows it with another disk", id, by[0]))
			continue
		}
		switch n.State {
		case Unreachable:
			s.addUnreachable(n)
		case Fenced:
			s.addFenced(f, x, id)
		case Missing:
			s.addNode(NodeUnregistered, id, fmt.Sprintf("node %d holds replicas or a vote but is not registered", id))
		}
	}
}

func (s *Status) addNode(code Code, id int32, text string) {
	s.add(Finding{Code: code, Severity: Degraded, Text: text, Nodes: []int32{id}})
}

func nodeNames(ids []int32) string {
	if len(ids) == 1 {
		return fmt.Sprintf("node %d", ids[0])
	}
	return "nodes " + IDs(ids)
}

func role(f *Facts, controller, id int32) string {
	switch {
	case id == controller:
		return "controller"
	case f.Quorum == nil:
		return "broker"
	case slices.Contains(f.Quorum.Voters, id):
		return "voter"
	}
	return "observer"
}

// head returns the highest committed end of the metadata log that any node reports, or -1.
func (f *Facts) head() int64 {
	head := int64(-1)
	if f.Quorum != nil {
		head = f.Quorum.HighWatermark
	}
	for _, n := range f.Nodes {
		if n.Info != nil {
			head = max(head, n.Info.Commit)
		}
	}
	return head
}

// judgeHashes compares what must be equal on all nodes: the hash of one entry of the metadata log, and of images at equal offsets.
func (s *Status) judgeHashes(f *Facts) {
	entries, images := map[string][]int32{}, map[int64]map[string][]int32{}
	for _, id := range f.ids() {
		n := f.Nodes[id]
		if n.EntryHash != "" {
			entries[n.EntryHash] = append(entries[n.EntryHash], id)
			s.HashOffset = n.HashOffset
		}
		if n.ImageHash != "" {
			if images[n.ImageOffset] == nil {
				images[n.ImageOffset] = map[string][]int32{}
			}
			images[n.ImageOffset][n.ImageHash] = append(images[n.ImageOffset][n.ImageHash], id)
		}
	}
	diverged := func(format string, offset int64, byHash map[string][]int32) {
		if len(byHash) > 1 {
			s.HashesDiffer = true
			s.add(Finding{Code: MetadataDiverged, Severity: Unavailable, Text: fmt.Sprintf(format, offset, groups(byHash))})
		}
	}
	diverged("nodes have different entries in the metadata log at offset %d: %s", s.HashOffset, entries)
	for _, offset := range slices.Sorted(maps.Keys(images)) {
		diverged("nodes have different metadata at offset %d of the same log: %s", offset, images[offset])
	}
}

// groups formats the hashes, each with the nodes that report it.
func groups(byHash map[string][]int32) string {
	var parts []string
	for _, h := range slices.Sorted(maps.Keys(byHash)) {
		parts = append(parts, fmt.Sprintf("%.8s on %v", h, byHash[h]))
	}
	return strings.Join(parts, ", ")
}
