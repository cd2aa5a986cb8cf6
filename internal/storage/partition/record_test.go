package partition

import (
	"reflect"
	"testing"
)

func TestStateSections(t *testing.T) {
	id := testID(1, 2)
	for _, sections := range [][]section{nil, {{1, []byte("one")}, {7, []byte{}}}} {
		want := state{residency: 3, leaderEpoch: 4, start: 5, end: 9, hw: 8, segEnd: 6, active: activeMark{5, 100}, keepFrom: 7, producers: []byte{},
			carried: []byte("batches"), sections: sections}
		p, rest, err := parsePrefix(want.encode(id))
		if err != nil {
			t.Fatal(err)
		}
		if version := rest[0]; (version == stateVersion) != (sections == nil) {
			t.Errorf("version %d with %d sections", version, len(sections))
		}
		got, _, err := decodeState(p, rest)
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("read %+v, error %v, want %+v", got, err, want)
		}
		for n := range rest {
			if _, _, err := decodeState(p, rest[:n]); err == nil {
				t.Errorf("accepted %d of %d bytes", n, len(rest))
			}
		}
	}
}
