package steps

import (
	"testing"

	"github.com/chronik-io/chronik/internal/meta/metadata"
)

func TestTopicsNeedRoom(t *testing.T) {
	for _, c := range []struct {
		spare           []int64
		tiered, refused bool
	}{
		{spare: []int64{1000, 1000, 1000}},
		{spare: []int64{5000, 999, 5000}, refused: true}, // any node may get the only replica
		{spare: []int64{0}, tiered: true},
		{refused: true},
	} {
		p := Plan{Restore: metadata.Restore{Only: make([]metadata.RestoredTopic, 1)}}
		from := &metadata.HeadChange{End: 10, Bytes: 1000, Tiered: c.tiered}
		p.checkSpace(Here{FreeBytes: c.spare}, []*plannedLog{{PartitionRestore: metadata.PartitionRestore{From: from}, replicas: 1}})
		if len(p.Obstacles) > 0 != c.refused {
			t.Errorf("%+v: %q", c, p.Obstacles)
		}
	}
}
