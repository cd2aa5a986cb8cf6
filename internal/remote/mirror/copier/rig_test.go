package copier

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/uuid"
)

var errFull = errors.New("full")

// fakeLog is a local log that commits on request.
type fakeLog struct {
	start, end, hw int64
	batches        []recordbatch.Batch
	room           int // appends that succeed; negative for all
	appends        int // calls of Append
}

func (l *fakeLog) Start() int64         { return l.start }
func (l *fakeLog) End() int64           { return l.end }
func (l *fakeLog) HighWatermark() int64 { return l.hw }

func (l *fakeLog) Open() (open []Transaction) {
	for _, b := range l.batches {
		same := func(t Transaction) bool { return t.ProducerID == b.ProducerID }
		if b.Control() {
			open = slices.DeleteFunc(open, same)
		} else if b.Transactional() && !slices.ContainsFunc(open, same) {
			open = append(open, Transaction{b.ProducerID, b.ProducerEpoch, b.BaseOffset})
		}
	}
	return open
}

func (l *fakeLog) FirstOffset() (int64, error) {
	for _, b := range l.batches {
		if b.LastOffset() >= l.start {
			return b.BaseOffset, nil
		}
	}
	return l.end, nil
}

func (l *fakeLog) BatchBefore(offset int64) ([]byte, error) {
	for _, b := range slices.Backward(l.batches) {
		if b.LastOffset() < offset && b.LastOffset() >= l.start {
			return b.Bytes, nil
		}
	}
	return nil, nil
}

func (l *fakeLog) Append(batches []byte) error {
	l.appends++
	for b, err := range recordbatch.Batches(slices.Clone(batches)) {
		if err != nil || b.BaseOffset != l.end || b.Gap() {
			panic(fmt.Sprintf("append of %+v at %d: %v", b.Header, l.end, err))
		}
		if err := l.AppendGap(b.LastOffset() + 1); err != nil {
			return err
		}
		recordbatch.PatchLeaderEpoch(b.Bytes, 1<<20)
		l.batches = append(l.batches, b)
	}
	return nil
}

func (l *fakeLog) AppendGap(to int64) error {
	if to <= l.end {
		panic("empty gap")
	}
	if l.room == 0 {
		return errFull
	}
	l.room, l.end = l.room-1, to
	return nil
}

func (l *fakeLog) AppendAbort(id int64, epoch int16, ms int64) error {
	return l.Append(markerOf(l.end, id, epoch, recordbatch.Marker{CoordinatorEpoch: OwnCoordinatorEpoch, Started: -1}, ms))
}

func (l *fakeLog) AdvanceStart(offset int64) error {
	if offset > l.hw {
		panic("start above the high watermark")
	}
	l.start = offset
	return nil
}

// String lists the records of each batch, the markers, and the bounds.
func (l *fakeLog) String() string {
	var parts []string
	for _, b := range l.batches {
		var records []string
		for r := range recordbatch.Records(b.Bytes, 0) {
			switch m, _ := recordbatch.ParseMarker(b.Bytes); {
			case !b.Control():
				records = append(records, fmt.Sprintf("%d%s", r.Offset, r.Value))
			case b.ProducerID == ReservedProducerID:
				records = append(records, fmt.Sprintf("%dfiller", r.Offset))
			case m.Commit:
				records = append(records, fmt.Sprintf("%dcommit%d", r.Offset, b.ProducerID))
			default:
				records = append(records, fmt.Sprintf("%dabort%d", r.Offset, b.ProducerID))
			}
		}
		parts = append(parts, strings.Join(records, ","))
	}
	return strings.Join(append(parts, fmt.Sprintf("[%d,%d)", l.start, l.end)), " ")
}

// data returns a batch with a record for each letter. A dot is a record that was compacted away.
func data(base int64, values string) []byte { return dataOf(base, values, -1, recordbatch.None) }

func dataOf(base int64, values string, transaction int64, codec recordbatch.Codec) []byte {
	b := recordbatch.NewBuilder()
	b.SetBaseOffset(base)
	if transaction >= 0 {
		b.SetProducer(transaction, 3, 0)
		b.SetTransactional()
	}
	for i, v := range []byte(values) {
		b.Append(100+base+int64(i), []byte{v}, []byte{v}, recordbatch.RecordHeader{Key: "h", Value: []byte{v}})
	}
	whole, _ := b.Build(codec)
	out, kept, _ := recordbatch.Filter(nil, whole, func(r recordbatch.Record) bool { return r.Value[0] != '.' })
	if kept == 0 {
		return recordbatch.AppendGap(nil, base, base+int64(len(values))-1, 0)
	}
	return out
}

func inTransaction(base int64, values string, id int64) []byte {
	return dataOf(base, values, id, recordbatch.None)
}

func commit(offset, id int64) []byte {
	return markerOf(offset, id, 3, recordbatch.Marker{Commit: true, Started: -1}, 100)
}

func markerOf(offset, id int64, epoch int16, m recordbatch.Marker, ms int64) []byte {
	b, _ := recordbatch.BuildMarker(id, epoch, m, ms)
	recordbatch.PatchBaseOffset(b, offset)
	return b
}

func resealed(b []byte) []byte {
	binary.BigEndian.PutUint32(b[17:], recordbatch.Checksum(b))
	return b
}

// rig is a copier between a fake log and a fake source.
type rig struct {
	*testing.T
	*Copier
	cfg Config
	log *fakeLog
	now int64

	source     Source
	batches    [][]byte
	start, end int64
	lag        int64 // of the high watermark behind end
	conn       uint64
	maxBytes   int
	lazy       bool // nothing is committed
	err        error
}

func newRig(t *testing.T, batches ...[]byte) *rig {
	r := &rig{T: t, log: &fakeLog{room: -1}, now: 1_000_000, maxBytes: 1 << 20, source: Source{ClusterID: "a", TopicID: uuid.UUID{1}},
		cfg: Config{ClusterID: "a", TopicID: uuid.UUID{1}, FirstCopy: true, SinceMs: 1_000_000, MaxBatchBytes: 1000, DeleteRetentionMs: 10_000}}
	r.has(batches...)
	r.elect()
	return r
}

// elect replaces the copier, as a local election does.
func (r *rig) elect() { r.Copier = New(r.cfg, r.log) }

// has replaces the source's log.
func (r *rig) has(batches ...[]byte) {
	r.batches, r.end = nil, r.start
	r.gets(batches...)
}

func (r *rig) gets(batches ...[]byte) {
	for _, b := range batches {
		r.batches, r.end = append(r.batches, b), lastOf(b)+1
	}
}

func lastOf(b []byte) int64 {
	return int64(binary.BigEndian.Uint64(b)) + int64(binary.BigEndian.Uint32(b[23:]))
}

func (r *rig) response(q Request) Response {
	res := Response{Connection: r.conn, SentMs: r.now, OutOfRange: q.Offset < r.start || q.Offset > r.end, LogStart: r.start, HighWatermark: r.end - r.lag}
	for _, b := range r.batches {
		if lastOf(b) >= q.Offset && lastOf(b) < res.HighWatermark {
			res.Batches = append(res.Batches, b...)
		}
	}
	res.Batches = res.Batches[:min(len(res.Batches), max(r.maxBytes, q.MinBytes))]
	return res
}

func (r *rig) list(timestamp int64) int64 {
	switch timestamp {
	case Earliest:
		return r.start
	case Latest:
		return r.end - r.lag
	}
	for _, b := range r.batches {
		for record := range recordbatch.Records(b, 0) {
			if record.Timestamp >= timestamp && record.Offset >= r.start {
				return record.Offset
			}
		}
	}
	return None
}

// run makes enough requests for any test, 50 ms apart.
func (r *rig) run() {
	for range 20 {
		r.now += 50
		var err error
		switch q := r.Next(r.now); q.Kind {
		case Describe:
			err = r.Described(r.source, r.now)
		case Fetch:
			err = r.Fetched(q, r.response(q), r.now)
		case List:
			r.Listed(q, r.list(q.Timestamp), r.now)
		}
		if !r.lazy {
			r.log.hw = r.log.end
		}
		r.err = errors.Join(r.err, err, r.Tick(r.now))
	}
}

// expect runs the copier, and checks the log and the halt.
func (r *rig) expect(log string, halt metadata.HaltCode) {
	r.Helper()
	r.run()
	var got Halt
	if r.Halted() != nil {
		got = *r.Halted()
	}
	if r.log.String() != log || got.Code != halt {
		r.Fatalf("log %s, halt %+v, error %v\nwant %s, halt %q", r.log, got, r.err, log, halt)
	}
}
