package chronikapi

// DiscardDamageRequest asks the leader of a partition to give up the damaged offsets that no replica can supply (F9).
type DiscardDamageRequest struct {
	versioned
	Topic     string
	Partition int32
	TimeoutMs int32
	// ValidateOnly only returns the plan. Otherwise DiscardPlan is the one that was shown, and must still be current.
	ValidateOnly bool
	DiscardPlan
}

// DiscardPlan is what a partition loses. It has no ranges if there is nothing to discard.
type DiscardPlan struct {
	TopicID      [16]byte
	LeaderEpoch  int32
	Ranges       []DiscardedRange
	Transactions []CutTransaction
}

// DiscardedRange is the offsets from First to Last, including both.
type DiscardedRange struct{ First, Last int64 }

// CutTransaction is a transaction that reaches into a discarded range.
type CutTransaction struct {
	ProducerID  int64
	FirstOffset int64
	// Outcome is "open", "committed", "aborted", or "unknown", which counts as aborted.
	Outcome string
}

// Timeout implements kmsg.TimeoutRequest, so that clients wait while the leader reads its log.
func (r *DiscardDamageRequest) Timeout() int32 { return r.TimeoutMs }

func (r *DiscardDamageRequest) fields(w *wire) {
	w.string(&r.Topic)
	w.i32(&r.Partition)
	w.i32(&r.TimeoutMs)
	w.bool(&r.ValidateOnly)
	w.id(&r.TopicID)
	w.i32(&r.LeaderEpoch)
	list(w, &r.Ranges, func(w *wire, x *DiscardedRange) {
		w.i64(&x.First)
		w.i64(&x.Last)
	})
	list(w, &r.Transactions, func(w *wire, t *CutTransaction) {
		w.i64(&t.ProducerID)
		w.i64(&t.FirstOffset)
		w.string(&t.Outcome)
	})
}

// DiscardDamageResponse contains the plan, which was executed unless the request only asked for it.
type DiscardDamageResponse struct {
	versioned
	ErrorCode    int16
	ErrorMessage string
	Plan         DiscardPlan
	// Compacted is set if the topic's policy includes compact.
	Compacted bool
	// Holders says who has the ranges of a plan that was only asked for. It is a tagged field.
	Holders Holders
}

func (r *DiscardDamageResponse) fields(w *wire) {
	w.i16(&r.ErrorCode)
	w.string(&r.ErrorMessage)
	w.id(&r.Plan.TopicID)
	w.i32(&r.Plan.LeaderEpoch)
	list(w, &r.Plan.Ranges, func(w *wire, x *DiscardedRange) {
		w.i64(&x.First)
		w.i64(&x.Last)
	})
	list(w, &r.Plan.Transactions, func(w *wire, t *CutTransaction) {
		w.i64(&t.ProducerID)
		w.i64(&t.FirstOffset)
		w.string(&t.Outcome)
	})
	w.bool(&r.Compacted)
	w.tagged(r.Holders.fields)
}
