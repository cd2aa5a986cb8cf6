package kafkaserver

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

// A leader discards only the plan that was shown, and only once.
func TestDiscardDamage(t *testing.T) {
	s := damagedStack(t, 1<<20)
	c := s.dial(t)
	c.introduce("chronikctl")
	ask := func(validateOnly bool, shown chronikapi.DiscardPlan) *chronikapi.DiscardDamageResponse {
		req := &chronikapi.DiscardDamageRequest{Topic: "orders", TimeoutMs: 60_000, ValidateOnly: validateOnly, DiscardPlan: shown}
		return c.ask(0, req).(*chronikapi.DiscardDamageResponse)
	}
	if got := ask(true, chronikapi.DiscardPlan{}); !strings.Contains(got.ErrorMessage, "cluster upgrade --finalize") {
		t.Errorf("before the upgrade: %+v", got)
	}
	s.upgrade(t)
	planned := ask(true, chronikapi.DiscardPlan{})
	if planned.ErrorCode != 0 || len(planned.Plan.Ranges) != 1 {
		t.Fatalf("plan: %+v", planned)
	}
	for name, change := range map[string]func(*chronikapi.DiscardPlan){
		"another topic":  func(p *chronikapi.DiscardPlan) { p.TopicID[0]++ },
		"another leader": func(p *chronikapi.DiscardPlan) { p.LeaderEpoch++ },
		"intact offsets": func(p *chronikapi.DiscardPlan) {
			p.Ranges = []chronikapi.DiscardedRange{{First: 0, Last: p.Ranges[0].Last}}
		},
		"no offsets": func(p *chronikapi.DiscardPlan) { p.Ranges = nil },
	} {
		stale := planned.Plan
		change(&stale)
		if got := ask(false, stale); got.ErrorCode != kerr.InvalidRequest.Code || !strings.Contains(got.ErrorMessage, "nothing was discarded") {
			t.Errorf("%s: %+v", name, got)
		}
	}
	if got := ask(false, planned.Plan); got.ErrorCode != 0 || s.replica("orders", 0).Damaged() != nil {
		t.Fatalf("discard: %+v, damage: %v", got, s.replica("orders", 0).Damaged())
	}
	if got := ask(false, planned.Plan); got.ErrorCode != kerr.InvalidRequest.Code {
		t.Errorf("the same plan again: %+v", got)
	}
	if got := ask(true, chronikapi.DiscardPlan{}); got.ErrorCode != 0 || len(got.Plan.Ranges) > 0 {
		t.Errorf("plan without damage: %+v", got)
	}
}

func TestDiscardNeedsRightsOnClusterAndTopic(t *testing.T) {
	s := adminServer(t, secured("User:root"))
	s.createFor(t, "payroll")
	for rights, allowed := range map[string]bool{"alter cluster; delete payroll": true, "alter cluster; delete other": false, "delete payroll": false} {
		if v := s.verdictFor(s.grant(t, rights), &chronikapi.DiscardDamageRequest{Topic: "payroll", ValidateOnly: true}); (v.err == nil) != allowed {
			t.Errorf("%s: %v", rights, v.err)
		}
	}
}
