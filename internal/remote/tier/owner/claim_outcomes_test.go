package owner

import (
	"slices"
	"testing"
	"testing/synctest"

	"github.com/chronik-io/chronik/internal/remote/tier/upload/uploadtest"
)

func TestALogReportsItsSpanningTransactions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := uploadtest.New(t, 1, nil).Replicas[0]
		r.Write(1)
		r.Write(2)
		r.Mark(1, false)
		r.Mark(2, true)
		r.Write(1) // offset 4
		for end, want := range map[int64]Local{1: {Aborted: []int64{1}}, 2: {Aborted: []int64{1}}, 3: {}, 4: {}, 5: {Open: true}} {
			var got Local
			if err := got.findSpanning(r.Local, end); err != nil || got.Open != want.Open || !slices.Equal(got.Aborted, want.Aborted) {
				t.Errorf("at offset %d: %+v, %v", end, got, err)
			}
		}
	})
}
