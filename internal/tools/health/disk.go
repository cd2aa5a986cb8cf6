package health

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

// judgeDisks reports nodes whose disk is full. The cluster is unavailable if that holds for all nodes that are up.
func (s *Status) judgeDisks(f *Facts) {
	up, full := 0, []*Node{}
	for _, id := range f.ids() {
		if n := f.Nodes[id]; n.State == Up {
			up++
			if n.DiskFull {
				full = append(full, n)
			}
		}
	}
	severity := Degraded
	if len(full) == up {
		severity = Unavailable
	}
	for _, n := range full {
		cause, next := whyFull(f, n)
		text := fmt.Sprintf("node %d accepts no records: %s", n.ID, cause)
		if severity == Degraded && n.Leaders > 0 {
			text += fmt.Sprintf("; it leads %s, which cannot be written", Plural(n.Leaders, "partition"))
		}
		s.add(Finding{Code: NodeDiskFull, Severity: severity, Text: text, Nodes: []int32{n.ID}, Next: next})
	}
	for _, id := range f.ids() {
		s.judgeMetadataDisks(f, f.Nodes[id])
		if n := f.Nodes[id]; n.Info != nil && n.Info.CompactionLacksBytes > 0 {
			s.add(Finding{Code: CompactionNoSpace, Severity: Healthy, Nodes: []int32{id}, Next: freeDisk(f, n),
				Text: fmt.Sprintf("node %d cannot compact: it needs %s more free space", id, cli.Bytes(n.Info.CompactionLacksBytes))})
		}
	}
}

// freeDisk returns the ways to free a node's disk. Which records to give up is the operator's choice, so the commands name no topic.
func freeDisk(f *Facts, n *Node) string {
	lines := []string{fmt.Sprintf("free space on the disk of node %d, or enlarge it; the node then resumes (docs/operations.md, Full disk)", n.ID)}
	if largest := largestTopics(f, n); len(largest) > 0 {
		lines = append(lines, "its largest topics: "+strings.Join(largest, ", "))
	}
	if f.Trash.Bytes > 0 {
		lines = append(lines, "to empty the trash: chronikctl topic delete --trash --all")
	}
	return strings.Join(append(lines, "to delete all records of a topic that is not compacted: chronikctl topic trim TOPIC --before end",
		"to delete a topic for good: chronikctl topic delete TOPIC --now"), "\n")
}

// largestTopics describes up to three topics on a node, without internal ones and those that the user may not see.
func largestTopics(f *Facts, n *Node) []string {
	sizes := map[string]int64{}
	for i := range f.Partitions {
		p := &f.Partitions[i]
		if size := n.Sizes[p.Topic][p.Partition]; size > 0 && !p.Internal && !p.Hidden {
			sizes[p.Topic] += size
		}
	}
	names := slices.SortedFunc(maps.Keys(sizes), func(a, b string) int { return cmp.Or(cmp.Compare(sizes[b], sizes[a]), cmp.Compare(a, b)) })
	names = names[:min(len(names), 3)]
	for i, name := range names {
		names[i] = fmt.Sprintf("%s (%s)", cli.Printable(name), cli.Bytes(sizes[name]))
	}
	return names
}

// space returns the usage of a disk in brackets, if its node reports it.
func space(i *chronikapi.NodeInfoResponse) string {
	switch {
	case i == nil:
		return ""
	case i.FreeBytes < 0:
		return fmt.Sprintf(" (min_free_bytes %s)", cli.Bytes(i.MinFreeBytes))
	case i.FreeBytes >= i.MinFreeBytes: // a quota, or one of several concurrent writes
		return fmt.Sprintf(" (a write found no space; %s free, min_free_bytes %s)", cli.Bytes(i.FreeBytes), cli.Bytes(i.MinFreeBytes))
	}
	return fmt.Sprintf(" (%s free, min_free_bytes %s)", cli.Bytes(i.FreeBytes), cli.Bytes(i.MinFreeBytes))
}

// nearlyFullPercent is the disk usage above which the size of the trash is reported. The cluster itself purges the trash at 85 %,
// or below min_free_bytes.
const nearlyFullPercent = 75

// NearlyFull reports whether little space is left on the node's disk.
func (n *Node) NearlyFull() bool {
	return n.TotalBytes > 0 && n.FreeBytes >= 0 && n.TotalBytes-n.FreeBytes >= n.TotalBytes/100*nearlyFullPercent
}

// judgeTrash reports how much space deleted topics use, if a disk is nearly full and they use enough of it to justify emptying the trash.
func (s *Status) judgeTrash(f *Facts) {
	var nodes []int32
	var size int64
	for _, id := range f.ids() {
		if f.Nodes[id].NearlyFull() {
			nodes, size = append(nodes, id), size+f.Nodes[id].TotalBytes
		}
	}
	if len(nodes) > 0 && f.Trash.Bytes >= size/100 {
		s.add(Finding{Code: TrashOnFullDisk, Severity: Healthy, Nodes: nodes,
			Text: fmt.Sprintf("%s in the trash, %s, while the disk of node %s is nearly full", Plural(f.Trash.Topics, "deleted topic"), cli.Bytes(f.Trash.Bytes), IDs(nodes))})
	}
}
