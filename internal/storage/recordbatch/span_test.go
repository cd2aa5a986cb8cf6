package recordbatch

import (
	"bytes"
	"encoding/binary"
	"testing"
)

func TestSelect(t *testing.T) {
	b := NewBuilder()
	for range 3 {
		b.Append(1, nil, []byte("value"))
	}
	one, err := b.Build(None)
	if err != nil {
		t.Fatal(err)
	}
	size := len(one)
	all := bytes.Repeat(one, 4)
	for i, base := range []int64{10, 13, 20, 23} { // with a gap
		PatchBaseOffset(all[i*size:], base)
	}
	binary.BigEndian.PutUint16(all[3*size+positionAttributes:], attrControl)
	for _, tt := range []struct {
		name          string
		from, limit   int64
		have, most    int // bytes
		first, end    int // batches
		next, records int64
	}{
		{"all", 0, 99, 4 * size, 4 * size, 0, 4, 26, 9},
		{"from the last record of a batch", 15, 99, 4 * size, 4 * size, 1, 4, 26, 6},
		{"from a gap", 16, 23, 4 * size, 4 * size, 2, 3, 23, 3},
		{"limit inside a batch", 10, 22, 4 * size, 4 * size, 0, 2, 16, 6},
		{"skipped batches do not count", 13, 99, 4 * size, 3*size - 1, 1, 3, 23, 6},
		{"first batch too large", 13, 99, 4 * size, size - 1, 0, 0, 13, 0},
		{"after the end", 26, 99, 4 * size, 4 * size, 0, 0, 26, 0},
		{"incomplete batch", 10, 99, 2*size - 1, 4 * size, 0, 1, 13, 3},
	} {
		got := Select(all[:tt.have], tt.from, tt.limit, tt.most)
		if !bytes.Equal(got.Bytes, all[tt.first*size:tt.end*size]) || got.Next != tt.next || got.Records != tt.records {
			t.Errorf("%s: %d bytes up to %d with %d records", tt.name, len(got.Bytes), got.Next, got.Records)
		}
	}
}
