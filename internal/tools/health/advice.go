package health

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/tools/cli"
)

// advise sets the next step of each finding.
func advise(s *Status) {
	next := make([]string, len(s.Findings)) // the steps of some findings use what others were added with
	for i := range s.Findings {
		next[i] = nextStep(s, &s.Findings[i])
	}
	for i := range s.Findings {
		s.Findings[i].Next = next[i]
	}
}

// nextStep is the command, or the action, that resolves a finding or explains it further. It is empty if there is none.
func nextStep(s *Status, f *Finding) string {
	if f.Store {
		return f.Next // see store_findings.go
	}
	switch f.Code {
	case NodeFenced:
		return restoreOrRemove(s, f)
	case NodeHealed, RackHoldsQuorum, RackHoldsPartitions, RackMissing:
		return f.Next // see heal.go and rack_findings.go
	case NodeUnreachable, NodeUnregistered, NodeWiped, NodeRefused, NodeDiskLost:
		return restoreNode(s, f.Nodes[0])
	case NodeStalled, NodeSlow, LinkBroken, ReplicasDiffer, NotChecked:
		return f.Next // see trouble.go, link.go and verdicts.go
	case MirrorAccessDiffers, MirrorHalted, MirrorSourceUnreachable, MirrorBehind, MirrorOffsetsStale, MirrorGroupDiverged, MirrorSettingsStale, MirrorCutOverStuck, MirrorSourceGrew, MirrorRecordsLost, MirrorCannotCheck, MirrorTopicsSkipped,
		MirrorCopyDamaged:
		return f.Next // see mirror_findings.go
	case AddressUnreachable:
		return fmt.Sprintf("check advertise.kafka in the config file of node %d, and names, routes and firewalls from this machine to that address", f.Nodes[0])
	case NodesUnlisted:
		return "connect with -b to a listener that all nodes have"
	case ViewPartial:
		if s.Gap.Denied {
			return "repeat the command as a user who may describe all topics"
		}
		return "repeat the command"
	case UpgradeUnfinalized:
		if len(f.Nodes) > 0 {
			return cli.Ctl("cluster upgrade").With("--plan").String()
		}
		return "when no node has to go back to the previous release: " + cli.Ctl("cluster upgrade").With("--finalize").String()
	case NodeLagging, NodeMetadataDamaged, NoController:
		return "chronikctl status --watch"
	case NodeDiskFull, CompactionNoSpace, NodeWALDamaged, NodeBudget:
		return f.Next // see disk.go, wal.go and budget.go
	case TrashOnFullDisk:
		return "chronikctl topic delete --trash --all"
	case CertificateEnds, CertificateNotLoaded, CertificateUnfit, CertificateForeignList:
		return f.Next // see judgeCertificates
	case ClockWrong, ExpiryWaits:
		return f.Next // see clock.go
	case MetadataDiverged:
		return "chronikctl metadata verify"
	case NoQuorum:
		const alone = "the disks of a majority are lost permanently: stop the other nodes and run: chronikctl unsafe-recover --dir DIR"
		if f.Unconfirmed {
			return fmt.Sprintf("bring back %d of nodes %s; a majority is enough\nno node has confirmed that they are down: if they run, check their advertised addresses", f.Missing, IDs(f.Nodes))
		}
		if len(f.Nodes) < f.Missing {
			return alone
		}
		return fmt.Sprintf("bring back %d of nodes %s; a majority is enough\nif %s", f.Missing, IDs(f.Nodes), alone)
	case PartitionOffline:
		switch len(f.Nodes) {
		case 0:
			if f.Unconfirmed {
				return "chronikctl partition status --offline"
			}
			return "chronikctl partition status --offline\nif the nodes that had the latest records do not come back: chronikctl partition elect TOPIC --unclean"
		case 1:
			return restoreNode(s, f.Nodes[0])
		}
		return fmt.Sprintf("bring back nodes %s, which have their replicas, node %d first", IDs(f.Nodes), f.Nodes[0])
	case PartitionUnderMinISR:
		next := "chronikctl partition status --under-min-isr"
		if len(f.Nodes) > 0 {
			next = restoreNode(s, f.Nodes[0])
		}
		if len(f.Strict) > 0 {
			t := f.Strict[0]
			next += fmt.Sprintf("\nmin.insync.replicas of %s is %d with %s; lower it: %s", cmp.Or(t.Topic, "a hidden topic"), t.MinISR, Plural(t.Replicas, "replica"), lowerMinISR(t))
		}
		return next
	case PartitionUnreadable, DamageRepaired:
		return f.Next // see damage.go
	case PartitionRepairing:
		return cmp.Or(f.Next, "nothing to do; to see which: chronikctl partition status")
	case PartitionUnderReplicated:
		switch {
		case slices.ContainsFunc(s.Findings, func(f Finding) bool { return f.Cause != "" }):
			return "they catch up automatically once the fault is repaired; to see which: chronikctl partition status"
		case len(f.Nodes) == 0:
			return "they catch up automatically; to see which: chronikctl partition status"
		case s.Finding(NodeRefused, f.Nodes[0]) != nil, s.Finding(NodeDiskLost, f.Nodes[0]) != nil:
			return restoreNode(s, f.Nodes[0])
		}
		return "they catch up automatically once the node is back; to see which: chronikctl partition status"
	case ReplicaBehind:
		return fmt.Sprintf("check the disk, the network and the replication throttles of node %d, or move its replicas away: chronikctl cluster remove-node %d", f.Nodes[0], f.Nodes[0])
	case MinISRNeedsAll:
		return lowerMinISR(f.Strict[0])
	case TransactionOpen:
		return fmt.Sprintf("if its producer has stopped: %s", cli.Ctl("txn abort", f.TransactionalID))
	case OperationBlocked, OperationStalled:
		return s.operationAdvice(f)
	case MoveStalled:
		return fmt.Sprintf("the moves continue once node %d is back; to end them: chronikctl partition move TOPIC --cancel", f.Nodes[0])
	case SingleReplica:
		return "chronikctl topic alter TOPIC -r 3"
	}
	return ""
}

// restoreNode returns how to bring back a node that is down, wiped or rejected.
func restoreNode(s *Status, id int32) string {
	switch {
	case s.Finding(NodeWiped, id) != nil && s.has(NoQuorum):
		return fmt.Sprintf("is the disk of node %d mounted? It cannot be replaced without a majority of the voters", id)
	case s.Finding(NodeDiskLost, id) != nil:
		return fmt.Sprintf("start node %d on an empty directory and run: chronikctl cluster replace-disk %d\nor remove it: chronikctl cluster remove-node %d --force", id, id, id)
	case s.Finding(NodeRefused, id) != nil && s.Finding(NodeRefused, id).Next != "":
		return s.Finding(NodeRefused, id).Next // set by addPossibleCopy
	case s.Finding(NodeRefused, id) != nil:
		return fmt.Sprintf("stop node %d, move its data directory away, start it on an empty one, and run: chronikctl cluster replace-disk %d", id, id)
	case s.Finding(NodeWiped, id) != nil:
		return fmt.Sprintf("is the disk of node %d mounted? If the old disk is lost: chronikctl cluster replace-disk %d", id, id)
	}
	if fenced := s.Finding(NodeFenced, id); fenced != nil && fenced.Next != "" {
		return fenced.Next // set by addFenced if the node runs
	}
	return fmt.Sprintf("start node %d again: chronik-server start --config FILE", id)
}

func lowerMinISR(t StrictTopic) string {
	return cli.Ctl("config set", cmp.Or(t.Topic, "TOPIC"), fmt.Sprintf("min.insync.replicas=%d", t.Replicas-1)).String()
}

// restoreOrRemove returns the ways out for a fenced node (Z6).
func restoreOrRemove(s *Status, f *Finding) string {
	next := restoreNode(s, f.Nodes[0])
	if f.Next == "" && !s.has(NoQuorum, NoController) { // it does not run, and a removal can start
		next += fmt.Sprintf("\nif it will not come back: chronikctl cluster remove-node %d --force", f.Nodes[0])
	}
	return next
}
