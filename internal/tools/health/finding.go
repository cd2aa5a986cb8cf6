package health

import (
	"fmt"
	"slices"
	"strings"
)

// Code identifies a kind of finding. Codes are stable: scripts may depend on them.
type Code string

// The codes of findings.
const (
	ClusterUnreachable Code = "cluster-unreachable"
	AddressUnreachable Code = "address-unreachable" // the node runs, and the tool cannot reach its advertised address
	NodesUnlisted      Code = "nodes-unlisted"      // they have no address on the tool's listener
	TopicsHidden       Code = "topics-hidden"       // the user may not describe them, and the verdict includes them
	ViewPartial        Code = "view-partial"        // the verdict may lack topics

	UpgradeUnfinalized Code = "upgrade-unfinalized"

	NodeUnreachable     Code = "node-unreachable"
	NodeFenced          Code = "node-fenced"
	NodeUnregistered    Code = "node-unregistered"     // it holds replicas or a vote
	NodeWiped           Code = "node-wiped"            // it runs on an empty directory instead of its own
	NodeRefused         Code = "node-refused"          // other nodes refuse its disk
	NodeDiskLost        Code = "node-disk-lost"        // unsafe-recover has barred its disk
	NodeLagging         Code = "node-lagging"          // far behind in the metadata log
	NodeMetadataDamaged Code = "node-metadata-damaged" // it has lost entries of the metadata log
	NodeStalled         Code = "node-stalled"          // it makes no progress, and is not fenced
	NodeSlow            Code = "node-slow"             // it delays the partitions that it has replicas of
	LinkBroken          Code = "link-broken"           // nodes run, and cannot reach each other
	NodeHealed          Code = "node-healed"           // it is back, and its replicas were rebuilt on other nodes
	NodeBudget          Code = "node-budget"           // state that clients create takes most of its memory
	NodeWALDamaged      Code = "node-wal-damaged"
	NodeDiskFull        Code = "node-disk-full"
	CompactionNoSpace   Code = "compaction-no-space" // the cleaner of a node waits for free space
	TrashOnFullDisk     Code = "trash-on-full-disk"  // deleted topics use space on a disk that is nearly full

	ClockWrong  Code = "clock-wrong"  // it differs from those of other nodes
	ExpiryWaits Code = "expiry-waits" // a node does not trust its clock, and deletes nothing by time

	CertificateEnds        Code = "certificate-ends"         // its renewal is overdue, or it has ended
	CertificateNotLoaded   Code = "certificate-not-loaded"   // a file, or a part of it, is not in use
	CertificateUnfit       Code = "certificate-unfit"        // others refuse it
	CertificateForeignList Code = "certificate-foreign-list" // a revocation list of an unknown authority

	MetadataDiverged Code = "metadata-diverged" // nodes have different entries or images at one offset
	NoController     Code = "no-controller"
	NoQuorum         Code = "no-quorum"

	PartitionOffline         Code = "partition-offline"
	PartitionUnderMinISR     Code = "partition-under-min-isr"
	PartitionUnreadable      Code = "partition-unreadable" // its leader's data is damaged
	PartitionRepairing       Code = "partition-repairing"  // a follower's data is damaged
	DamageRepaired           Code = "damage-repaired"
	PartitionUnderReplicated Code = "partition-under-replicated"
	ReplicaBehind            Code = "replica-behind"  // it is connected and does not catch up
	ReplicasDiffer           Code = "replicas-differ" // they have different committed records

	NotChecked Code = "not-checked" // what was found before a restart or an election is being looked for again, or a read has failed

	MinISRNeedsAll Code = "min-isr-needs-all" // acks=all fails as soon as one replica is away
	SingleReplica  Code = "single-replica"

	RackHoldsQuorum     Code = "rack-holds-quorum"     // the voters outside a rack are no majority
	RackHoldsPartitions Code = "rack-holds-partitions" // another placement would keep min.insync.replicas without any one rack
	RackMissing         Code = "rack-missing"          // only some nodes have a rack

	TransactionOpen Code = "transaction-open" // read_committed consumers have been waiting for its end for a long time

	OperationBlocked Code = "operation-blocked" // it cannot be completed as the cluster is now
	OperationStalled Code = "operation-stalled" // some of its partitions make no progress
	MoveStalled      Code = "move-stalled"      // a reassignment adds a replica on a node that is down

	MirrorHalted            Code = "mirror-halted"
	MirrorSourceUnreachable Code = "mirror-source-unreachable" // also if it denies access
	MirrorBehind            Code = "mirror-behind"
	MirrorOffsetsStale      Code = "mirror-offsets-stale"
	MirrorGroupDiverged     Code = "mirror-group-diverged"
	MirrorSettingsStale     Code = "mirror-settings-stale"
	MirrorAccessDiffers     Code = "mirror-access-differs"
	MirrorCutOverStuck      Code = "mirror-cut-over-stuck"
	MirrorSourceGrew        Code = "mirror-source-grew" // after a cut-over
	MirrorRecordsLost       Code = "mirror-records-lost"
	MirrorCopyDamaged       Code = "mirror-copy-damaged"
	MirrorCannotCheck       Code = "mirror-cannot-check"
	MirrorTopicsSkipped     Code = "mirror-topics-skipped"

	StoreUnreachable   Code = "store-unreachable"
	StoreDenied        Code = "store-denied"
	StoreFull          Code = "store-full"
	StoreMissing       Code = "store-missing"
	StoreUnsupported   Code = "store-unsupported"
	StoreNotOwned      Code = "store-not-owned"
	StoreMisconfigured Code = "store-misconfigured"
	StoreNeedsUpgrade  Code = "store-needs-upgrade"
	StoreUploadFailing Code = "store-upload-failing"
	StoreUploadBlocked Code = "store-upload-blocked"
	StoreDiskFilling   Code = "store-disk-filling"
	StoreObjectLost    Code = "store-object-lost"
	StoreSweepStopped  Code = "store-sweep-stopped"
	StoreSweepSkipped  Code = "store-sweep-skipped"
	BackupStale        Code = "backup-stale"
	BackupIncomplete   Code = "backup-incomplete"
	BackupFailed       Code = "backup-failed"
	BackupDamaged      Code = "backup-damaged"
	RestoreRunning     Code = "restore-running"
	RestoreFailed      Code = "restore-failed"
)

// Finding is one reason for a verdict. A finding of severity Healthy is a note, such as why the cluster tolerates no failure.
type Finding struct {
	Code     Code  `json:"code"`
	Severity State `json:"severity"`
	// Text describes the finding in one sentence.
	Text string `json:"text"`
	// Next suggests what to do about it. It is empty if there is no such step.
	Next string `json:"next,omitempty"`
	// Nodes are those that the finding is about, or whose return would resolve it, in order.
	Nodes []int32 `json:"nodes,omitempty"`

	// Operation is the id of the operation that the finding is about, 0 for none.
	Operation int64 `json:"operation,omitempty"`

	// TransactionalID identifies the transaction that the finding is about.
	TransactionalID string `json:"transactionalId,omitempty"`

	// Cause is why a node that runs only half works: one of chronikapi's causes of a Trouble, or empty.
	Cause string `json:"cause,omitempty"`

	// Mirror is the name of the mirror that the finding is about.
	Mirror string `json:"mirror,omitempty"`

	// Store is set if the finding is about the object store, backups or a restore.
	Store bool `json:"store,omitempty"`

	// Budget is the kind of state whose memory the finding is about.
	Budget string `json:"budget,omitempty"`

	// Missing is how many of Nodes have to return for a quorum (NoQuorum).
	Missing int `json:"-"`
	// Unconfirmed is set if the cluster may be fine or recover by itself, so that nothing must be given up (NoQuorum, PartitionOffline).
	Unconfirmed bool `json:"-"`
	// Unread is set if a read of this client has failed (NotChecked).
	Unread bool `json:"-"`
	// Strict are the topics whose min.insync.replicas needs all replicas (PartitionUnderMinISR, MinISRNeedsAll).
	Strict []StrictTopic `json:"-"`
}

// StrictTopic is a topic whose min.insync.replicas is at least its number of replicas.
type StrictTopic struct {
	Topic    string // hiddenName if the user may not describe it
	MinISR   int    // as configured: it may exceed Replicas
	Replicas int
}

// NeedsAction reports whether the finding is more than a note. Those about mirrors, the store and racks are, although the cluster is healthy.
func (f *Finding) NeedsAction() bool {
	return f.Severity != Healthy || f.Mirror != "" || (f.Store && f.Code != RestoreRunning && f.Code != NotChecked) ||
		f.Code == RackHoldsQuorum || f.Code == RackHoldsPartitions || f.Code == RackMissing
}

func (s *Status) add(f Finding) { s.Findings = append(s.Findings, f) }

// has reports whether there is a finding with one of the codes.
func (s *Status) has(codes ...Code) bool {
	return slices.ContainsFunc(s.Findings, func(f Finding) bool { return slices.Contains(codes, f.Code) })
}

// Finding returns the first finding with a code that is about a node, or nil.
func (s *Status) Finding(code Code, node int32) *Finding {
	for i := range s.Findings {
		if f := &s.Findings[i]; f.Code == code && len(f.Nodes) > 0 && f.Nodes[0] == node {
			return f
		}
	}
	return nil
}

// Plural returns a count with its noun: "1 topic", "2 topics".
func Plural(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// IDs returns node ids separated by commas.
func IDs(ids []int32) string {
	words := make([]string, len(ids))
	for i, id := range ids {
		words[i] = fmt.Sprint(id)
	}
	return strings.Join(words, ", ")
}

// some returns the first few names and the number of the others.
func some(names []string) string {
	const shown = 3
	known := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return name == hiddenName })
	list := strings.Join(known[:min(len(known), shown)], ", ")
	switch hidden := len(names) - len(known); {
	case len(known) > shown:
		list += fmt.Sprintf(" and %d more", len(names)-shown)
	case hidden > 0 && len(known) > 0:
		list += fmt.Sprintf(" and %d that this user may not describe", hidden)
	case hidden > 0:
		list = fmt.Sprintf("%d that this user may not describe", hidden)
	}
	return list
}
