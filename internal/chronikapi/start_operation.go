package chronikapi

// StartOperationRequest asks the controller to start an operation, which is a long-running change to the cluster.
type StartOperationRequest struct {
	versioned
	// Kind is "rebalance", "remove-node", "drain" or "repair".
	Kind string
	// NodeID is the node that the operation concerns, -1 for none.
	NodeID int32
	// Force permits the removal of a node that is down.
	Force  bool
	Reason string
	// ValidateOnly only returns the plan.
	ValidateOnly bool
	// AcceptLoss permits the removal of a node that is down and has the only copy of some partitions. They are empty afterwards, or lack records.
	AcceptLoss bool
	// WithoutTrash, together with ValidateOnly, plans no moves for the topics in the trash.
	WithoutTrash bool
	// Accepted limits AcceptLoss to these partitions, as the plan has listed them in Lost. Empty means no limit.
	Accepted []string
}

// NewStartOperationRequest returns a request that concerns no node.
func NewStartOperationRequest() *StartOperationRequest { return &StartOperationRequest{NodeID: -1} }

func (r *StartOperationRequest) setDefaults() { *r = *NewStartOperationRequest() }

func (r *StartOperationRequest) fields(w *wire) {
	w.string(&r.Kind)
	w.i32(&r.NodeID)
	w.bool(&r.Force)
	w.string(&r.Reason)
	w.bool(&r.ValidateOnly)
	w.tagged(func(w *wire) { w.bool(&r.AcceptLoss) }, func(w *wire) { w.bool(&r.WithoutTrash) },
		func(w *wire) { list(w, &r.Accepted, (*wire).string) })
}

// NodePlan compares what a node holds before and after an operation. Leaders are the partitions that prefer the node as leader.
type NodePlan struct {
	NodeID                        int32
	ReplicasBefore, ReplicasAfter int32
	LeadersBefore, LeadersAfter   int32
	BytesBefore, BytesAfter       int64
	// DiskBytes is the size of the disk, 0 if it is unknown. PeakBytes is the most that is in use while the operation runs.
	DiskBytes, PeakBytes int64
}

func (n *NodePlan) fields(w *wire) {
	w.i32(&n.NodeID)
	w.i32(&n.ReplicasBefore)
	w.i32(&n.ReplicasAfter)
	w.i32(&n.LeadersBefore)
	w.i32(&n.LeadersAfter)
	w.i64(&n.BytesBefore)
	w.i64(&n.BytesAfter)
	w.i64(&n.DiskBytes)
	w.i64(&n.PeakBytes)
}

// StartOperationResponse contains the plan of an operation.
type StartOperationResponse struct {
	versioned
	ErrorCode    int16
	ErrorMessage string
	// OperationID is the id of the operation, 0 if none has started.
	OperationID int64
	// Needless is set if there is nothing to do. No operation starts then.
	Needless bool
	// Replicas is the number of replicas to copy, Bytes their size, and Leaders the number of partitions whose leader changes.
	Replicas, Leaders int32
	Bytes             int64
	// SharedRacks is the number of partitions whose replicas are in fewer racks than possible, and OnCordoned that of new replicas on
	// cordoned nodes.
	SharedRacks, OnCordoned int32
	// Unmet is what the operation cannot do now, "" for nothing.
	Unmet string
	Nodes []NodePlan
	// Lost are the partitions that lose records, as topic-partition. Without AcceptLoss the operation is refused because of them.
	Lost []string
	// EstimateMs is how long the operation will take, in milliseconds, 0 if it moves nothing or that is unknown.
	EstimateMs int64
	// NodesNeeded is set if the operation is refused for a lack of nodes or disk space, so that another node would help.
	NodesNeeded bool
}

func (r *StartOperationResponse) fields(w *wire) {
	w.i16(&r.ErrorCode)
	w.string(&r.ErrorMessage)
	w.i64(&r.OperationID)
	w.bool(&r.Needless)
	w.i32(&r.Replicas)
	w.i32(&r.Leaders)
	w.i64(&r.Bytes)
	w.i32(&r.SharedRacks)
	w.i32(&r.OnCordoned)
	w.string(&r.Unmet)
	list(w, &r.Nodes, func(w *wire, n *NodePlan) { n.fields(w) })
	w.tagged(func(w *wire) { list(w, &r.Lost, (*wire).string) }, func(w *wire) { w.i64(&r.EstimateMs) }, func(w *wire) { w.bool(&r.NodesNeeded) })
}
