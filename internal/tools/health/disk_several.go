package health

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

// This file names the full disk of a node whose data directory is spread over several.

// The entries of chronikapi.NodeDisk.Dirs that decide what frees a disk.
const (
	topDir    = "."
	topicsDir = "topics"
)

// severalDisks returns the disks of a node that is up, or none if it has only one or does not report them.
func severalDisks(n *Node) []chronikapi.NodeDisk {
	if n.State != Up || n.Info == nil {
		return nil
	}
	return n.Info.Disks
}

// whyFull returns which disks keep a node from accepting records, and how to free them.
func whyFull(f *Facts, n *Node) (cause, next string) {
	var causes, steps []string
	for _, d := range severalDisks(n) {
		if d.RefusesRecords {
			causes = append(causes, fullText(n, d))
			steps = append(steps, freeOneDisk(f, n, d))
		}
	}
	if causes == nil {
		return "its disk is full" + space(n.Info), freeDisk(f, n)
	}
	return strings.Join(causes, ", and "), strings.Join(steps, "\n")
}

// judgeMetadataDisks reports the full disks of a node that have its metadata, unless whyFull has named them.
func (s *Status) judgeMetadataDisks(f *Facts, n *Node) {
	for _, d := range severalDisks(n) {
		if named := n.DiskFull && d.RefusesRecords; d.MetadataFull && !named {
			s.add(Finding{Code: NodeDiskFull, Severity: Degraded, Nodes: []int32{n.ID}, Next: freeOneDisk(f, n, d),
				Text: fmt.Sprintf("node %d may fail to store metadata changes: %s", n.ID, fullText(n, d))})
		}
	}
}

// fullText says that a disk is full, and how much is free on it.
func fullText(n *Node, d chronikapi.NodeDisk) string {
	name := cli.Printable(strings.Join(d.Dirs, "/ and ")) + "/"
	if slices.Contains(d.Dirs, topDir) {
		name = "its data directory"
	}
	usage := cli.Bytes(d.FreeBytes) + " free"
	if slices.Contains(d.Dirs, topDir) || slices.Contains(d.Dirs, topicsDir) {
		usage += ", min_free_bytes " + cli.Bytes(n.Info.MinFreeBytes)
	}
	return fmt.Sprintf("the disk of %s is full (%s)", name, usage)
}

// freeOneDisk returns the ways to free one of the disks of a node. Deleting records frees only that of the segments.
func freeOneDisk(f *Facts, n *Node, d chronikapi.NodeDisk) string {
	if slices.Contains(d.Dirs, topicsDir) {
		return freeDisk(f, n)
	}
	dir := n.Info.DataDir
	if len(d.Dirs) > 0 {
		dir = path.Join(dir, d.Dirs[0])
	}
	return fmt.Sprintf("on node %d, enlarge the disk of %s, or remove the files of other programs from it; the node then resumes\n"+
		"the topics are on another disk, and every file of the node is needed (docs/reference/sizing.md)", n.ID, cli.Printable(dir))
}
