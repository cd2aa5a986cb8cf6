package recordbatch

import "encoding/binary"

// Span is a sequence of complete batches.
type Span struct {
	Bytes   []byte
	Next    int64 // the offset after the last batch
	Records int64 // without the markers of transactions
}

// Select returns the batches of b that a read would return: from the first one that ends at or after offset from, as long as they end
// below limit and fit into maxBytes. If there are none, Next is from. b must begin with a batch and must have been verified, because Select
// reads only five fields of each header. It stops at an incomplete batch.
func Select(b []byte, from, limit int64, maxBytes int) Span {
	be := binary.BigEndian
	s := Span{Next: from}
	begin, end := 0, 0
	for len(b)-end >= HeaderSize {
		h := b[end:]
		length := int(int32(be.Uint32(h[positionLength:])))
		last := int64(be.Uint64(h)) + int64(be.Uint32(h[positionLastDelta:]))
		if length < minLength || length > len(h)-lengthEnd || last >= limit {
			break
		}
		size := lengthEnd + length
		if last < from {
			end += size
			begin = end
			continue
		}
		if end+size-begin > maxBytes {
			break
		}
		if be.Uint16(h[positionAttributes:])&attrControl == 0 {
			s.Records += int64(be.Uint32(h[positionCount:]))
		}
		end, s.Next = end+size, last+1
	}
	s.Bytes = b[begin:end:end]
	return s
}
