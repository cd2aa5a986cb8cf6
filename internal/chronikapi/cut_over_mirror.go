package chronikapi

// The states in a CutOverMirrorResponse.
const (
	// CutOverPlanned answers ValidateOnly.
	CutOverPlanned = "planned"
	// CutOverWaiting means that a promotion has obstacles. Nothing was changed.
	CutOverWaiting = "waiting"
	// CutOverGaveUp means that a promotion has waited too long. Nothing was changed, and another Attempt starts over.
	CutOverGaveUp = "gave up"
	// CutOverClosing means that the copying has stopped. The cut-over ends by itself and cannot be cancelled (X14).
	CutOverClosing = "closing"
	// CutOverDone means that all partitions of the topics are writable.
	CutOverDone = "done"
)

// CutOverMirrorRequest asks the controller to make topics of a mirror writable: by a promotion (X12) or a failover (X13). It is answered
// within seconds. The client repeats it, a few times a second, until the state is CutOverDone or CutOverGaveUp. A promotion that is still
// waiting lapses if nobody asks for it.
type CutOverMirrorRequest struct {
	versioned
	// Mirror may be empty for a failover of named topics, which works without their mirror (X17).
	Mirror string
	// Topics is empty for all topics of the mirror.
	Topics   []string
	Failover bool
	// Attempt is chosen at random by the client, and is the same in all requests of one promotion.
	Attempt [16]byte
	// ValidateOnly only returns the plan.
	ValidateOnly bool
	// Abandon ends the promotion with this Attempt, unless the copying has stopped already. The state is then CutOverGaveUp.
	Abandon bool
}

func (r *CutOverMirrorRequest) fields(w *wire) {
	w.string(&r.Mirror)
	list(w, &r.Topics, (*wire).string)
	w.bool(&r.Failover)
	w.id(&r.Attempt)
	w.bool(&r.ValidateOnly)
	w.bool(&r.Abandon)
}

// CutOverMirrorResponse is the state of a cut-over.
type CutOverMirrorResponse struct {
	versioned
	ErrorCode    int16
	ErrorMessage string
	// Mirror is the name of the topics' mirror, which may have been deleted.
	Mirror string
	State  string
	// Obstacles are what the cut-over waits for, and Warnings what it does not wait for. Both are sentences, and can contain text from
	// the source.
	Obstacles, Warnings []string
	Topics              []CutOverTopic
	// WithoutACL are those of the promoted topics that have no ACL on a source with an authorizer, and SourceUser is the mirror's user
	// there, or empty if that is unknown (X20). Both are tagged fields.
	WithoutACL []string
	SourceUser string
}

// CutOverTopic is a topic in a cut-over. The numbers are None outside a plan, but Lag counts what a promoted topic is known to lack.
type CutOverTopic struct {
	Topic string
	// State is one of the states of MirrorTopic.
	State string
	// Lag is the sum of the last known lags, and AgeMs the age of the oldest of them. Both are None if no partition's lag is known.
	Lag, AgeMs int64
	// OpenTransactions is how many transactions a failover aborts, counted in each partition.
	OpenTransactions int64
	// UnknownPartitions counts the partitions that Lag does not include. If it is not 0, Lag and OpenTransactions are lower bounds.
	UnknownPartitions int32
	// Locked is set if an ACL of this cluster refuses all producers of the topic (X22).
	Locked bool
	// Damaged counts, in a plan, the copied offsets that are damaged, or discarded and not accepted. It is a tagged field.
	Damaged int64
}

func (r *CutOverMirrorResponse) fields(w *wire) {
	w.i16(&r.ErrorCode)
	w.string(&r.ErrorMessage)
	w.string(&r.Mirror)
	w.string(&r.State)
	list(w, &r.Obstacles, (*wire).string)
	list(w, &r.Warnings, (*wire).string)
	list(w, &r.Topics, func(w *wire, t *CutOverTopic) {
		w.string(&t.Topic)
		w.string(&t.State)
		w.i64(&t.Lag)
		w.i64(&t.AgeMs)
		w.i64(&t.OpenTransactions)
		w.i32(&t.UnknownPartitions)
		w.tagged(func(w *wire) { w.bool(&t.Locked) }, func(w *wire) { w.i64(&t.Damaged) })
	})
	w.tagged(func(w *wire) { list(w, &r.WithoutACL, (*wire).string) }, func(w *wire) { w.string(&r.SourceUser) })
}
