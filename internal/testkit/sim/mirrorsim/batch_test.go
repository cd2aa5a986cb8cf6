package mirrorsim

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

// Positions in a batch.
const (
	positionMagic      = 16
	positionCRC        = 17
	positionAttributes = 21
	positionProducer   = 43
)

// record is what the checker knows of a record. Its encoded key is the key that the cleaner uses, followed by the index in world.records.
type record struct {
	offset, timestampMs int64
	key                 byte
	tombstone           bool
	txn                 *transaction // nil outside of one
	in                  *sourceBatch // as it was appended; nil if it was written here
	cleaned             bool         // the source has compacted it
	output              *record      // what the application has committed for it
	excused             bool         // a round has passed it without waiting for its output, as X10 allows
}

func (r *record) committed() bool { return r.txn == nil || r.txn.outcome == commit }

type transaction struct {
	outcome kind // commit or abort, once it is decided
}

type kind int8

const (
	data kind = iota
	commit
	abort
	empty   // has no records any more
	control // but no marker
	gap     // only in local logs
)

func (k kind) String() string {
	return [...]string{"data", "COMMIT", "ABORT", "empty", "control", "gap"}[k]
}

func (k kind) marker() bool { return k == commit || k == abort }

// batch is a batch in either cluster.
type batch struct {
	kind          kind
	base, end     int64 // its offsets are [base, end)
	producer      int64
	transactional bool
	records       []*record
	bytes         []byte
}

func (b *batch) String() string {
	return fmt.Sprintf("%v [%d, %d) of producer %d, %d records, transactional %v", b.kind, b.base, b.end, b.producer, len(b.records), b.transactional)
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// dataBatch returns a batch of new records, with values of a given size.
func (w *world) dataBatch(base, producer int64, txn *transaction, records []*record, valueBytes int) batch {
	w.builder.Reset()
	w.builder.SetBaseOffset(base)
	w.builder.SetProducer(producer, 0, 0)
	if txn != nil {
		w.builder.SetTransactional()
	}
	for i, r := range records {
		r.offset, r.timestampMs, r.txn = base+int64(i), w.now, txn
		value := make([]byte, valueBytes)
		if r.tombstone {
			value = nil
		}
		w.builder.Append(w.now, binary.BigEndian.AppendUint32([]byte{r.key}, uint32(len(w.records))), value)
		w.records = append(w.records, r)
	}
	return batch{kind: data, base: base, end: base + int64(len(records)), producer: producer, transactional: txn != nil, records: records,
		bytes: slices.Clone(must(w.builder.Build(recordbatch.None)))}
}

// recordOf returns the record with an encoded key.
func (w *world) recordOf(key []byte) *record { return w.records[binary.BigEndian.Uint32(key[1:])] }

// markerBatch returns a marker whose bytes differ from those of all others.
func (w *world) markerBatch(offset, producer int64, outcome kind, coordinatorEpoch int32) batch {
	w.markers++
	b := must(recordbatch.BuildMarker(producer, 0, recordbatch.Marker{Commit: outcome == commit, CoordinatorEpoch: coordinatorEpoch, Started: w.markers}, w.now))
	recordbatch.PatchBaseOffset(b, offset)
	return batch{kind: outcome, base: offset, end: offset + 1, producer: producer, transactional: true, bytes: b}
}

// controlBatch returns a control batch that is not a marker.
func (w *world) controlBatch(offset int64) batch {
	w.builder.Reset()
	w.builder.SetBaseOffset(offset)
	w.builder.SetControl()
	w.builder.Append(w.now, []byte{0, 0, 0, 2}, []byte{0, 0})
	return batch{kind: control, base: offset, end: offset + 1, producer: -1, bytes: slices.Clone(must(w.builder.Build(recordbatch.None)))}
}

// emptied returns what Kafka's cleaner leaves of a batch whose header it has to keep.
func emptied(b *batch) batch {
	bytes := recordbatch.AppendGap(nil, b.base, b.end-1, 0)
	copy(bytes[positionAttributes:], b.bytes[positionAttributes:positionAttributes+2])
	copy(bytes[positionProducer:], b.bytes[positionProducer:positionProducer+14])
	binary.BigEndian.PutUint32(bytes[positionCRC:], recordbatch.Checksum(bytes))
	return batch{kind: empty, base: b.base, end: b.end, producer: b.producer, transactional: b.transactional, bytes: bytes}
}
