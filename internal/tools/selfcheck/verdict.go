package selfcheck

import (
	"slices"

	"github.com/chronik-io/chronik/internal/meta/survey"
	"github.com/chronik-io/chronik/internal/tools/health"
)

// nodeCodes are the codes of findings about one node, the first that they list.
var nodeCodes = []health.Code{
	health.NodeUnreachable, health.NodeFenced, health.NodeUnregistered, health.NodeWiped, health.NodeRefused, health.NodeDiskLost,
	health.NodeLagging, health.NodeMetadataDamaged, health.NodeStalled, health.NodeSlow, health.LinkBroken, health.ClockWrong, health.ExpiryWaits, health.NodeDiskFull,
	health.CertificateEnds, health.CertificateNotLoaded, health.CertificateUnfit, health.CertificateForeignList,
	health.CompactionNoSpace, health.ReplicaBehind, health.MoveStalled, health.NodeHealed, health.NodeWALDamaged, health.DamageRepaired,
	health.NodeBudget,
}

// mirrorCodes need the controller's answer.
var mirrorCodes = []health.Code{
	health.MirrorHalted, health.MirrorSourceUnreachable, health.MirrorBehind, health.MirrorOffsetsStale, health.MirrorGroupDiverged, health.MirrorSettingsStale,
	health.MirrorCutOverStuck, health.MirrorSourceGrew, health.MirrorRecordsLost, health.MirrorCannotCheck, health.MirrorTopicsSkipped, health.MirrorAccessDiffers,
	health.MirrorCopyDamaged,
}

// storeCodes need it too.
var storeCodes = []health.Code{
	health.StoreUnreachable, health.StoreDenied, health.StoreMissing, health.StoreUnsupported, health.StoreNotOwned,
	health.StoreMisconfigured, health.StoreNeedsUpgrade, health.StoreUploadFailing, health.StoreUploadBlocked, health.StoreDiskFilling,
	health.StoreObjectLost, health.StoreSweepStopped, health.StoreSweepSkipped, health.BackupStale, health.BackupIncomplete,
	health.BackupFailed, health.BackupDamaged, health.RestoreRunning, health.RestoreFailed, health.StoreFull,
}

// Codes are those that a node judges. The others are about a client: whether it reaches the cluster and each advertised address, and what
// its listener and its ACLs hide.
var Codes = slices.Concat(nodeCodes, mirrorCodes, storeCodes, []health.Code{
	health.ViewPartial, health.UpgradeUnfinalized, health.TrashOnFullDisk, health.MetadataDiverged, health.NoController, health.NoQuorum,
	health.PartitionOffline, health.PartitionUnderMinISR, health.PartitionUnreadable, health.PartitionRepairing, health.PartitionUnderReplicated,
	health.MinISRNeedsAll, health.SingleReplica, health.TransactionOpen, health.OperationBlocked, health.OperationStalled,
	health.RackHoldsQuorum, health.RackHoldsPartitions, health.RackMissing, health.ReplicasDiffer, health.NotChecked,
})

// verdictOf counts the findings of a status. A code whose facts are unread is left out, unless it was found anyway.
func verdictOf(s *health.Status, answered int, unread []health.Code) survey.Verdict {
	v := survey.Verdict{State: string(s.State), Tolerates: s.Tolerates, Answered: answered, Findings: map[string]int{}, Nodes: map[string][]int32{}}
	if s.State == health.Unavailable { // health looks at the redundancy only of a cluster that works
		unread = append(unread, health.MinISRNeedsAll, health.SingleReplica)
	}
	for _, code := range Codes {
		if !slices.Contains(unread, code) {
			v.Findings[string(code)] = 0
		}
	}
	for i := range s.Findings {
		f := &s.Findings[i]
		code := string(f.Code)
		if slices.Contains(Codes, f.Code) {
			v.Findings[code]++
		}
		if slices.Contains(nodeCodes, f.Code) && !slices.Contains(v.Nodes[code], f.Nodes[0]) {
			v.Nodes[code] = append(v.Nodes[code], f.Nodes[0])
		}
	}
	return v
}
