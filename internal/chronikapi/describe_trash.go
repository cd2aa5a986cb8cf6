package chronikapi

// MaxTrashPartitions bounds the partitions of the deleted topics that can be restored.
const MaxTrashPartitions = 10_000

// DescribeTrashRequest asks the controller for the deleted topics that can be restored.
type DescribeTrashRequest struct {
	versioned
	// Deleting asks for a forecast: what happens to the trash if these topics are deleted now, and Restoring, unless it is zero, is restored.
	Deleting  []TopicID
	Restoring [16]byte
}

func (r *DescribeTrashRequest) fields(w *wire) {
	w.tagged(
		func(w *wire) { list(w, &r.Deleting, func(w *wire, t *TopicID) { w.id(&t.ID) }) },
		func(w *wire) { w.id(&r.Restoring) },
	)
}

// TrashedTopic is a deleted topic that can be restored. Times are in Unix milliseconds.
type TrashedTopic struct {
	TopicID [16]byte
	// Name is the name that the topic had.
	Name string
	// DeletedMs is the time of the deletion, and DeletedOffset its offset in the metadata log.
	DeletedMs, DeletedOffset int64
	// DeletedBy is who deleted the topic, as far as the metadata log still contains it.
	DeletedBy string
	// GoneMs is when the topic will be deleted permanently.
	GoneMs     int64
	Partitions int32
	// Bytes is the size of all replicas, or None.
	Bytes int64
	// SuccessorID is the topic that has the name now, zero if there is none. It was created at SuccessorMs.
	SuccessorID         [16]byte
	SuccessorMs         int64
	SuccessorPartitions int32
	// StoredBytes is the size of the records of its tiered partitions in the store, or None.
	StoredBytes int64
}

func (t *TrashedTopic) fields(w *wire) {
	w.id(&t.TopicID)
	w.string(&t.Name)
	w.i64(&t.DeletedMs)
	w.i64(&t.DeletedOffset)
	w.string(&t.DeletedBy)
	w.i64(&t.GoneMs)
	w.i32(&t.Partitions)
	w.i64(&t.Bytes)
	w.id(&t.SuccessorID)
	w.i64(&t.SuccessorMs)
	w.i32(&t.SuccessorPartitions)
	w.tagged(func(w *wire) { w.i64(&t.StoredBytes) })
}

// TrashRisk is a topic that may not stay in the trash for the whole delay.
type TrashRisk struct {
	TopicID [16]byte
	Name    string
	// Final is set if the topic is expected to be deleted permanently within seconds. Otherwise that could not be checked.
	Final  bool
	Reason string
}

func (t *TrashRisk) fields(w *wire) {
	w.id(&t.TopicID)
	w.string(&t.Name)
	w.bool(&t.Final)
	w.string(&t.Reason)
}

// DescribeTrashResponse contains the deleted topics, the oldest first.
type DescribeTrashResponse struct {
	versioned
	ErrorCode    int16
	ErrorMessage string
	// NowMs is the controller's time.
	NowMs int64
	// DelayMs is how long a topic that is deleted now can be restored; 0 if it is deleted permanently at once.
	DelayMs int64
	Topics  []TrashedTopic
	// Forecast is set if Risks answers Deleting. Earlier releases make no forecast.
	Forecast bool
	Risks    []TrashRisk
}

func (r *DescribeTrashResponse) fields(w *wire) {
	w.i16(&r.ErrorCode)
	w.string(&r.ErrorMessage)
	w.i64(&r.NowMs)
	w.i64(&r.DelayMs)
	list(w, &r.Topics, func(w *wire, t *TrashedTopic) { t.fields(w) })
	w.tagged(
		func(w *wire) { w.bool(&r.Forecast) },
		func(w *wire) { list(w, &r.Risks, func(w *wire, t *TrashRisk) { t.fields(w) }) },
	)
}
