package recordbatch

import (
	"bytes"
	"errors"
	"testing"
)

// TestBatches checks that complete batches are returned unchanged, and that the first incomplete one is an error and the end.
func TestBatches(t *testing.T) {
	first, second := build(t, None, 3, nil), build(t, None, 2, nil)
	PatchBaseOffset(first, 10)
	PatchBaseOffset(second, 13)
	all := append(bytes.Clone(first), second...)
	for _, c := range []struct {
		name    string
		b       []byte
		batches int
		next    int64
		want    error
	}{
		{"nothing", nil, 0, 10, nil},
		{"complete", all, 2, 15, nil},
		{"second is truncated", all[:len(all)-1], 1, 13, ErrNoBatch},
		{"second has half a header", all[:len(first)+HeaderSize/2], 1, 13, ErrNoBatch},
	} {
		var got []byte
		n, errs := 0, 0
		for b, err := range Batches(c.b) {
			if err != nil {
				errs++
				continue
			}
			n++
			got = append(got, b.Bytes...)
		}
		if n != c.batches || !bytes.HasPrefix(all, got) || errs > 1 || (errs > 0) != (c.want != nil) {
			t.Errorf("%s: %d batches of %d bytes, %d errors", c.name, n, len(got), errs)
		}
		if next, err := NextOffset(c.b, 10); next != c.next || !errors.Is(err, c.want) {
			t.Errorf("%s: next offset %d, %v; want %d, %v", c.name, next, err, c.next, c.want)
		}
	}
	for b := range Batches(all) {
		if b.BaseOffset != 10 {
			t.Error("the iteration continued after break")
		}
		break
	}
	if n := testing.AllocsPerRun(10, func() { _, _ = NextOffset(all, 10) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}
