package chronikapi

// DescribeOperationsRequest asks the controller for the running and recently ended operations, and for the nodes that are cordoned,
// draining or leaving.
type DescribeOperationsRequest struct {
	versioned
	// OperationID selects one operation; 0 for all.
	OperationID int64
}

func (r *DescribeOperationsRequest) fields(w *wire) { w.i64(&r.OperationID) }

// MaxStalled bounds Operation.Stalled.
const MaxStalled = 100

// Stalled is a partition whose move or repair makes no progress.
type Stalled struct {
	Topic     string
	Partition int32
	NodeID    int32 // the node that it waits for
	Reason    string
}

// Operation is an operation with its progress. The progress of an operation that has ended is empty.
type Operation struct {
	ID     int64
	Kind   string
	NodeID int32 // -1 for none
	Author string
	Reason string
	State  string // "running", "done", "cancelled" or "failed"
	Detail string // explains the final state
	// StartedMs and EndedMs are Unix milliseconds; EndedMs is 0 while the operation runs.
	StartedMs, EndedMs int64
	// PlannedBytes is what had to be copied according to the first plan, and LeftBytes what is still to copy.
	PlannedBytes, LeftBytes int64
	// Moving is the number of partitions that are being copied, and Waiting the number of moves that have not started or, for a drain, of
	// leaderships left to move.
	Moving, Waiting int32
	// Leaders is the number of partitions that the operation's node leads.
	Leaders int32
	// Blocked is the reason why parts of the goal cannot be reached now.
	Blocked string
	// Stalled has at most MaxStalled partitions; StalledCount is the total number.
	Stalled      []Stalled
	StalledCount int32
	// WaitsFor is the operation whose moves start before the waiting ones, 0 if there is none.
	WaitsFor int64
	// Note says what a running operation leaves out; it ends nevertheless. It is a tagged field: earlier
	// releases send this text in Blocked.
	Note string
}

func (o *Operation) fields(w *wire) {
	w.i64(&o.ID)
	w.string(&o.Kind)
	w.i32(&o.NodeID)
	w.string(&o.Author)
	w.string(&o.Reason)
	w.string(&o.State)
	w.string(&o.Detail)
	w.i64(&o.StartedMs)
	w.i64(&o.EndedMs)
	w.i64(&o.PlannedBytes)
	w.i64(&o.LeftBytes)
	w.i32(&o.Moving)
	w.i32(&o.Waiting)
	w.i32(&o.Leaders)
	w.string(&o.Blocked)
	list(w, &o.Stalled, func(w *wire, s *Stalled) {
		w.string(&s.Topic)
		w.i32(&s.Partition)
		w.i32(&s.NodeID)
		w.string(&s.Reason)
	})
	w.i32(&o.StalledCount)
	w.tagged(func(w *wire) { w.i64(&o.WaitsFor) }, func(w *wire) { w.string(&o.Note) })
}

// NodeState is the administrative state of a node, as set by an operator.
type NodeState struct {
	NodeID   int32
	Cordoned bool // it gets no new replicas
	Draining bool // it leads only what no other node can
	Leaving  bool // it is being removed
}

// DescribeOperationsResponse contains operations sorted by id.
type DescribeOperationsResponse struct {
	versioned
	ErrorCode    int16
	ErrorMessage string
	// NowMs is the time of the controller in Unix milliseconds.
	NowMs      int64
	Operations []Operation
	// Nodes are those that are cordoned, drained or removed.
	Nodes []NodeState
	// Healing has an entry for each member that is down and not leaving, sorted by id. Earlier releases send none.
	Healing []Healing
}

func (r *DescribeOperationsResponse) fields(w *wire) {
	w.i16(&r.ErrorCode)
	w.string(&r.ErrorMessage)
	w.i64(&r.NowMs)
	list(w, &r.Operations, func(w *wire, o *Operation) { o.fields(w) })
	list(w, &r.Nodes, func(w *wire, n *NodeState) {
		w.i32(&n.NodeID)
		w.bool(&n.Cordoned)
		w.bool(&n.Draining)
		w.bool(&n.Leaving)
	})
	w.tagged(func(w *wire) { list(w, &r.Healing, func(w *wire, h *Healing) { h.fields(w) }) })
}
