package recordbatch

import (
	"encoding/binary"
	"fmt"
	"math"
)

// Filter appends the whole batch b to dst with only the records for which keep returns true, and returns their number. These records stay
// unchanged byte for byte. The batch keeps its first and last offset, its producer and its codec; its max timestamp becomes that of the
// remaining records. A batch that loses nothing is copied unchanged; one that loses everything is omitted. It does not verify the CRC.
func Filter(dst, b []byte, keep func(Record) bool) (out []byte, kept int, err error) {
	h, err := ParseHeader(b)
	if err != nil {
		return dst, 0, err
	}
	body := getBuffer()
	defer putBuffer(body)
	rest := (*body)[:0]
	maxTs := NoTimestamp
	for r, err := range Records(b, 0) {
		if err != nil {
			return dst, 0, fmt.Errorf("filter records: %w", err)
		}
		if keep(r) {
			rest = append(rest, r.encoded...)
			maxTs = max(maxTs, r.Timestamp)
			kept++
		}
	}
	*body = rest
	switch kept {
	case int(h.Count):
		return append(dst, b[:h.Size()]...), kept, nil
	case 0:
		return dst, 0, nil
	}
	at := len(dst)
	if out, err = Compress(h.Codec(), append(dst, b[:HeaderSize]...), rest); err != nil {
		return dst, 0, err
	}
	batch := out[at:]
	if len(batch) > math.MaxInt32 {
		return dst, 0, fmt.Errorf("filter records, batch of %d bytes: %w", len(batch), ErrTooLarge)
	}
	be := binary.BigEndian
	be.PutUint32(batch[positionLength:], uint32(len(batch)-lengthEnd))
	be.PutUint64(batch[positionMaxTime:], uint64(maxTs))
	be.PutUint32(batch[positionCount:], uint32(kept))
	be.PutUint32(batch[positionCRC:], Checksum(batch))
	return out, kept, nil
}
