package wal

import (
	"bytes"
	"math"
	"testing"

	"github.com/chronik-io/chronik/internal/storage/vfs"
)

func TestReleasedCommitsAreReadFromFiles(t *testing.T) {
	o := testOptions(vfs.NewMem())
	w, _ := mustOpen(t, o, nil)
	var records []stored
	fill := func() {
		for w.Usage().RingBytes < o.RingBytes {
			b := payload(uint64(len(records)), 3000)
			records = append(records, stored{appendRecord(t, w, b, nil, 0), b})
			mustSync(t, w)
		}
	}
	fill()
	for _, step := range []struct {
		upTo uint64
		want int64
	}{{0, o.RingBytes}, {records[len(records)/2].ref.Seq, o.RingBytes - o.ChunkBytes}, {math.MaxUint64, o.ChunkBytes}} {
		w.ReleaseMemory(step.upTo)
		if got := w.Usage().RingBytes; got != step.want {
			t.Errorf("after releasing up to %d: %d bytes, want %d", step.upTo, got, step.want)
		}
	}
	fill()
	for i, r := range records {
		if got, err := w.Read(r.ref, nil); err != nil || !bytes.Equal(got, r.data) {
			t.Fatalf("record %d: %d bytes, %v", i, len(got), err)
		}
	}
	mustClose(t, w)
}
