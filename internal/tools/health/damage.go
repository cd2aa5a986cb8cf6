package health

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

const (
	repairVersion = 5   // the metadata.version from which ranges are repaired and discarded
	maxRemedies   = 10  // lines of advice in a finding; the others appear when these are done
	maxDiscards   = 100 // partitions in one command, likewise

	// giveUp is the remedy that adviseOnDamage completes with one command for all its partitions.
	giveUp = "no replica can supply these records; to give them up: "
)

// damageOf returns what a node has reported about its replica of a partition. It is empty if the partition is hidden.
func (f *Facts) damageOf(p *Partition, node int32) chronikapi.DamagedReplica {
	if info := f.Node(node).Info; info != nil && !p.Hidden {
		for _, d := range info.Damaged {
			if d.Topic == p.Topic && d.Partition == p.Partition {
				return d
			}
		}
	}
	return chronikapi.DamagedReplica{}
}

// withDamage adds the damaged offsets of a replica to the name of its partition.
func (f *Facts) withDamage(name partitionName, p *Partition, node int32) partitionName {
	var offsets []string
	for _, r := range f.damageOf(p, node).Ranges {
		offsets = append(offsets, fmt.Sprintf("%d to %d", r.From, r.To-1))
	}
	if len(offsets) > 0 {
		name.name += fmt.Sprintf(" (offsets %s on node %d)", some(offsets), node)
	}
	return name
}

// adviseOnDamage returns the ways out for the partitions of a finding, one on each line. It is empty for findings not about damage.
func (s *Status) adviseOnDamage(f *Facts, code Code) string {
	var lines []string
	var lost []any
	for _, partitions := range [][]Partition{s.Partitions, s.Hidden} {
		for i := range partitions {
			var steps []string
			switch p := &partitions[i]; {
			case code == PartitionUnreadable && slices.Contains(p.Damaged, p.Leader):
				steps = s.leaderRemedies(f, p)
			case code == PartitionRepairing && len(p.Damaged) > 0 && !slices.Contains(p.Damaged, p.Leader):
				steps = []string{followerRemedy(f, p)}
			}
			discards := slices.Contains(steps, giveUp)
			steps = slices.DeleteFunc(steps, func(step string) bool {
				return step == "" || step == giveUp || slices.Contains(lines, step)
			})
			// A discard is advised only together with all other ways to get its records.
			if len(steps) > 0 && len(lines) > 0 && len(lines)+len(steps) > maxRemedies {
				continue
			}
			lines = append(lines, steps...)
			if p := &partitions[i]; discards && len(lost) < maxDiscards {
				lost = append(lost, fmt.Sprintf("%s:%d", p.Topic, p.Partition))
			}
		}
	}
	if len(lost) > 0 {
		lines = append(lines, giveUp+cli.Ctl("partition discard-damage", lost...).String())
	}
	return strings.Join(lines, "\n")
}

// leaderRemedies returns the way out for a partition whose leader is damaged. It names one that loses records only if no other is left.
func (s *Status) leaderRemedies(f *Facts, p *Partition) []string {
	d, leader := f.damageOf(p, p.Leader), f.Node(p.Leader)
	selector := fmt.Sprintf("%s:%d", p.Topic, p.Partition)
	down := slices.IndexFunc(p.Replicas, func(id int32) bool { return !f.up(id) })
	forbidden := slices.IndexFunc(p.Damaged, func(id int32) bool { return f.damageOf(p, id).Forbidden })
	switch {
	case slices.ContainsFunc(p.Live, func(id int32) bool { return !slices.Contains(p.Damaged, id) }):
		return []string{"another in-sync replica takes over, and the damaged one is rebuilt: chronikctl status --watch"}
	case forbidden >= 0:
		return []string{grantAccess(f, p.Damaged[forbidden])}
	case down >= 0:
		return []string{fmt.Sprintf("node %d may have an intact copy; %s", p.Replicas[down], restoreNode(s, p.Replicas[down]))}
	case p.Hidden:
		return []string{"repeat the command as a user who may describe all topics"}
	case len(d.Ranges) == 0: // an earlier release, or the log cannot be used at all
		return []string{fmt.Sprintf("%s   (shows where; then see docs/operations.md, Damage)", cli.Ctl("partition verify", p.Topic))}
	case leader.FinalizedVersion < repairVersion:
		steps := []string{"to repair or discard damaged ranges, upgrade all nodes and run: " + cli.Ctl("cluster upgrade").With("--finalize").String()}
		if end := d.Ranges[len(d.Ranges)-1].To; d.Trimmable && !p.Internal {
			steps = append(steps, fmt.Sprintf("or give up all records before offset %d: %s", end, cli.Ctl("topic trim", selector).With("--before", end)))
		}
		return steps
	case d.Holders.Remedy == chronikapi.RemedyRecopy: // which rewrites no segment
		return HolderAdvice(p.Topic, p.Partition, d.Holders)
	case d.NoRoom:
		return []string{fmt.Sprintf("first free space on the disk of node %d: a repair or discard needs room for one segment (docs/operations.md, Full disk)", p.Leader)}
	case d.NoDonor:
		return append(HolderAdvice(p.Topic, p.Partition, d.Holders), giveUp)
	case d.Holders.Remedy == chronikapi.RemedyAnswer:
		return awaitedHolders(p, d)
	}
	return []string{fmt.Sprintf("node %d repairs what has an intact copy, and logs why if it cannot: chronikctl status --watch", p.Leader)}
}

// followerRemedy returns what the rebuilding of a partition's damaged followers waits for, if anything.
func followerRemedy(f *Facts, p *Partition) string {
	for _, id := range p.Damaged {
		if f.damageOf(p, id).NoDirectory {
			return grantAccess(f, id)
		}
	}
	if p.Offline {
		return "a replica is rebuilt once its partition has a leader: chronikctl partition status --offline"
	}
	return ""
}

// judgeRepaired adds a note for each node that has repaired damage from the store, because its disk may be failing.
func (s *Status) judgeRepaired(f *Facts) {
	for _, n := range f.Nodes {
		if n.Info == nil || len(n.Info.Repaired) == 0 {
			continue
		}
		var names []string
		for _, r := range n.Info.Repaired {
			if slices.ContainsFunc(s.Partitions, func(p Partition) bool { return p.Topic == r.Topic }) {
				names = append(names, fmt.Sprintf("%s-%d", r.Topic, r.Partition))
			}
		}
		text := fmt.Sprintf("node %d has repaired damaged records of %s from the store in the last hour",
			n.ID, Plural(len(n.Info.Repaired), "partition"))
		if len(names) > 0 {
			text += ": " + some(names)
		}
		s.add(Finding{Code: DamageRepaired, Severity: Healthy, Nodes: []int32{n.ID}, Text: text,
			Next: fmt.Sprintf("check the disk of node %d (dmesg, SMART)", n.ID)})
	}
}

func grantAccess(f *Facts, node int32) string {
	dir := cli.Printable(path.Join(f.Node(node).Info.DataDir, "topics"))
	return fmt.Sprintf("let the user of node %d read and write everything in %s (chown -R, chmod -R u+rwX); the node notices within a minute", node, dir)
}
