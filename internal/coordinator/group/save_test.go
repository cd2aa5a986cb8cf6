package group

import (
	"reflect"
	"testing"

	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

func TestSaveGoesPageByPageAndFollowsTopics(t *testing.T) {
	r := trashRig(t, metadata.StoreVersion)
	for _, id := range []string{"c", "a", "b"} {
		r.commit(id, "", -1, "t", 1, 7)
	}
	saved := func() (ids []string) {
		for from, more := "", true; more; more = from != "" {
			page := r.m.save(from, 1)
			for _, g := range page.Groups {
				if len(page.Groups) > 1 || len(g.Offsets) != 1 || g.Offsets[0] != (SavedOffset{idA, 1, 7, "", r.m.journal.NowMs()}) {
					t.Errorf("%+v", page)
				}
				ids = append(ids, g.ID)
			}
			from = page.Next
		}
		return ids
	}
	r.trash("t", idA)
	r.notify(statelog.TopicChange{Name: "t", ID: idA})
	if got := saved(); got != nil {
		t.Errorf("offsets in the trash: %v", got)
	}
	r.restore("t", idA) // the offsets are still under the hidden name
	if got := saved(); !reflect.DeepEqual(got, []string{"a", "b", "c"}) {
		t.Error(got)
	}
}

func TestSaveNeedsEveryStartOffsetAndTheLeadership(t *testing.T) {
	withShareRig(t, func(r *shareRig) {
		r.want("reset", r.reset(7), nil)
		page, err := r.c.Save(r.Context(), 0, "", 1<<20)
		if err != nil || len(page.Groups) != 1 || !page.Groups[0].Share || !reflect.DeepEqual(page.Groups[0].Offsets, []SavedOffset{{Topic: r.topic.ID, Offset: 7}}) {
			r.Errorf("%+v, %v", page, err)
		}
		r.setDown(true)
		_, err = r.c.Save(r.Context(), 0, "", 1<<20)
		r.want("without the share coordinator", err, statelog.ErrNotAvailable)
		r.c.Resigned(0)
		_, err = r.c.Save(r.Context(), 0, "", 1<<20)
		r.want("after resigning", err, statelog.ErrNotCoordinator)
	})
}
