package chronikapi

// MaxRecordTimes is the largest number of topics, of partitions and of offsets in a RecordTimesRequest.
const MaxRecordTimes = 10_000

// RecordTimesRequest asks the leader of partitions for the timestamp of the first record at or after
// each of many offsets. Transaction markers and aborted records do not count as records.
//
// The node limits its work for one request, and serves the partitions in the order of the request.
type RecordTimesRequest struct {
	versioned
	Topics []RecordTimesTopic
}

// RecordTimesTopic lists the offsets that are requested in one topic.
type RecordTimesTopic struct {
	Topic      string
	Partitions []RecordTimesPartition
}

// RecordTimesPartition lists the offsets that are requested in one partition, in ascending order.
type RecordTimesPartition struct {
	Partition int32
	Offsets   []RecordTimesOffset
}

// RecordTimesOffset is where one search begins. An offset below the log start means the log start.
type RecordTimesOffset struct{ Offset int64 }

func (r *RecordTimesRequest) fields(w *wire) {
	list(w, &r.Topics, func(w *wire, t *RecordTimesTopic) {
		w.string(&t.Topic)
		list(w, &t.Partitions, func(w *wire, p *RecordTimesPartition) {
			w.i32(&p.Partition)
			list(w, &p.Offsets, func(w *wire, o *RecordTimesOffset) { w.i64(&o.Offset) })
		})
	})
}

// RecordTimesResponse has the topics of the request in any order.
type RecordTimesResponse struct {
	versioned
	ErrorCode int16
	Topics    []TopicTimes
}

// TopicTimes is the answer for one topic. It has no partitions if ErrorCode is set.
type TopicTimes struct {
	Topic      string
	ErrorCode  int16
	Partitions []PartitionTimes
}

// PartitionTimes has one element of Times for each offset of the request, in the same order.
type PartitionTimes struct {
	Partition int32
	Times     []RecordTime
}

// RecordTime is the result of one search.
type RecordTime struct {
	ErrorCode int16
	// Done is false if the node has reached its limit of work. Ask again from Offset then.
	Done bool
	// Offset is that of the record, or None if there is no record below the high watermark.
	Offset      int64
	TimestampMs int64
}

func (r *RecordTimesResponse) fields(w *wire) {
	w.i16(&r.ErrorCode)
	list(w, &r.Topics, func(w *wire, t *TopicTimes) {
		w.string(&t.Topic)
		w.i16(&t.ErrorCode)
		list(w, &t.Partitions, func(w *wire, p *PartitionTimes) {
			w.i32(&p.Partition)
			list(w, &p.Times, func(w *wire, found *RecordTime) {
				w.i16(&found.ErrorCode)
				w.bool(&found.Done)
				w.i64(&found.Offset)
				w.i64(&found.TimestampMs)
			})
		})
	})
}
