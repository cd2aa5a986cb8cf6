package chronikapi

// NodeEndpoint is an address at which a node can be reached.
type NodeEndpoint struct {
	Listener string // "kafka", "wal" or "raft"
	Host     string
	Port     int32
}

// AddNodeRequest asks the controller to admit a node that waits on an empty disk.
type AddNodeRequest struct {
	versioned
	NodeID int32
	// Endpoints are the addresses of the node. With ReplaceDisk they may be empty if they have not changed.
	Endpoints []NodeEndpoint
	// ReplaceDisk gives a member of the cluster its new disk. The former one is never accepted again.
	ReplaceDisk bool
	// ValidateOnly only checks whether the node can be admitted.
	ValidateOnly bool
	// Accepted are the only copies that ReplaceDisk may give up, as the response to ValidateOnly has listed them. Any other refuses it.
	Accepted []OnlyCopy
	// AcceptListed also accepts the loss of all partitions that Metadata lists for this client. It is set if a request lacks the field:
	// earlier tools look for only copies in Metadata, and send the request only if the user has accepted their loss.
	AcceptListed bool
}

// OnlyCopy is a partition that no other node has in sync, so that it may lose records with the disk of a node.
type OnlyCopy struct {
	Topic     string
	Partition int32
	// Trashed is set if the topic was deleted and can be restored, and Single if the partition has no other replica.
	Trashed, Single bool
}

func (c *OnlyCopy) fields(w *wire) {
	w.string(&c.Topic)
	w.i32(&c.Partition)
	w.bool(&c.Trashed)
	w.bool(&c.Single)
}

func (r *AddNodeRequest) fields(w *wire) {
	if w.reading {
		r.AcceptListed = true // unless its tagged field follows
	}
	w.i32(&r.NodeID)
	list(w, &r.Endpoints, func(w *wire, e *NodeEndpoint) {
		w.string(&e.Listener)
		w.string(&e.Host)
		w.i32(&e.Port)
	})
	w.bool(&r.ReplaceDisk)
	w.bool(&r.ValidateOnly)
	w.tagged(
		func(w *wire) {
			list(w, &r.Accepted, func(w *wire, c *OnlyCopy) {
				w.string(&c.Topic)
				w.i32(&c.Partition)
				w.bool(&c.Trashed)
				w.bool(&c.Single)
			})
		},
		func(w *wire) { w.bool(&r.AcceptListed) },
	)
}

// AddNodeResponse describes the process that waits to be admitted.
type AddNodeResponse struct {
	versioned
	ErrorCode    int16
	ErrorMessage string
	// Unreachable is set if no process answers at the address: the node may not have been started yet.
	Unreachable bool

	DiskID          [16]byte
	SoftwareVersion string
	// ClockAheadMs is how far the clock of the node is ahead of the controller's.
	ClockAheadMs int64
	// FormerDiskID is the disk that is replaced; zero for a new node.
	FormerDiskID [16]byte
	// ReachedBy are the nodes that reach the node at its wal address, apart from the controller.
	ReachedBy []int32
	// Advertised are the addresses that the node reports. Once it has joined, they replace those of the request.
	Advertised []NodeEndpoint
	// FreeBytes and TotalBytes describe its disk. They are 0 if unknown.
	FreeBytes, TotalBytes int64
	// OnlyCopies are those on the disk that is replaced. Guarded is false if the controller is older, and neither lists nor protects them.
	OnlyCopies []OnlyCopy
	Guarded    bool
	// Warning says why the node could not serve partitions, if that is known.
	Warning string
	// Rack is its broker.rack. RackKnown is false if the node or the controller is older.
	Rack      string
	RackKnown bool
}

func (r *AddNodeResponse) fields(w *wire) {
	w.i16(&r.ErrorCode)
	w.string(&r.ErrorMessage)
	w.bool(&r.Unreachable)
	w.id(&r.DiskID)
	w.string(&r.SoftwareVersion)
	w.i64(&r.ClockAheadMs)
	w.id(&r.FormerDiskID)
	w.tagged(
		func(w *wire) { list(w, &r.ReachedBy, (*wire).i32) },
		func(w *wire) {
			list(w, &r.Advertised, func(w *wire, e *NodeEndpoint) {
				w.string(&e.Listener)
				w.string(&e.Host)
				w.i32(&e.Port)
			})
		},
		func(w *wire) { w.i64(&r.FreeBytes) },
		func(w *wire) { w.i64(&r.TotalBytes) },
		func(w *wire) { list(w, &r.OnlyCopies, func(w *wire, c *OnlyCopy) { c.fields(w) }) },
		func(w *wire) { w.bool(&r.Guarded) },
		func(w *wire) { w.string(&r.Warning) },
		func(w *wire) { w.string(&r.Rack) },
		func(w *wire) { w.bool(&r.RackKnown) },
	)
}
