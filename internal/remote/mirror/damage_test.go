package mirror

import (
	"slices"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/mirror/fetcher"
)

// planned reports whether the plans of a promotion and of a failover have a text.
func (r *rig) planned(text string) (in [2]bool) {
	for i, failover := range []bool{false, true} {
		req := &chronikapi.CutOverMirrorRequest{Mirror: "m", Failover: failover, ValidateOnly: true}
		plan := must(r.CutOver(r.t.Context(), req))
		in[i] = strings.Contains(strings.Join(slices.Concat(plan.Obstacles, plan.Warnings), "\n"), text)
	}
	return in
}

func TestDamageAndDiscardsAreObstacles(t *testing.T) {
	run(t, metadata.MirrorDiscardVersion, func(r *rig) {
		r.reports(func(p *fetcher.Progress) {
			if p.Partition == 1 {
				p.Damage = &fetcher.Damage{First: 7, Offsets: 3}
			}
		})
		r.mirror("a")
		r.want("damage", r.planned("partition 1 of a has damaged records here from offset 7 on (3 offsets in all)"), "[true true]")
		r.want("its status", r.status().Topics[0].Damaged, 1)

		r.reports(func(*fetcher.Progress) {})
		alarm := controller.MirrorAlarm{TopicID: r.Image().Topic("a").ID, Partition: 1, Loss: metadata.MirrorLoss{Discarded: 3}}
		must(0, firstError(r.o.Controller.RecordMirrorAlarms(t.Context(), []controller.MirrorAlarm{alarm}, false)))
		r.want("a discard", r.planned("lacks 3 offsets, discarded as damaged"), "[true true]")
		r.want("its status", r.status().Topics[0].Discarded, 3)

		wantSentences(t, must(r.accept(false)).Accepted, "number of offsets of a-1 that were discarded as damaged: 3")
		r.want("accepted", r.planned("damaged"), "[false false]")
		r.want("its note", r.status().Topics[0].AcceptedMissing, 3)
	})
}

func TestEarlierVersionsCannotCountDiscardsApart(t *testing.T) {
	run(t, metadata.MirrorDiscardVersion-1, func(r *rig) {
		r.mirror("a")
		alarm := controller.MirrorAlarm{TopicID: r.Image().Topic("a").ID, Loss: metadata.MirrorLoss{Discarded: 3}}
		err := firstError(r.o.Controller.RecordMirrorAlarms(t.Context(), []controller.MirrorAlarm{alarm}, false))
		if err == nil || r.status().Topics[0].Discarded != 0 {
			t.Errorf("the count was stored: %v", err)
		}
	})
}
