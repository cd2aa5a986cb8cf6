package mirror

import (
	"slices"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/mirror/reconcile"
	"github.com/chronik-io/chronik/internal/uuid"
)

func TestPromotionNamesWhatStaysBehind(t *testing.T) {
	run(t, metadata.MirrorVersion, func(r *rig) {
		must(r.watchOf(r.mirror("a", "b"))).observe(func(o *observations) {
			o.report.Skip("c", "", "denied")
			o.report.Skip("a", reconcile.AllSettings, "denied")
			o.report.Skip("b", "unknown.setting", "refused")
		})
		warnings := func(topics ...string) []string {
			return must(r.CutOver(r.t.Context(), &chronikapi.CutOverMirrorRequest{Mirror: "m", Topics: topics, Attempt: uuid.New()})).Warnings
		}
		const settings = "the settings of a may differ from the source's: denied"
		r.want("all", warnings(), []string{"topic c is not copied: denied", settings})
		r.want("a", warnings("a"), []string{settings})
		r.want("b", warnings("b"), "[]")
	})
}

func TestFailoverOfSomeTopicsWarnsOfTheACLs(t *testing.T) {
	run(t, metadata.MirrorVersion, func(r *rig) {
		ctx := r.t.Context()
		m := must(r.ctrl.Mirrors.CreateMirror(ctx, metadata.Mirror{Name: "m", Bootstrap: []string{"127.0.0.1:1"}, SourceClusterID: "there", ACLs: true}, false))
		must(r.ctrl.Mirrors.CreateMirrorTopics(ctx, m.ID, []controller.NewMirrorTopic{{Name: "a", SourceEpochs: []int32{0}}, {Name: "b", SourceEpochs: []int32{0}}}, false))
		warns := func(topics ...string) bool {
			plan := must(r.CutOver(ctx, &chronikapi.CutOverMirrorRequest{Mirror: "m", Topics: topics, Failover: true, ValidateOnly: true}))
			return slices.ContainsFunc(plan.Warnings, func(w string) bool { return strings.Contains(w, "no ACLs are copied") })
		}
		r.want("one topic", warns("a"), true)
		r.want("all", warns(), false)
		for _, dry := range []bool{true, false} {
			resp := must(r.CutOver(ctx, &chronikapi.CutOverMirrorRequest{Mirror: "m", Topics: []string{"a"}, ValidateOnly: dry, Attempt: uuid.New()}))
			r.want("a promotion", strings.Contains(strings.Join(resp.Warnings, "\n"), "no ACLs are copied"), true)
		}
	})
}
