package placement

import (
	"fmt"
	"slices"
	"strings"
)

// Refusal describes what a plan cannot do, and why.
type Refusal struct {
	Goal Goal
	// Leaving are the nodes that cannot leave, in ascending order.
	Leaving []int32
	// TooFewNodes counts the partitions that need more nodes than remain, by their replication factor in ascending order. Topics are their
	// topics, sorted.
	TooFewNodes []Shortage
	Topics      []string
	// Remaining is the number of nodes that can hold replicas. Down nodes cannot because they are not live, and Unknown ones because their disk
	// usage is not known yet.
	Remaining     int
	Down, Unknown []int32
	// Full are the disks that would exceed DiskLimitPercent, and MissingBytes is what would have to be freed on them.
	Full         []FullDisk
	MissingBytes int64
	// Lost are partitions without a live, complete replica to copy from, as topic-partition. Awaited are the nodes that are down and have
	// replicas of them: first those that stay, then those that leave.
	Lost    []string
	Awaited []int32
	// Unsized is the number of partitions whose size is not known yet.
	Unsized int
	// ForRack is the number of partitions that could move only by giving up a rack. The nodes that would keep it are in Full, or in Absent
	// if they are down or have not reported their disks.
	ForRack int
	Absent  []int32

	waiting *Partition     // the last partition in ForRack
	keepers map[int32]bool // the nodes for Absent
	noRoom  bool           // a replica fits nowhere, in whichever rack
	last    *Partition     // the last partition added, which counts once
	holders map[int32]bool // the nodes of the lost partitions
}

// Shortage is a number of partitions that need Factor replicas.
type Shortage struct{ Factor, Partitions int }

// FullDisk is a disk with its projected usage.
type FullDisk struct {
	Node    int32
	Percent int
}

// add records that a replica of p cannot be placed. b is the host that lacks only space, or none. It reports whether space is the cause.
func (r *Refusal) add(p *part, b int) bool {
	again := r.last == p.Partition
	r.last = p.Partition
	switch {
	case p.complete == 0:
		if !again {
			r.Lost = append(r.Lost, fmt.Sprintf("%s-%d", p.Topic, p.Number))
		}
		for _, id := range p.Replicas {
			r.holders[id] = true
		}
	case p.Size < 0:
		if !again {
			r.Unsized++
		}
	case b == none:
		i, ok := slices.BinarySearchFunc(r.TooFewNodes, p.factor, func(s Shortage, factor int) int { return s.Factor - factor })
		if !ok {
			r.TooFewNodes = slices.Insert(r.TooFewNodes, i, Shortage{Factor: p.factor})
		}
		if !again {
			r.TooFewNodes[i].Partitions++
		}
		if at, ok := slices.BinarySearch(r.Topics, p.Topic); !ok {
			r.Topics = slices.Insert(r.Topics, at, p.Topic)
		}
	default:
		return true
	}
	return false
}

// explain completes a refusal with the nodes that it concerns.
func (s *state) explain(r *Refusal) {
	for i := range s.hosts {
		h := &s.hosts[i]
		switch {
		case h.Leaving:
			if h.Replicas > 0 {
				r.Leaving = append(r.Leaving, h.ID)
			}
		case !h.Live:
			r.Down = append(r.Down, h.ID)
		case h.Capacity == 0:
			r.Unknown = append(r.Unknown, h.ID)
		default:
			r.Remaining++
		}
		if r.keepers[h.ID] {
			r.Absent = append(r.Absent, h.ID)
		}
		if h.refused > 0 {
			r.Full = append(r.Full, FullDisk{h.ID, percent(h.disk+h.arriving+h.refused, h.Capacity)})
			r.MissingBytes += h.excess()
		}
	}
	for _, leaving := range []bool{false, true} {
		for i := range s.hosts {
			if h := &s.hosts[i]; r.holders[h.ID] && !h.Live && h.Leaving == leaving {
				r.Awaited = append(r.Awaited, h.ID)
			}
		}
	}
	slices.Sort(r.Leaving)
	slices.Sort(r.Lost)
}

// OnlyAwaits reports whether the only cause is that partitions wait for a node that stays: one that is down and has their records, or one
// that would keep their racks.
func (r *Refusal) OnlyAwaits() bool {
	awaited := len(r.Awaited) > 0 && !slices.Contains(r.Leaving, r.Awaited[0])
	return (awaited || len(r.Lost) == 0) && len(r.TooFewNodes)+r.Unsized == 0 && !r.noRoom
}

// OnlyAbsent reports whether the only cause is that partitions wait for the nodes in Absent.
func (r *Refusal) OnlyAbsent() bool {
	return len(r.Lost)+len(r.TooFewNodes)+len(r.Full)+r.Unsized == 0
}

var exceedsLimit = fmt.Sprintf("would exceed %d %%", DiskLimitPercent)

// NamesFullDisk reports whether the text of a Refusal, which is all that a client gets, has a full disk among its causes.
func NamesFullDisk(text string) bool { return strings.Contains(text, exceedsLimit) }

// Error returns all causes, each followed by what would help.
func (r *Refusal) Error() string {
	causes := []string{}
	add := func(format string, args ...any) { causes = append(causes, fmt.Sprintf(format, args...)) }
	if len(r.TooFewNodes) > 0 {
		needs := make([]string, len(r.TooFewNodes))
		for i, s := range r.TooFewNodes {
			needs[i] = count(s.Partitions, "partition needs ", "partitions need ") + count(s.Factor, "replica", "replicas")
		}
		add("%s and only %s; %sadd a node, or lower the replication factor of: %s", strings.Join(needs, ", "),
			count(r.Remaining, "node remains", "nodes remain"), r.start(), list(r.Topics, 5))
	}
	if len(r.Full) > 0 {
		ids, shares := make([]int32, len(r.Full)), make([]string, len(r.Full))
		for i, f := range r.Full {
			ids[i], shares[i] = f.Node, fmt.Sprintf("%d %%", f.Percent)
		}
		disks := "disks"
		if len(ids) == 1 {
			disks = "disk"
		}
		add("the %s of %s %s (%s); free %s, or add a node", disks, nodes(ids), exceedsLimit, strings.Join(shares, ", "), size(r.MissingBytes))
	}
	if r.ForRack > 0 {
		add("%s a rack by moving now; %s", count(r.ForRack, "partition would lose", "partitions would lose"), r.keep())
	}
	if len(r.Lost) > 0 {
		add("%s no in-sync replica to copy from: %s; %s", count(len(r.Lost), "partition has", "partitions have"), list(r.Lost, 5), r.source())
	}
	if r.Unsized > 0 {
		add("the size of %s is not known yet; try again in a minute", count(r.Unsized, "partition", "partitions"))
	}
	return r.subject() + ": " + strings.Join(causes, "; ")
}

// keep returns advice on how to move the partitions that wait for a rack.
func (r *Refusal) keep() string {
	if len(r.Absent) == 0 {
		return "a new node must be in a rack that they need"
	}
	down := slices.DeleteFunc(slices.Clone(r.Absent), func(id int32) bool { return !slices.Contains(r.Down, id) })
	if len(down) == 0 {
		return "they wait for the disk usage of " + nodes(r.Absent)
	}
	return fmt.Sprintf("start %s, add a node to that rack, or give the rack up: chronikctl cluster remove-node %d --force", nodes(down), down[0])
}

func (r *Refusal) subject() string {
	switch {
	case r.Goal == Restore:
		return "cannot restore the replication factor"
	case len(r.Leaving) == 0:
		return "cannot move all replicas"
	}
	return nodes(r.Leaving) + " cannot leave"
}

// source returns advice on how to get a replica that the lost partitions can be copied from.
func (r *Refusal) source() string {
	if len(r.Awaited) == 0 {
		return "elect one that is not in sync: chronikctl partition elect --unclean TOPIC"
	}
	return fmt.Sprintf("start %s, or give up the records on node %d: chronikctl cluster remove-node %[2]d --force", nodes(slices.Sorted(slices.Values(r.Awaited))), r.Awaited[0])
}

// start returns advice on how to make the nodes usable that are registered but cannot hold replicas now.
func (r *Refusal) start() string {
	advice := ""
	if len(r.Down) > 0 {
		advice += "start " + nodes(r.Down) + ", "
	}
	switch len(r.Unknown) {
	case 0:
	case 1:
		advice += "wait until " + nodes(r.Unknown) + " reports the use of its disk, "
	default:
		advice += "wait until " + nodes(r.Unknown) + " report the use of their disks, "
	}
	return advice
}

func count(n int, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return fmt.Sprintf("%d %s", n, many)
}

// nodes returns "node 1" or "nodes 1, 2 and 3".
func nodes(ids []int32) string {
	names := make([]string, len(ids))
	for i, id := range ids {
		names[i] = fmt.Sprint(id)
	}
	if len(names) == 1 {
		return "node " + names[0]
	}
	return "nodes " + strings.Join(names[:len(names)-1], ", ") + " and " + names[len(names)-1]
}

// list returns a limited number of names, followed by the number of omitted ones.
func list(names []string, most int) string {
	if len(names) <= most {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most)
}

// size returns bytes in GiB or MiB, rounded up.
func size(bytes int64) string {
	if bytes >= 1<<30 {
		return fmt.Sprintf("%d GiB", (bytes+1<<30-1)>>30)
	}
	return fmt.Sprintf("%d MiB", (bytes+1<<20-1)>>20)
}
