package recordbatch

import (
	"encoding/binary"
	"math"
)

// FillerProducerID is the producer id of ABORT markers that end no transaction. A mirror writes one where its log would otherwise end with a
// gap (X4). No cluster gives this id to a producer.
const FillerProducerID int64 = math.MaxInt64

// MirrorCoordinatorEpoch is the coordinator epoch of the markers that a mirror writes itself. No coordinator has it, and tools use -1.
const MirrorCoordinatorEpoch int32 = -2

// Copyable reports whether a mirror stores a batch of its source: it has records, and is a transaction's marker if it is a control batch.
// The offsets of other batches become gaps (X4).
func Copyable(b Batch) bool {
	if !b.Control() || b.Count <= 0 {
		return b.Count > 0
	}
	_, err := ParseMarker(b.Bytes)
	return err == nil && b.Transactional() && b.HasProducer()
}

// BuildFiller returns a marker of FillerProducerID that spans the offsets from base to last, as a compacted batch does.
func BuildFiller(base, last int64, leaderEpoch int32, timestampMs int64) ([]byte, error) {
	b, err := BuildMarker(FillerProducerID, 0, Marker{CoordinatorEpoch: MirrorCoordinatorEpoch, Started: -1}, timestampMs)
	if err != nil {
		return nil, err
	}
	PatchBaseOffset(b, base)
	PatchLeaderEpoch(b, leaderEpoch)
	binary.BigEndian.PutUint32(b[positionLastDelta:], uint32(last-base))
	binary.BigEndian.PutUint32(b[positionCRC:], Checksum(b))
	return b, nil
}
