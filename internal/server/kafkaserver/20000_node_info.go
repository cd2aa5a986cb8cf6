package kafkaserver

import (
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/datadir"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/security/certs"
	"github.com/chronik-io/chronik/internal/storage/vfs"
	"github.com/chronik-io/chronik/internal/version"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	register(&api{key: kmsg.Key(chronikapi.NodeInfo), max: chronikapi.NewNodeInfoRequest().MaxVersion(), private: true}, (*nodeAPIs).handleNodeInfo)
}

// handleNodeInfo describes the state of this node.
func (h *nodeAPIs) handleNodeInfo(r *request, req *chronikapi.NodeInfoRequest) kmsg.Response {
	resp := req.ResponseKind().(*chronikapi.NodeInfoResponse)
	st := h.meta.Status()
	resp.ClusterID, resp.NodeID, resp.DiskID, resp.SoftwareVersion = h.clusterID, h.nodeID, st.Self.DiskID, version.Version
	resp.UptimeMs = h.uptime().Milliseconds()
	resp.MirrorSpeedup, resp.StoreSpeedup = int32(h.mirrorSpeedup), int32(h.storeSpeedup)
	h.describeDisk(resp)
	describeMetadataLog(resp, &st)
	im := h.image()
	if h.certs != nil {
		resp.Certificates = h.certs.State()
		resp.CertificateEndsMs, resp.CertificateHosts = certs.FirstEnd(resp.Certificates), certs.Hosts(h.certs.Certificate())
	}
	resp.ImageOffset, resp.ImageHash = im.Offset(), im.Hash().Bytes()
	resp.EntryOffset = chronikapi.None
	if hash, ok := h.entryHash(req.HashAt); ok {
		resp.EntryOffset, resp.EntryHash = req.HashAt, hash
	}
	resp.Leaders, resp.Replicas = countPartitions(im, h.nodeID)
	if h.peers != nil {
		resp.Peers = h.peers()
	}
	resp.Troubles, resp.Store = h.troubles(), h.storeConfigured()
	resp.DamageUnchecked = h.replicas.DamageUnchecked() // first, or damage could be found in between
	resp.Differing = h.differing(r, im)
	for _, d := range h.replicas.Damaged(chronikapi.MaxDamaged) {
		x := chronikapi.DamagedReplica{Topic: d.Replica.Topic(), Partition: d.Replica.ID().Partition, Error: d.Err.Error(),
			Forbidden: d.Forbidden, NoDirectory: d.NoDirectory, NoDonor: d.NoDonor, NoRoom: d.NoRoom, Trimmable: d.Trimmable,
			Holders: d.Holders}
		// Tools match by name, so the damage of a deleted topic would count for its successor.
		if t := im.ClientTopic(x.Topic); t != nil && t.ID != d.Replica.ID().Topic {
			x.Topic = metadata.TrashName(d.Replica.ID().Topic)
		}
		for _, r := range d.Ranges {
			x.Ranges = append(x.Ranges, chronikapi.DamagedRange{From: r.From, To: r.To})
		}
		resp.Damaged = append(resp.Damaged, x)
	}
	resp.Repaired = h.replicas.Repaired()
	resp.Budgets = describeBudgets(h.budgets, h.accessOf(r))
	if req.Outline {
		resp.Outline = h.outlineFor(r, im, resp.Damaged)
	}
	if h.store.Pace().Pending > time.Second { // appends may hold the locks of the replicas until the disk responds
		return resp
	}
	for _, b := range h.replicas.Behind(chronikapi.MaxBehind) {
		resp.Behind = append(resp.Behind, chronikapi.BehindReplica{Topic: b.Topic, Partition: b.Partition.Partition, NodeID: b.Node, LeftBytes: b.Left, ForMs: b.For.Milliseconds()})
	}
	return resp
}

// differing returns the replicas that differ from another node's, without the names that the client may not see.
func (h *nodeAPIs) differing(r *request, im *metadata.Image) (all []chronikapi.DifferingReplica) {
	for _, d := range h.replicas.Differences(chronikapi.MaxDiffering) {
		if t := im.TopicByID(d.Topic); t == nil || t.InTrash() {
			continue
		}
		x := chronikapi.DifferingReplica{Topic: d.TopicName, Partition: d.Partition, NodeID: d.Other, From: d.From, To: d.To}
		if h.accessOf(r).hides(metadata.ACLTopic, d.TopicName) {
			x = chronikapi.DifferingReplica{Partition: -1, NodeID: d.Other, From: chronikapi.None, To: chronikapi.None}
		}
		all = append(all, x)
	}
	return all
}

// accessOf returns what the client may see. The node's own survey has no request, and sees everything.
func (h *nodeAPIs) accessOf(r *request) *access {
	if r == nil {
		return nil
	}
	return r.access(h.guard)
}

// Troubles returns the nodes that this one sees half working, at most chronikapi.MaxTroubles.
func (s *Server) Troubles() (all []chronikapi.Trouble) {
	for _, troubles := range s.deps.Troubles {
		all = append(all, troubles()...)
	}
	return all[:min(len(all), chronikapi.MaxTroubles)]
}

func (h *nodeAPIs) uptime() time.Duration { return time.Since(h.started) }

func (h *nodeAPIs) describeDisk(resp *chronikapi.NodeInfoResponse) {
	resp.DataDir, resp.FreeBytes, resp.TotalBytes = h.config.DataDir, chronikapi.None, chronikapi.None
	if free, total, err := datadir.SegmentSpace(vfs.OS, h.config.DataDir); err == nil {
		resp.FreeBytes, resp.TotalBytes = int64(free), int64(total)
	}
	resp.DiskFull, resp.MinFreeBytes = h.store.NoSpace(), h.config.MinFreeBytes
	resp.CompactionLacksBytes = h.store.CompactionLacks()
	if disks := datadir.Disks(vfs.OS, h.config.DataDir); len(disks) > 1 {
		for _, d := range disks {
			resp.Disks = append(resp.Disks, h.describePart(d))
		}
	}
}

// leastMetadataBytes is the free space below which a disk with the metadata log or the election counts as full.
// The log takes 8 MiB at a time, and its images need space too.
const leastMetadataBytes = 16 << 20

// describePart describes one of the disks of a node that has several.
func (h *nodeAPIs) describePart(d datadir.Disk) chronikapi.NodeDisk {
	has := func(dir string) bool { return slices.Contains(d.Dirs, dir) }
	free := int64(d.FreeBytes)
	belowMinimum := (has(datadir.Top) || has(datadir.Topics)) && free < h.config.MinFreeBytes
	walFull := has(datadir.WAL) && h.store.Usage().NoSpace
	return chronikapi.NodeDisk{
		Dirs:           d.Dirs,
		FreeBytes:      free,
		TotalBytes:     int64(d.TotalBytes),
		RefusesRecords: belowMinimum || walFull,
		MetadataFull:   (has(datadir.Metadata) || has(datadir.Raft)) && free < leastMetadataBytes,
	}
}

func describeMetadataLog(resp *chronikapi.NodeInfoResponse, st *metalog.Status) {
	resp.Role, resp.Voter, resp.Leader = st.Role.String(), st.Voters.Has(st.Self), -1
	if !st.Leader.DiskID.IsZero() {
		resp.Leader = st.Leader.NodeID
	}
	resp.Epoch, resp.BallotTerm, resp.BallotNode = int64(st.Epoch), int64(st.Ballot.Term), st.Ballot.Member.NodeID
	resp.Start, resp.Commit, resp.Applied, resp.End, resp.Durable, resp.Snapshot = st.Start, st.Commit, st.Applied, st.End, st.Durable, st.Snapshot
	resp.FaultFrom = chronikapi.None
	if st.Fault != nil {
		resp.FaultFrom = st.Fault.From
	}
}

// entryHash returns the chain hash of a committed entry, and false if this node does not have the entry or hides its hash.
func (h *nodeAPIs) entryHash(offset int64) ([16]byte, bool) {
	if offset < h.image().Cluster().HiddenBefore {
		return [16]byte{}, false
	}
	entries, _, err := h.meta.ReadEntries(offset, 1)
	if err != nil || len(entries) == 0 {
		return [16]byte{}, false
	}
	return entries[0].Hash, true
}

// countPartitions returns how many partitions a broker leads and how many replicas it has.
func countPartitions(im *metadata.Image, id int32) (leaders, replicas int32) {
	for t := range im.Topics() {
		for _, p := range t.Partitions {
			if p.Leader == id {
				leaders++
			}
			if p.HasReplica(id) {
				replicas++
			}
		}
	}
	return leaders, replicas
}
