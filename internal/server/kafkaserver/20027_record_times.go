package kafkaserver

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/cluster/replica"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
	"github.com/chronik-io/chronik/internal/remote/tier/read"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	register(&api{key: kmsg.Key(chronikapi.RecordTimes), private: true}, (*Server).handleRecordTimes)
}

const (
	// A request begins no further read after timesBytes of reading and decoding, or after timesWait.
	timesBytes = 64 << 20
	timesWait  = 2 * time.Second
	// A search reads timesFirstRead, or one batch if that is larger. Where it finds no record, as in
	// an aborted transaction, it continues with reads of timesLongRead.
	timesFirstRead = 4 << 10
	timesLongRead  = 256 << 10
	// timesStoredRead is what a read from the store counts as, because it may download a whole block.
	timesStoredRead = 1 << 20
)

// checkRecordTimes requires the permission to read the topics, as a fetch does.
func checkRecordTimes(x *access, req *chronikapi.RecordTimesRequest) verdict {
	if tooManyTimes(req) {
		return verdict{} // the handler refuses all of it
	}
	var refused []chronikapi.TopicTimes
	req.Topics = slices.DeleteFunc(req.Topics, func(t chronikapi.RecordTimesTopic) bool {
		err := x.refuse(metadata.OpRead, metadata.ACLTopic, t.Topic)
		if err != nil {
			refused = append(refused, chronikapi.TopicTimes{Topic: t.Topic, ErrorCode: errorCode(err)})
		}
		return err != nil
	})
	return verdict{amend: func(r kmsg.Response) {
		resp := r.(*chronikapi.RecordTimesResponse)
		resp.Topics = append(resp.Topics, refused...)
	}}
}

func tooManyTimes(req *chronikapi.RecordTimesRequest) bool {
	partitions, offsets := 0, 0
	for _, t := range req.Topics {
		partitions += len(t.Partitions)
		for _, p := range t.Partitions {
			offsets += len(p.Offsets)
		}
	}
	return max(len(req.Topics), partitions, offsets) > chronikapi.MaxRecordTimes
}

// handleRecordTimes finds the timestamps of records. Requests are served one at a time, so that any
// number of tools use at most one core and one disk reader.
func (s *Server) handleRecordTimes(r *request, req *chronikapi.RecordTimesRequest) kmsg.Response {
	resp := req.ResponseKind().(*chronikapi.RecordTimesResponse)
	if tooManyTimes(req) {
		resp.ErrorCode = kerr.InvalidRequest.Code
		return resp
	}
	if s.timesTurn.take(r.ctx, 1) != nil {
		return nil // the connection is closing
	}
	defer s.timesTurn.give(1)
	ctx, cancel := context.WithTimeout(r.ctx, timesWait)
	defer cancel()

	work := &timesWork{server: s}
	var stored []func(context.Context) bool
	for _, t := range req.Topics {
		answer := chronikapi.TopicTimes{Topic: t.Topic}
		for _, p := range t.Partitions {
			search := work.newSearch(t.Topic, p)
			answer.Partitions = append(answer.Partitions, chronikapi.PartitionTimes{Partition: p.Partition, Times: search.open})
			if search.beginsInStore() {
				stored = append(stored, search.run)
			} else {
				search.run(ctx)
			}
		}
		resp.Topics = append(resp.Topics, answer)
	}
	runSearches(ctx, timesWait, stored)
	return resp
}

// timesWork is what the searches of one request share.
type timesWork struct {
	server   *Server
	bytes    atomic.Int64 // read and decoded
	decoding sync.Mutex   // held while batches are decoded, so that only one is decompressed at a time
}

// timeSearch finds the records for the offsets of one partition in one pass.
type timeSearch struct {
	*timesWork
	topic   string
	index   int32
	replica *replica.Replica
	refusal error // why the partition cannot be searched
	// open is the part of the response that is not done yet, in ascending order of the offsets.
	open []chronikapi.RecordTime
}

func (w *timesWork) newSearch(topic string, p chronikapi.RecordTimesPartition) *timeSearch {
	search := &timeSearch{timesWork: w, topic: topic, index: p.Partition}
	for _, o := range p.Offsets {
		search.open = append(search.open, chronikapi.RecordTime{Offset: o.Offset})
	}
	search.replica, search.refusal = w.server.leaderOf(topic, p.Partition, -1)
	byOffset := func(a, b chronikapi.RecordTimesOffset) int { return cmp.Compare(a.Offset, b.Offset) }
	if !slices.IsSortedFunc(p.Offsets, byOffset) {
		search.refusal = kerr.InvalidRequest
	}
	return search
}

func (t *timeSearch) beginsInStore() bool {
	return t.refusal == nil && len(t.open) > 0 && t.replica.Tiered() && t.open[0].Offset < t.replica.Start()
}

// run searches until all offsets are done or the request has reached a limit. It reports whether a
// read has failed.
func (t *timeSearch) run(ctx context.Context) (failed bool) {
	if t.refusal != nil {
		t.finish(len(t.open), t.refusal)
		return false
	}
	end, from := t.replica.HighWatermark(), int64(0)
	for len(t.open) > 0 && t.bytes.Load() < timesBytes && ctx.Err() == nil {
		maxBytes := timesFirstRead
		if t.open[0].Offset < from {
			maxBytes = timesLongRead
		}
		from = max(from, t.open[0].Offset, t.replica.LogStart())
		if from >= end {
			t.finish(len(t.open), t.replica.CheckHighWatermark())
			break
		}
		next, err := t.step(ctx, from, end, maxBytes)
		moved := errors.Is(err, partition.ErrOutOfRange) || errors.Is(err, read.ErrDeleted)
		switch {
		case err == nil:
			from = next
		case moved || ctx.Err() != nil: // the next round sees the new start, or the limit
		default: // later offsets may be readable
			t.finish(t.openUpTo(from), err)
			failed = true
		}
	}
	for i := range t.open {
		t.open[i].Offset = max(t.open[i].Offset, from)
	}
	return failed
}

// openUpTo returns how many of the open offsets are at most offset.
func (t *timeSearch) openUpTo(offset int64) (n int) {
	for n < len(t.open) && t.open[n].Offset <= offset {
		n++
	}
	return n
}

// finish ends the first n open searches without a record. err may be nil.
func (t *timeSearch) finish(n int, err error) {
	result := chronikapi.RecordTime{Done: true, Offset: chronikapi.None}
	if err != nil {
		result.ErrorCode = t.server.partitionError(err, "find record times", t.topic, t.index)
	}
	t.answer(n, result)
}

func (t *timeSearch) answer(n int, result chronikapi.RecordTime) {
	for i := range n {
		t.open[i] = result
	}
	t.open = t.open[n:]
}

// step reads batches from an offset on, and answers the open offsets that they can answer. It returns
// the offset after the batches.
func (t *timeSearch) step(ctx context.Context, from, end int64, maxBytes int) (next int64, err error) {
	var found read.Records
	if from < t.replica.Start() {
		t.bytes.Add(timesStoredRead)
		found, err = t.readStored(ctx, from, end, maxBytes)
	} else {
		found, err = t.readLocal(from, end, maxBytes)
		t.bytes.Add(int64(max(len(found.Batches), timesFirstRead)))
	}
	if err != nil {
		return from, err
	}
	if len(found.Batches) == 0 { // only gaps are left
		return end, nil
	}
	return found.Next, t.decode(found, from)
}

func (t *timeSearch) readStored(ctx context.Context, from, end int64, maxBytes int) (read.Records, error) {
	store := t.server.deps.Stored
	if store == nil { // this node lacks the [store] section
		return read.Records{}, kerr.KafkaStorageError
	}
	want := read.Want{From: from, Until: end, Limit: end, MaxBytes: maxBytes, MinOne: true, Committed: true}
	found, err := store.Read(ctx, t.replica, want)
	if errors.Is(err, read.ErrStore) && !errors.Is(err, read.ErrDeleted) {
		err = kerr.KafkaStorageError // the cache reports the cause
	}
	return found, err
}

func (t *timeSearch) readLocal(from, end int64, maxBytes int) (found read.Records, err error) {
	defer func() { t.replica.ReportCorrupt(from, err) }()
	snapshot := t.replica.Log().Snapshot()
	defer snapshot.Release()
	found.Batches, err = snapshot.Read(nil, from, end, maxBytes, true)
	if err != nil || len(found.Batches) == 0 {
		return found, err
	}
	found.Next, err = recordbatch.NextOffset(found.Batches, from)
	if err != nil {
		return found, err
	}
	aborted, err := snapshot.Aborted(from, found.Next)
	for _, a := range aborted {
		found.Aborted = append(found.Aborted, object.Aborted{ProducerID: a.ProducerID, First: a.FirstOffset, Marker: a.Marker()})
	}
	return found, err
}

// decode answers open offsets with the records from an offset on. It decodes only the batches that
// may have an answer.
func (t *timeSearch) decode(found read.Records, from int64) error {
	t.decoding.Lock()
	defer t.decoding.Unlock()
	for b, err := range recordbatch.Batches(found.Batches) {
		if err != nil || len(t.open) == 0 {
			return err
		}
		if b.LastOffset() < t.open[0].Offset || b.Count == 0 || b.Control() || isAborted(&b.Header, found.Aborted) {
			continue
		}
		for record, err := range recordbatch.Records(b.Bytes, t.server.validator.maxBytes) {
			if err != nil {
				t.bytes.Add(timesBytes) // it may have been decompressed up to the limit
				return err
			}
			if b.Codec() != recordbatch.None {
				t.bytes.Add(int64(len(record.Encoded())))
			}
			if record.Offset >= from {
				t.answer(t.openUpTo(record.Offset), chronikapi.RecordTime{Done: true, Offset: record.Offset, TimestampMs: record.Timestamp})
			}
		}
	}
	return nil
}

func isAborted(h *recordbatch.Header, aborted []object.Aborted) bool {
	return h.Transactional() && slices.ContainsFunc(aborted, func(a object.Aborted) bool {
		return a.ProducerID == h.ProducerID && a.First <= h.BaseOffset && h.BaseOffset < a.Marker
	})
}
