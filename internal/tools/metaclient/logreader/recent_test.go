package logreader

import (
	"errors"
	"testing"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

func TestRecentBaseIsNearTheEnd(t *testing.T) {
	for name, test := range map[string]struct {
		log    metaclient.Extent
		stored []int64 // newest first
		want   int64
	}{
		"a young cluster":          {metaclient.Extent{End: 500}, []int64{-1}, -1},
		"an old cluster":           {metaclient.Extent{End: 1_000_000}, []int64{990_000, 950_000, 100_000, -1}, 990_000},
		"an image near the end":    {metaclient.Extent{End: 990_010}, []int64{990_000, 950_000, 100_000, -1}, 950_000},
		"the older image is gone":  {metaclient.Extent{Start: 900, End: 1010}, []int64{1000}, 1000},
		"the log follows an image": {metaclient.Extent{Start: 1001, End: 1010}, []int64{1000, 500}, 1000},
	} {
		base, err := recentBase(test.log, 1000, func(at int64) (*metaclient.BaseImage, error) {
			for _, offset := range append([]int64{test.log.End - 1}, test.stored...) {
				if offset <= at {
					return &metaclient.BaseImage{Image: metadata.Empty().WithOffset(offset)}, nil
				}
			}
			return nil, errors.New("no longer kept")
		})
		if err != nil {
			t.Errorf("%s: %v", name, err)
		} else if got := base.Image.Offset(); got != test.want {
			t.Errorf("%s: reading begins after offset %d, want %d", name, got, test.want)
		}
	}
}
