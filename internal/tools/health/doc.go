// Package health judges the state of a cluster: the one definition of a healthy partition, node and cluster, which chronikctl and
// chronik-top share.
//
// Judge turns Facts, as read by internal/tools/metaclient, into a Status with Findings. It is pure: the same facts give the same status.
//
// Invariants:
//  1. A finding is identified by its Code, which never changes its meaning. Text is for people, and no program may depend on it.
//  2. The state of a cluster is the severity of its worst finding.
//  3. What a cluster does not report counts neither for nor against it: such fields are -1 or nil.
//  4. A node that does not answer stays in Status.Nodes.
//  5. The verdict is about all topics, whichever the user may describe. If some are unknown, it is not Healthy, and no node can stop.
//  6. A node that other nodes are connected to is not down, whether or not the tool reaches it. Advice that loses data needs their word.
//  7. A node or link that half works is one finding, however many nodes report it or its effects.
//  8. A rack may fail only if the voters and in-sync replicas that work now suffice without it, and all of that could be checked (Z4).
//
// Files: status.go (the results), facts.go (the input), finding.go (codes), judge.go (the verdict), advice.go (next steps), view.go
// (topics that the user may not describe), reach.go (nodes that the tool cannot ask).
// The texts of findings are in partition.go, damage.go, node.go, disk.go, certificate.go, clock.go, quorum.go, transaction.go, operation.go, behind.go,
// upgrade.go, redundancy.go, copies.go, trouble.go (nodes that half work) and link.go (connections between nodes), one subject each.
// damage_holders.go says who else has damaged offsets.
// verdicts.go reports replicas that differ, and what is not checked yet. unread.go reports reads that have failed.
// racks.go decides which racks may fail, rack_findings.go judges placements and plans by racks, and heal.go describes healing.
// mirror.go and mirror_text.go describe mirrors, and mirror_findings.go and mirror_access.go judge them. store.go describes the object store, and
// store_findings.go judges it.
package health
