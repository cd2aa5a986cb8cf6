package chronikapi

// None is the value of an offset or number that is unknown or was not requested.
const None int64 = -1

// NodeInfoRequest asks a node for its state.
type NodeInfoRequest struct {
	versioned
	// HashAt is the offset of a metadata log entry whose hash is requested, or None.
	HashAt int64
	// Outline requests the field of that name. It is a tagged field.
	Outline bool
}

// NewNodeInfoRequest returns a request without HashAt.
func NewNodeInfoRequest() *NodeInfoRequest { return &NodeInfoRequest{HashAt: None} }

// MaxVersion returns 3. Version 1 added Damaged, version 2 DiskFull and MinFreeBytes, version 3 Behind.
func (*NodeInfoRequest) MaxVersion() int16 { return 3 }

func (r *NodeInfoRequest) setDefaults() { *r = *NewNodeInfoRequest() }

func (r *NodeInfoRequest) fields(w *wire) {
	w.i64(&r.HashAt)
	w.tagged(func(w *wire) { w.bool(&r.Outline) })
}

// The states of a connection to another node.
const (
	PeerConnected   = "connected"   // both directions
	PeerHalf        = "half"        // one direction only
	PeerRefused     = "refused"     // no process listens at its address
	PeerUnreachable = "unreachable" // no connection, for another reason
	PeerEmpty       = "empty"       // a process with its id runs on an empty directory and waits to be admitted
	PeerBanned      = "banned"      // its disk was restored to an older state, or a copy of it has run; the metadata log ignores it
	PeerMoved       = "moved"       // it has left Address without a clean stop, and needs --moved-from
	PeerRefuses     = "refuses"     // it knows a later state of the reporting node's disk
	PeerSnapshot    = "snapshot"    // its directory is a copy from its last run
)

// Peer is the state of the connections between the node and another one.
type Peer struct {
	NodeID  int32
	Address string
	State   string
	// HeardMsAgo is the time since the last frame from the peer in milliseconds, None if there was none.
	HeardMsAgo int64
	Error      string
}

func (p *Peer) fields(w *wire) {
	w.i32(&p.NodeID)
	w.string(&p.Address)
	w.string(&p.State)
	w.i64(&p.HeardMsAgo)
	w.string(&p.Error)
}

// DamagedReplica is a replica on the node that is known to have unreadable data.
type DamagedReplica struct {
	Topic     string
	Partition int32
	Error     string

	// The rest is in a tagged field of the response: empty if the node is older.
	Ranges      []DamagedRange // the first 64, in order
	Forbidden   bool           // the node lacks the permission for a file or the directory
	NoDirectory bool           // it cannot create files in the directory, so the replica is not rebuilt
	NoDonor     bool           // it leads, and only a discard gets past one of the ranges
	NoRoom      bool           // a repair or discard lacks disk space
	Trimmable   bool           // the topic allows DeleteRecords
	Holders     Holders        // in a later tagged field
}

// DamagedRange is a range of offsets. To is exclusive.
type DamagedRange struct{ From, To int64 }

// damageFields are the later fields of each entry of Damaged.
func (r *NodeInfoResponse) damageFields(w *wire) {
	for i := 0; i < len(r.Damaged) && w.version >= 1; i++ {
		d := &r.Damaged[i]
		list(w, &d.Ranges, func(w *wire, r *DamagedRange) {
			w.i64(&r.From)
			w.i64(&r.To)
		})
		for _, flag := range []*bool{&d.Forbidden, &d.NoDirectory, &d.NoDonor, &d.NoRoom, &d.Trimmable} {
			w.bool(flag)
		}
	}
}

// MaxDamaged bounds NodeInfoResponse.Damaged.
const MaxDamaged = 1000

// DifferingReplica is a replica on the node whose committed records differ from those on another node.
type DifferingReplica struct {
	Topic     string // empty if the user may not describe it
	Partition int32
	NodeID    int32 // the other node
	// From and To enclose the differences. To is exclusive.
	From, To int64
}

// MaxDiffering bounds NodeInfoResponse.Differing.
const MaxDiffering = 1000

// verdictFields are what the node knows from earlier checks, besides Damaged.
func (r *NodeInfoResponse) verdictFields(w *wire) {
	w.bool(&r.DamageUnchecked)
	list(w, &r.Differing, func(w *wire, d *DifferingReplica) {
		w.string(&d.Topic)
		w.i32(&d.Partition)
		w.i32(&d.NodeID)
		w.i64(&d.From)
		w.i64(&d.To)
	})
}

// BehindReplica is a follower of a partition that the node leads. It is connected but out of sync, and is not catching up.
type BehindReplica struct {
	Topic     string
	Partition int32
	NodeID    int32 // the follower's
	LeftBytes int64 // what it lacked when it was closest
	ForMs     int64
}

// MaxBehind bounds NodeInfoResponse.Behind.
const MaxBehind = 1000

// NodeInfoResponse is the state of a node. Offsets are offsets in the metadata log.
type NodeInfoResponse struct {
	versioned
	ErrorCode    int16
	ErrorMessage string

	ClusterID       string
	NodeID          int32
	DiskID          [16]byte
	SoftwareVersion string
	UptimeMs        int64
	DataDir         string
	FreeBytes       int64 // free space on the disk of the segments; None if unknown
	TotalBytes      int64

	// Role is the node's role in the metadata log: follower, fencing, adopting, opening or leader.
	Role   string
	Voter  bool
	Leader int32 // the leader that the node knows of, or -1
	Epoch  int64 // of the last entry
	// BallotTerm and BallotNode identify the last ballot that the node promised.
	BallotTerm int64
	BallotNode int32
	Start      int64 // first readable offset
	Commit     int64 // entries below are committed
	Applied    int64 // entries below are in the image
	End        int64 // entries below are in the node's log
	Durable    int64 // entries below are on the node's disk
	Snapshot   int64 // entries below are in the latest image file
	FaultFrom  int64 // entries from here on may be lost; None if there is no fault

	// ImageOffset is the offset of the last entry in the current image, and ImageHash the hash of that image.
	ImageOffset int64
	ImageHash   [16]byte
	// EntryOffset is the request's HashAt, or None if the node does not have that entry. EntryHash is its hash, which also covers all
	// entries before it.
	EntryOffset int64
	EntryHash   [16]byte

	Leaders  int32 // number of partitions that the node leads
	Replicas int32 // number of replicas on the node
	Peers    []Peer
	Damaged  []DamagedReplica // since version 1; at most MaxDamaged

	// DiskFull is set while the node refuses records because its disk has less than MinFreeBytes free or a write ran out of space. Since
	// version 2.
	DiskFull     bool
	MinFreeBytes int64 // since version 2; otherwise 0

	Behind []BehindReplica // since version 3; at most MaxBehind

	// CertificateEndsMs is when the node's certificate expires, in Unix milliseconds, and CertificateHosts are the names and addresses in it.
	// Both are tagged fields: 0 and empty if the node has no certificate or is older.
	CertificateEndsMs int64
	CertificateHosts  []string
	// Certificates is the state of the node's certificate files. It is a tagged field: empty if the node has none or is older.
	Certificates Certificates
	// Outline and Troubles are tagged fields too.
	Outline  Outline
	Troubles []Trouble // at most MaxTroubles
	// Store is set if the node has a [store] section, or its cluster a store. It is a tagged field.
	Store bool
	// MirrorSpeedup and StoreSpeedup divide the node's intervals for tests, and are 1 otherwise. They are a tagged field: 0 if the node is older.
	MirrorSpeedup, StoreSpeedup int32
	// CompactionLacksBytes is the free space that the cleaner waits for, in addition to FreeBytes. It is a tagged field.
	CompactionLacksBytes int64
	// Repaired is in a tagged field too.
	Repaired []RepairedReplica
	// Disks is set if the data directory is spread over several disks. It is a tagged field.
	Disks []NodeDisk
	// DamageUnchecked is set until the node has read again what was damaged before its start, so that
	// Damaged may be incomplete. It shares a tagged field with Differing, which has at most MaxDiffering.
	DamageUnchecked bool
	Differing       []DifferingReplica
	// Budgets is a tagged field.
	Budgets []NodeBudget
}

// NodeDisk is one of the disks of a node.
type NodeDisk struct {
	// Dirs are the subdirectories of the data directory on the disk, after "." if that directory itself is on it.
	Dirs                  []string
	FreeBytes, TotalBytes int64
	// RefusesRecords is set if the node accepts no records because this disk is full.
	RefusesRecords bool
	// MetadataFull is set if the disk is too full for the metadata log or the election, which are on it.
	MetadataFull bool
}

func (d *NodeDisk) fields(w *wire) {
	list(w, &d.Dirs, (*wire).string)
	w.i64(&d.FreeBytes)
	w.i64(&d.TotalBytes)
	w.bool(&d.RefusesRecords)
	w.bool(&d.MetadataFull)
}

// MaxVersion returns 3. Version 1 added Damaged, version 2 DiskFull and MinFreeBytes, version 3 Behind.
func (*NodeInfoResponse) MaxVersion() int16 { return 3 }

func (r *NodeInfoResponse) fields(w *wire) {
	w.i16(&r.ErrorCode)
	w.string(&r.ErrorMessage)
	w.string(&r.ClusterID)
	w.i32(&r.NodeID)
	w.id(&r.DiskID)
	w.string(&r.SoftwareVersion)
	w.i64(&r.UptimeMs)
	w.string(&r.DataDir)
	w.i64(&r.FreeBytes)
	w.i64(&r.TotalBytes)
	w.string(&r.Role)
	w.bool(&r.Voter)
	w.i32(&r.Leader)
	w.i64(&r.Epoch)
	w.i64(&r.BallotTerm)
	w.i32(&r.BallotNode)
	w.i64(&r.Start)
	w.i64(&r.Commit)
	w.i64(&r.Applied)
	w.i64(&r.End)
	w.i64(&r.Durable)
	w.i64(&r.Snapshot)
	w.i64(&r.FaultFrom)
	w.i64(&r.ImageOffset)
	w.id(&r.ImageHash)
	w.i64(&r.EntryOffset)
	w.id(&r.EntryHash)
	w.i32(&r.Leaders)
	w.i32(&r.Replicas)
	list(w, &r.Peers, func(w *wire, p *Peer) { p.fields(w) })
	if w.version >= 1 {
		list(w, &r.Damaged, func(w *wire, d *DamagedReplica) {
			w.string(&d.Topic)
			w.i32(&d.Partition)
			w.string(&d.Error)
		})
	}
	if w.version >= 2 {
		w.bool(&r.DiskFull)
		w.i64(&r.MinFreeBytes)
	}
	if w.version >= 3 {
		list(w, &r.Behind, func(w *wire, b *BehindReplica) {
			w.string(&b.Topic)
			w.i32(&b.Partition)
			w.i32(&b.NodeID)
			w.i64(&b.LeftBytes)
			w.i64(&b.ForMs)
		})
	}
	w.tagged(func(w *wire) { w.i64(&r.CertificateEndsMs) }, func(w *wire) { list(w, &r.CertificateHosts, (*wire).string) },
		r.Certificates.fields, r.Outline.fields, func(w *wire) { list(w, &r.Troubles, func(w *wire, t *Trouble) { t.fields(w) }) },
		func(w *wire) { w.bool(&r.Store) },
		func(w *wire) {
			w.i32(&r.MirrorSpeedup)
			w.i32(&r.StoreSpeedup)
		}, r.damageFields,
		func(w *wire) { w.i64(&r.CompactionLacksBytes) },
		r.holderFields,
		func(w *wire) { list(w, &r.Disks, func(w *wire, d *NodeDisk) { d.fields(w) }) },
		r.verdictFields,
		r.budgetFields)
}
