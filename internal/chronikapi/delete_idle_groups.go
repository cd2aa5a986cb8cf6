package chronikapi

// MaxGroupPatterns bounds DeleteIdleGroupsRequest.Patterns.
const MaxGroupPatterns = 32

// DeleteIdleGroupsRequest asks a node to delete idle groups in one of its partitions of
// __consumer_offsets. The client repeats it until the node has no partition left.
type DeleteIdleGroupsRequest struct {
	versioned
	// Patterns select groups by their ids, as those of a mirror do.
	Patterns []string
	// IdleMs is how long a group must have been without members and commits.
	IdleMs int64
	DryRun bool
	// From is the lowest partition that the node may choose.
	From int32
}

func (r *DeleteIdleGroupsRequest) fields(w *wire) {
	list(w, &r.Patterns, (*wire).string)
	w.i64(&r.IdleMs)
	w.bool(&r.DryRun)
	w.i32(&r.From)
}

// DeleteIdleGroupsResponse counts the matching groups of one partition.
type DeleteIdleGroupsResponse struct {
	versioned
	ErrorCode    int16
	ErrorMessage string
	// Partition is the one that the node has chosen, also after an error. It is -1 if none is left.
	Partition int32
	// Partitions is how many the cluster has.
	Partitions int32
	// More is set if the partition needs another request. Only Idle is then complete.
	More bool
	// Idle groups were deleted, unless it was a dry run. The others stay.
	Idle, InUse, Recent, Denied int32
	// Examples are a few of the idle groups of a dry run.
	Examples []IdleGroup
}

// IdleGroup is a group and how long it has been idle.
type IdleGroup struct {
	Group  string
	IdleMs int64
}

func (r *DeleteIdleGroupsResponse) fields(w *wire) {
	w.i16(&r.ErrorCode)
	w.string(&r.ErrorMessage)
	w.i32(&r.Partition)
	w.i32(&r.Partitions)
	w.bool(&r.More)
	w.i32(&r.Idle)
	w.i32(&r.InUse)
	w.i32(&r.Recent)
	w.i32(&r.Denied)
	list(w, &r.Examples, func(w *wire, g *IdleGroup) {
		w.string(&g.Group)
		w.i64(&g.IdleMs)
	})
}
