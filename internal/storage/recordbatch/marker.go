package recordbatch

import (
	"encoding/binary"
	"fmt"
)

// Marker ends a producer's transaction in a partition. It is the only record of a control batch.
type Marker struct {
	Commit bool
	// CoordinatorEpoch is the leader epoch of the coordinator's partition.
	CoordinatorEpoch int32
	// Started identifies the transaction among those of its producer: its start time at the coordinator in Unix milliseconds, which increases
	// with each transaction. -1 if it is unknown. Kafka's markers do not contain it; here it is in a record header.
	Started int64
}

// Control record types, as in Kafka.
const (
	markerAbort  = 0
	markerCommit = 1
)

// markerStarted is the key of the header with Marker.Started.
const markerStarted = "txn"

// BuildMarker returns a control batch with a marker.
func BuildMarker(producerID int64, producerEpoch int16, m Marker, nowMs int64) ([]byte, error) {
	var key [4]byte // version 0, type
	if m.Commit {
		binary.BigEndian.PutUint16(key[2:], markerCommit)
	}
	var value [6]byte // version 0, coordinator epoch
	binary.BigEndian.PutUint32(value[2:], uint32(m.CoordinatorEpoch))
	b := NewBuilder()
	b.SetProducer(producerID, producerEpoch, NoSequence)
	b.SetTransactional()
	b.SetControl()
	if m.Started < 0 {
		b.Append(nowMs, key[:], value[:])
	} else {
		b.Append(nowMs, key[:], value[:], RecordHeader{Key: markerStarted, Value: binary.BigEndian.AppendUint64(nil, uint64(m.Started))})
	}
	return b.Build(None)
}

// ParseMarker returns the marker in a control batch. It returns ErrRecords if there is none.
func ParseMarker(batch []byte) (Marker, error) {
	m := Marker{Started: -1}
	found := false
	for r, err := range Records(batch, 0) {
		if err != nil {
			return m, err
		}
		if len(r.Key) < 4 || len(r.Value) < 6 {
			break
		}
		kind := binary.BigEndian.Uint16(r.Key[2:])
		if found = kind == markerAbort || kind == markerCommit; !found {
			break
		}
		m.Commit = kind == markerCommit
		m.CoordinatorEpoch = int32(binary.BigEndian.Uint32(r.Value[2:]))
		for _, h := range r.Headers() {
			if h.Key == markerStarted && len(h.Value) == 8 {
				m.Started = int64(binary.BigEndian.Uint64(h.Value))
			}
		}
	}
	if !found {
		return m, fmt.Errorf("read transaction marker: %w", ErrRecords)
	}
	return m, nil
}
