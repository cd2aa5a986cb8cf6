package replicacheck

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/chronik-io/chronik/internal/meta/datadir"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/metaclient/logreader"
	"github.com/chronik-io/chronik/internal/uuid"
)

// stoppedNode is the data directory of a stopped node.
type stoppedNode struct {
	dir  string
	node int32
	logs map[partitionKey]*datadir.Log
	im   *metadata.Image
}

type partitionKey struct {
	topic uuid.UUID
	index int32
}

// Directories compares the logs in the data directories of stopped nodes, for the given topics or all. It reads them with the nodes'
// own recovery code. Replicas in sync must be equal up to the end of the shortest one, because later records are not committed. A single
// directory is only verified. A *vfs.LockedError is returned if a node is running.
func Directories(dirs []string, topics ...string) (*Report, error) {
	r := &Report{Source: strings.Join(dirs, ", "), Verdict: Equal, Partitions: []Partition{}, Notes: []string{}}
	var nodes []stoppedNode
	var newest *metadata.Image
	cluster := ""
	for _, dir := range dirs {
		if err := logreader.RequireDataDirectory(dir); err != nil {
			return nil, err
		}
		if _, err := datadir.Identify(dir); err != nil {
			return nil, err
		}
		replay, err := logreader.ReadDirectory(dir, -1)
		if err != nil {
			return nil, err
		}
		n := stoppedNode{dir: dir, im: replay.Image, logs: map[partitionKey]*datadir.Log{}}
		held, err := datadir.ReadPartitions(dir, func(topic uuid.UUID, _ int32) bool { return chosen(n.im, topic, topics) })
		if err != nil {
			return nil, err
		}
		if cluster != "" && cluster != held.Identity.ClusterID {
			return nil, cli.Failf("%s belongs to cluster %s, and %s to %s", dirs[0], cluster, dir, held.Identity.ClusterID)
		}
		cluster, n.node = held.Identity.ClusterID, held.Identity.NodeID
		for _, other := range nodes {
			if other.node == n.node {
				return nil, cli.Failf("%s and %s both belong to node %d", other.dir, dir, n.node)
			}
		}
		if held.Torn {
			r.Notes = append(r.Notes, fmt.Sprintf("node %d: the last write is incomplete; it was never acknowledged, and the next start removes it",
				n.node))
		}
		if held.WALDamaged {
			r.Notes = append(r.Notes, fmt.Sprintf("node %d: its write-ahead log has damage; the node can start, and then replaces that part", n.node))
		}
		for i := range held.Logs {
			n.logs[partitionKey{held.Logs[i].Topic, held.Logs[i].Partition}] = &held.Logs[i]
		}
		if newest == nil || n.im.Offset() > newest.Offset() {
			newest = n.im
		}
		nodes = append(nodes, n)
	}
	for _, name := range topics {
		if newest.Topic(name) == nil {
			return nil, cli.Failf("topic %s does not exist in these directories", name)
		}
	}
	for t := range newest.Topics() {
		if chosen(newest, t.ID, topics) {
			for i := range t.Partitions {
				r.Partitions = append(r.Partitions, checkStopped(nodes, t, int32(i)))
			}
		}
	}
	r.sum()
	return r, nil
}

// chosen reports whether to compare a topic: it exists, and is one of names, if there are any.
func chosen(im *metadata.Image, topic uuid.UUID, names []string) bool {
	t := im.TopicByID(topic)
	return len(names) == 0 || t != nil && slices.Contains(names, t.Name)
}

// checkStopped compares the replicas of one partition.
func checkStopped(nodes []stoppedNode, t *metadata.Topic, index int32) Partition {
	p := t.Partition(index)
	out := Partition{Topic: t.Name, TopicID: t.ID.String(), Partition: index, Leader: p.Leader, From: -1, To: -1}
	var logs []*datadir.Log
	for _, n := range nodes {
		if !p.HasReplica(n.node) {
			continue
		}
		c := Replica{Node: n.node, Directory: n.dir, InSync: p.InISR(n.node), LeaderEpoch: -1, StartOffset: -1, EndOffset: -1, HighWatermark: -1, ComparedTo: -1, DiffersAt: -1, Verdict: Equal}
		l := n.logs[partitionKey{t.ID, index}]
		switch {
		case l == nil && c.InSync:
			c.Verdict, c.Detail = Short, "the replica is in sync but missing in this directory"
		case l == nil:
			c.Verdict, c.Detail = Unchecked, "the replica is missing in this directory"
		case l.Err != nil:
			c.Verdict, c.Detail = Damaged, l.Err.Error()
		}
		if l != nil {
			c.LeaderEpoch, c.StartOffset, c.EndOffset, c.HighWatermark = l.LeaderEpoch, l.Start, l.End, l.Committed
			c.clean, c.verbatim = l.Points.Clean, l.Points.Verbatim
		}
		out.Replicas = append(out.Replicas, c)
		logs = append(logs, l)
	}
	compareStopped(&out, logs)
	return out
}

// compareStopped compares all readable replicas with the first one that is in sync, or with the first one. logs[i] belongs to
// out.Replicas[i].
func compareStopped(out *Partition, logs []*datadir.Log) {
	first := -1
	end, committed := int64(-1), int64(-1)
	for i := range out.Replicas {
		r := &out.Replicas[i]
		if r.Verdict != Equal {
			continue
		}
		out.From, committed = max(out.From, r.StartOffset), max(committed, r.HighWatermark)
		if first < 0 || r.InSync && !out.Replicas[first].InSync {
			first = i
		}
		if r.InSync && (end < 0 || r.EndOffset < end) {
			end = r.EndOffset
		}
	}
	if first < 0 {
		return
	}
	var clean int64
	out.From, clean = comparedFrom(out.Replicas, out.From)
	if end < 0 {
		end = committed // no replica in sync is readable
	}
	for i := range out.Replicas {
		r := &out.Replicas[i]
		if r.Verdict != Equal {
			continue
		}
		r.ComparedTo = max(min(end, r.EndOffset), out.From)
		if !r.InSync {
			r.ComparedTo = max(min(r.EndOffset, logs[first].End), out.From)
		}
		if clean >= 0 && r.StartOffset == logs[first].Start && logs[i].Digest != logs[first].Digest {
			r.Verdict, r.DiffersAt = Differs, clean-1
			r.Detail = fmt.Sprintf("the compacted records below %d differ from those of node %d", clean, out.Replicas[first].Node)
			continue
		}
		compareLog(r, logs[i], logs[first], out, first, committed)
		if digested := clean >= 0 && r.StartOffset == logs[first].Start; !digested {
			compareStoppedGaps(r, &out.Replicas[first], logs[i], logs[first], out.From-out.Uncompared(), max(out.From, clean))
		}
		out.To = max(out.To, r.ComparedTo)
	}
}

// compareLog compares one log with the first one from out.From up to r.ComparedTo. A replica that is not in sync may have uncommitted
// records. The comparison ends before the first of them.
func compareLog(r *Replica, mine, first *datadir.Log, out *Partition, firstIndex int, committed int64) {
	from := max(out.From, mine.Points.Verbatim, first.Points.Verbatim)
	own := within(mine.Batches, from, r.ComparedTo)
	place := firstOther(within(first.Batches, from, r.ComparedTo), own)
	if place >= 0 && !r.InSync && place >= r.HighWatermark {
		at, _ := slices.BinarySearchFunc(own, place, func(b datadir.Batch, at int64) int { return cmp.Compare(b.Last, at) })
		r.ComparedTo = out.From
		if at > 0 {
			r.ComparedTo = own[at-1].Last + 1
		}
		r.Detail = fmt.Sprintf("its records from %d on differ: it was not in sync and truncates them when it starts", r.ComparedTo)
		own, place = own[:at], -1
	}
	for _, b := range own {
		r.crc = b.Extend(r.crc)
	}
	r.Batches = int64(len(own))
	if place < 0 {
		return
	}
	r.Verdict, r.DiffersAt = Differs, place
	r.Detail = fmt.Sprintf("first difference from node %d in the batch that ends at offset %d", out.Replicas[firstIndex].Node, place)
	if place >= committed {
		r.Detail += fmt.Sprintf("; only records below %d are known to be committed; a replica that has just lost leadership truncates later ones "+
			"when it starts", committed)
	}
}

// within returns the batches that lie entirely in [from, to).
func within(batches []datadir.Batch, from, to int64) []datadir.Batch {
	i, _ := slices.BinarySearchFunc(batches, from, func(b datadir.Batch, at int64) int { return cmp.Compare(b.Base, at) })
	j, _ := slices.BinarySearchFunc(batches, to, func(b datadir.Batch, at int64) int { return cmp.Compare(b.Last+1, at+1) })
	return batches[i:max(i, j)]
}

// firstOther returns the last offset of the first batch in which two logs differ, or -1 if they are equal.
func firstOther(a, b []datadir.Batch) int64 {
	for i := range max(len(a), len(b)) {
		switch {
		case i >= len(a):
			return b[i].Last
		case i >= len(b):
			return a[i].Last
		case a[i] != b[i]:
			return min(a[i].Last, b[i].Last)
		}
	}
	return -1
}
