package chronikapi

// Limits of DeleteTransactionalIDs.
const (
	MaxIDPatterns     = 100  // in a request
	MaxIDPatternBytes = 1024 // of each
	MaxIDExamples     = 5    // in a response
)

// OnlyCoordinators is the partition of a request that asks only for the coordinators.
const OnlyCoordinators int32 = -1

// DeleteTransactionalIDsRequest asks the coordinator of one partition of __transaction_state to delete
// the transactional ids that match a pattern, have no open transaction, and have not been used for
// longer than IdleMs. It affects only ids that the client may write with.
type DeleteTransactionalIDsRequest struct {
	versioned
	Partition int32
	Patterns  []string // as in path.Match
	IdleMs    int64
	TimeoutMs int32
	// ValidateOnly counts the ids without deleting them.
	ValidateOnly bool
}

// Timeout implements kmsg.TimeoutRequest, so that clients wait for a large partition.
func (r *DeleteTransactionalIDsRequest) Timeout() int32 { return r.TimeoutMs }

func (r *DeleteTransactionalIDsRequest) fields(w *wire) {
	w.i32(&r.Partition)
	list(w, &r.Patterns, func(w *wire, p *string) { w.string(p) })
	w.i64(&r.IdleMs)
	w.i32(&r.TimeoutMs)
	w.bool(&r.ValidateOnly)
}

// DeleteTransactionalIDsResponse counts the ids. With an error, some may have been deleted too.
type DeleteTransactionalIDsResponse struct {
	versioned
	ErrorCode    int16
	ErrorMessage string
	// Coordinators has the node for each partition, or -1. It is set only for OnlyCoordinators, and is
	// empty if no transactional id was ever used.
	Coordinators []int32
	// Count is the number of ids that were deleted, or would be. Examples are the first of them.
	Count    int64
	Examples []string
	// Denied counts the matching idle ids that the client may describe, but not write with.
	Denied int64
}

func (r *DeleteTransactionalIDsResponse) fields(w *wire) {
	w.i16(&r.ErrorCode)
	w.string(&r.ErrorMessage)
	list(w, &r.Coordinators, func(w *wire, node *int32) { w.i32(node) })
	w.i64(&r.Count)
	list(w, &r.Examples, func(w *wire, id *string) { w.string(id) })
	w.i64(&r.Denied)
}
