package health

import (
	"encoding/hex"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

// Status is the state of a cluster. Fields that the cluster does not report are -1.
type Status struct {
	ClusterID  string      `json:"clusterId"`
	State      State       `json:"state"`
	Tolerates  int         `json:"toleratesFailures"`
	Controller int32       `json:"controller"`
	Nodes      []Node      `json:"nodes"`
	Quorum     *Quorum     `json:"quorum"`
	Counts     Counts      `json:"counts"`
	Findings   []Finding   `json:"findings"`
	Operations []Operation `json:"operations"` // that are running
	// HashOffset is the entry whose hash was compared over all nodes, -1 for none.
	HashOffset   int64 `json:"hashOffset"`
	HashesDiffer bool  `json:"hashesDiffer"`
	// Mirrors is nil if the cluster has none, or does not report them.
	Mirrors []MirrorSummary `json:"mirrors,omitempty"`
	// Store is nil if the cluster has none, or does not report it.
	Store *StoreSummary `json:"store,omitempty"`
	// Racks is nil unless the nodes are in two racks or more, or may be.
	Racks []Rack `json:"racks,omitempty"`

	// Partitions are those that the user may describe, without the metadata log's, by topic and number. Hidden are the others.
	Partitions []Partition `json:"-"`
	Hidden     []Partition `json:"-"`
	// Gap is set if there may be further partitions.
	Gap *Gap `json:"-"`

	minISR map[string]int // as configured, by topic
}

// Partition is the state of a partition: what the metadata says, and what Assess derives from it.
type Partition struct {
	Topic       string  `json:"topic"`
	Partition   int32   `json:"partition"`
	Internal    bool    `json:"internal"`
	Leader      int32   `json:"leader"` // -1: none
	LeaderEpoch int32   `json:"leaderEpoch"`
	Replicas    []int32 `json:"replicas"`
	ISR         []int32 `json:"isr"`
	Adding      []int32 `json:"adding,omitempty"` // replicas that a reassignment adds; the partition does not need them yet
	Live        []int32 `json:"liveIsr"`          // members of the ISR whose node answers
	MinISR      int     `json:"minIsr"`           // min.insync.replicas, at most the number of replicas; -1 if it is not known
	Damaged     []int32 `json:"damaged"`          // nodes that found their own replica damaged

	Offline         bool `json:"offline"`         // no leader that answers
	LeaderFull      bool `json:"leaderDiskFull"`  // its leader accepts no records, because its disk is full
	UnderReplicated bool `json:"underReplicated"` // fewer live replicas in sync than replicas
	UnderMinISR     bool `json:"underMinIsr"`     // acks=all is refused
	AtMinISR        bool `json:"atMinIsr"`        // one more loss, and acks=all is refused

	// Hidden is set if the user may not describe the topic. Topic is a placeholder then, unless the topic is internal.
	Hidden bool `json:"-"`
}

// State is the verdict on a cluster, and the severity of a finding.
type State string

// Healthy: all nodes and replicas are available. Degraded: all partitions are available, with reduced redundancy. Unavailable: some
// partitions or the metadata are unavailable. Unknown: nothing is wrong with the part of the cluster that could be read.
const (
	Healthy     State = "HEALTHY"
	Degraded    State = "DEGRADED"
	Unavailable State = "UNAVAILABLE"
	Unknown     State = "UNKNOWN"
)

// NodeState describes how a node answers.
type NodeState string

// The states of a node.
const (
	Up          NodeState = "up"
	Fenced      NodeState = "fenced"
	Unreachable NodeState = "unreachable"
	Missing     NodeState = "missing" // named by partitions or voters, but not registered
)

// Node is one member of the cluster, reachable or not.
type Node struct {
	ID             int32     `json:"id"`
	State          NodeState `json:"state"`
	Role           string    `json:"role"`
	Rack           string    `json:"rack"`
	Address        string    `json:"address"`
	RTTMs          float64   `json:"rttMs"`
	MetadataOffset int64     `json:"metadataOffset"`
	MetadataLag    int64     `json:"metadataLag"`
	Leaders        int       `json:"leaders"`
	Replicas       int       `json:"replicas"`
	UsedBytes      int64     `json:"usedBytes"`
	FreeBytes      int64     `json:"freeBytes"`
	TotalBytes     int64     `json:"totalBytes"`
	MinFreeBytes   int64     `json:"minFreeBytes"`       // below this, it accepts no records; 0 if it is not known
	DiskFull       bool      `json:"diskFull"`           // it accepts no records for that reason
	Cordoned       bool      `json:"cordoned,omitempty"` // it gets no new replicas
	Draining       bool      `json:"draining,omitempty"` // it leads only what no other node can
	Leaving        bool      `json:"leaving,omitempty"`  // it is being removed
	Error          string    `json:"error,omitempty"`

	// Fields that only Chronik nodes report; "" and -1 if it is not known, or 0 where it can be omitted.
	Version  string `json:"version,omitempty"`
	Disk     string `json:"diskId,omitempty"`
	UptimeMs int64  `json:"uptimeMs"`
	// CertificateDays is the number of days until the node's certificate expires.
	CertificateDays int `json:"certificateDays,omitempty"`
	// LogRole is the node's role in the metadata log: follower, fencing, adopting, opening or leader.
	LogRole string `json:"metadataRole,omitempty"`
	// ImageHash is the hash of the node's metadata image at ImageOffset.
	ImageOffset int64  `json:"imageOffset"`
	ImageHash   string `json:"imageHash,omitempty"`
	// EntryHash is the hash of the metadata entry at HashOffset, an offset that all nodes have: equal hashes mean equal histories.
	HashOffset int64  `json:"hashOffset"`
	EntryHash  string `json:"entryHash,omitempty"`

	// Running is set for an unreachable node that works for the rest of the cluster.
	Running bool `json:"running,omitempty"`
	// Unlisted is set if the node has no address on the tool's listener. Its state is what other nodes report.
	Unlisted bool `json:"unlisted,omitempty"`
	// RackKnown is set if Rack is from the registration of a node without an Address.
	RackKnown bool `json:"-"`
	// FinalizedVersion is the cluster's metadata.version as the node knows it, and LatestVersion the highest that it supports.
	FinalizedVersion int32 `json:"-"`
	LatestVersion    int32 `json:"-"`

	// Sizes are the bytes of the node's replicas by topic and partition, nil if they are not known.
	Sizes map[string]map[int32]int64 `json:"-"`
	// Info is the node's full answer, nil if it is not a Chronik node.
	Info *chronikapi.NodeInfoResponse `json:"-"`
}

// SetInfo fills in what a Chronik node reports about itself.
func (n *Node) SetInfo(info *chronikapi.NodeInfoResponse) {
	n.Info = info
	n.Version, n.Disk, n.UptimeMs = info.SoftwareVersion, hex.EncodeToString(info.DiskID[:]), info.UptimeMs
	n.LogRole = info.Role
	n.MetadataOffset, n.ImageHash, n.ImageOffset = info.Applied, hex.EncodeToString(info.ImageHash[:]), info.ImageOffset
	if info.TotalBytes > 0 {
		n.FreeBytes, n.TotalBytes = info.FreeBytes, info.TotalBytes
	}
	n.DiskFull, n.MinFreeBytes = info.DiskFull, info.MinFreeBytes
}

// Uptime returns how long the node has been running. It is negative if that is not known.
func (n *Node) Uptime() time.Duration { return time.Duration(n.UptimeMs) * time.Millisecond }

// Quorum is the state of the metadata log's voters.
type Quorum struct {
	Leader        int32   `json:"leader"`
	Epoch         int32   `json:"epoch"`
	HighWatermark int64   `json:"highWatermark"`
	Voters        []int32 `json:"voters"`
	Observers     []int32 `json:"observers"`
	// LostDisks are the observers whose disks were barred by unsafe-recover and have not been replaced.
	LostDisks []int32 `json:"-"`
}

// Counts are sums over all partitions.
type Counts struct {
	Topics          int `json:"topics"`
	Partitions      int `json:"partitions"`
	Replicas        int `json:"replicas"`
	UnderReplicated int `json:"underReplicated"`
	Offline         int `json:"offline"`
	AtMinISR        int `json:"atMinIsr"`
	UnderMinISR     int `json:"underMinIsr"`
	Damaged         int `json:"damaged"` // partitions with a damaged replica
	// HiddenTopics is how many of Topics the user may not describe.
	HiddenTopics int `json:"hiddenTopics,omitempty"`
}
