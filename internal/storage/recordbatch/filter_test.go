package recordbatch

import (
	"bytes"
	"testing"
)

// Filter removes records and changes nothing else, in all codecs. Filtering in two steps gives the same bytes as in one.
func TestFilter(t *testing.T) {
	for codec := None; codec <= Zstd; codec++ {
		t.Run(codec.String(), func(t *testing.T) {
			b := NewBuilder()
			b.SetProducer(7, 2, 30)
			b.SetBaseOffset(100)
			for i := range 10 {
				b.Append(int64(5000-i), []byte{byte(i)}, bytes.Repeat([]byte{byte(i)}, 50), RecordHeader{Key: "h", Value: []byte{1}})
			}
			batch, err := b.Build(codec)
			if err != nil {
				t.Fatal(err)
			}
			batch = bytes.Clone(batch)
			keep := func(offsets ...int64) func(Record) bool {
				return func(r Record) bool {
					return bytes.IndexByte([]byte{byte(offsets[0]), byte(offsets[1]), byte(offsets[len(offsets)-1])}, byte(r.Offset)) >= 0
				}
			}
			out, kept, err := Filter([]byte("before"), batch, keep(103, 105, 109))
			if err != nil || kept != 3 || !bytes.HasPrefix(out, []byte("before")) {
				t.Fatal(kept, err)
			}
			out = out[len("before"):]
			h, err := VerifyCRC(out)
			if err != nil || h.Size() != len(out) || h.BaseOffset != 100 || h.LastOffset() != 109 || h.ProducerID != 7 || h.ProducerEpoch != 2 ||
				h.BaseSequence != 30 || h.Codec() != codec || h.Count != 3 || h.MaxTimestamp != 4997 {
				t.Fatalf("%+v, %v", h, err)
			}
			for r, err := range Records(out, 0) {
				if i := byte(r.Offset - 100); err != nil || r.Timestamp != 5000-int64(i) || !bytes.Equal(r.Key, []byte{i}) || len(r.Value) != 50 || len(r.Headers()) != 1 {
					t.Fatalf("%+v, %v", r, err)
				}
			}
			last, _, err := Filter(nil, out, keep(103, 109))
			once, _, err2 := Filter(nil, batch, keep(103, 109))
			if err != nil || err2 != nil || !bytes.Equal(last, once) {
				t.Fatal("two steps give other bytes than one", err, err2)
			}
			if same, _, err := Filter(nil, batch, func(Record) bool { return true }); err != nil || !bytes.Equal(same, batch) {
				t.Fatal("a batch that loses nothing has changed", err)
			}
			if none, kept, err := Filter(nil, batch, func(Record) bool { return false }); err != nil || len(none) != 0 || kept != 0 {
				t.Fatal(len(none), kept, err)
			}
		})
	}
}

func TestGap(t *testing.T) {
	b := AppendGap(nil, 5, 1<<31, 3)
	h, err := VerifyCRC(b)
	if err != nil || !h.Gap() || h.Size() != len(b) || h.BaseOffset != 5 || h.LastOffset() != 1<<31 || h.LeaderEpoch != 3 || h.HasProducer() || h.MaxTimestamp != NoTimestamp {
		t.Fatalf("%+v, %v", h, err)
	}
	for range Records(b, 0) {
		t.Fatal("a gap has a record")
	}
}
