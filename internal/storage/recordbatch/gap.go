package recordbatch

import (
	"encoding/binary"
	"math"
)

// Gap reports whether the batch is an empty one, which stands for offsets whose records compaction has removed (K1). Replicas exchange such
// batches; clients never get one.
func (h *Header) Gap() bool { return h.Count == 0 }

// AppendGap appends an empty batch for the offsets from base to last, which is less than 2^31 higher.
func AppendGap(dst []byte, base, last int64, leaderEpoch int32) []byte {
	at := len(dst)
	dst = append(dst, make([]byte, HeaderSize)...)
	b := dst[at:]
	be := binary.BigEndian
	be.PutUint64(b, uint64(base))
	be.PutUint32(b[positionLength:], minLength)
	be.PutUint32(b[positionLeaderEpoch:], uint32(leaderEpoch))
	b[positionMagic] = 2
	be.PutUint32(b[positionLastDelta:], uint32(last-base))
	be.PutUint64(b[positionBaseTime:], math.MaxUint64) // NoTimestamp
	be.PutUint64(b[positionMaxTime:], math.MaxUint64)
	be.PutUint64(b[positionProducerID:], math.MaxUint64) // NoProducerID
	be.PutUint16(b[positionProducerEpoch:], math.MaxUint16)
	be.PutUint32(b[positionSequence:], math.MaxUint32)
	be.PutUint32(b[positionCRC:], Checksum(b))
	return dst
}
