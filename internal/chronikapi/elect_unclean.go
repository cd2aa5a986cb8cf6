package chronikapi

// ElectUncleanRequest asks the controller to elect replicas that are not in sync for partitions without a leader. Unlike Kafka's
// ElectLeaders, it can show the plan first, and does nothing else than that.
type ElectUncleanRequest struct {
	versioned
	Partitions []ShownElection
	// ValidateOnly only returns the plans.
	ValidateOnly bool
}

// ShownElection is a partition, and the digest of the plan that was shown for it.
type ShownElection struct {
	Topic     string
	Partition int32
	Digest    [16]byte
}

func (r *ElectUncleanRequest) fields(w *wire) {
	list(w, &r.Partitions, func(w *wire, p *ShownElection) {
		w.string(&p.Topic)
		w.i32(&p.Partition)
		w.id(&p.Digest)
	})
	w.bool(&r.ValidateOnly)
}

// ElectionPlan is what an election does to a partition, or why there is none.
type ElectionPlan struct {
	ErrorCode    int16
	ErrorMessage string
	Leader       int32
	// Unclean is false if the leader has every acknowledged record.
	Unclean  bool
	Replicas []ElectionReplica
	Digest   [16]byte
}

// ElectionReplica is a replica in the plan of an election. Numbers are None if they are unknown.
type ElectionReplica struct {
	NodeID int32
	// State is "up", "damaged", "down", or "lost" for a disk that the cluster refuses.
	State string
	// InSync is set if the replica has every acknowledged record.
	InSync bool
	// Start and End are the offsets of its log, and Erased is how many of those it loses.
	Start, End, Erased int64
}

// ElectUncleanResponse contains one plan for each partition of the request, in the same order.
type ElectUncleanResponse struct {
	versioned
	ErrorCode    int16
	ErrorMessage string
	Plans        []ElectionPlan
}

func (r *ElectUncleanResponse) fields(w *wire) {
	w.i16(&r.ErrorCode)
	w.string(&r.ErrorMessage)
	list(w, &r.Plans, func(w *wire, p *ElectionPlan) {
		w.i16(&p.ErrorCode)
		w.string(&p.ErrorMessage)
		w.i32(&p.Leader)
		w.bool(&p.Unclean)
		list(w, &p.Replicas, func(w *wire, r *ElectionReplica) {
			w.i32(&r.NodeID)
			w.string(&r.State)
			w.bool(&r.InSync)
			w.i64(&r.Start)
			w.i64(&r.End)
			w.i64(&r.Erased)
		})
		w.id(&p.Digest)
	})
}
