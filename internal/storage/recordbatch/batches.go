package recordbatch

import (
	"encoding/binary"
	"fmt"
	"iter"
)

// Batch is a complete batch with its parsed header.
type Batch struct {
	Header
	Bytes []byte
}

// Batches iterates over the consecutive batches in b. It yields an error for bytes that are not a complete batch, and then ends. It does
// not check the CRCs.
func Batches(b []byte) iter.Seq2[Batch, error] {
	return func(yield func(Batch, error) bool) {
		for rest := b; len(rest) > 0; {
			h, err := ParseHeader(rest)
			if err == nil && h.Size() > len(rest) {
				err = incomplete(h.BaseOffset, len(rest), h.Size())
			}
			if err != nil {
				yield(Batch{}, err)
				return
			}
			if !yield(Batch{Header: h, Bytes: rest[:h.Size()]}, nil) {
				return
			}
			rest = rest[h.Size():]
		}
	}
}

// NextOffset returns the offset after the last of the consecutive batches in b, or offset if b is empty. After an error it is the offset
// after the last complete batch. Every read for a consumer or a follower calls it, so it does not copy headers as Batches does.
func NextOffset(b []byte, offset int64) (int64, error) {
	for len(b) > 0 {
		h, err := ParseHeader(b)
		if err == nil && h.Size() > len(b) {
			err = incomplete(h.BaseOffset, len(b), h.Size())
		}
		if err != nil {
			return offset, err
		}
		offset, b = h.LastOffset()+1, b[h.Size():]
	}
	return offset, nil
}

func incomplete(offset int64, have, want int) error {
	return fmt.Errorf("read batch at offset %d, %d bytes of %d: %w", offset, have, want, ErrNoBatch)
}

// CountRecords returns the number of records in the complete batches at the start of b, without the markers of transactions. It reads only
// three fields of each header.
func CountRecords(b []byte) (records int64) {
	be := binary.BigEndian
	for len(b) >= HeaderSize {
		length := int(int32(be.Uint32(b[positionLength:])))
		if length < minLength || length > len(b)-lengthEnd {
			break
		}
		if be.Uint16(b[positionAttributes:])&attrControl == 0 {
			records += int64(be.Uint32(b[positionCount:]))
		}
		b = b[lengthEnd+length:]
	}
	return records
}
