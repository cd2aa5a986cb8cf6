package recordbatch

import (
	"slices"
	"testing"
)

func TestCountRecords(t *testing.T) {
	three := build(t, None, 3, nil)
	marker := slices.Clone(three)
	marker[positionAttributes+1] |= attrControl
	if n := CountRecords(slices.Concat(three, marker, build(t, Gzip, 5, nil), three[:len(three)-1])); n != 8 {
		t.Errorf("%d records", n)
	}
}
