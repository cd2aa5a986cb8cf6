package health

import (
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

func TestAdviceForAHeal(t *testing.T) {
	const skipped = "partitions skipped: 1 because it has no leader"
	const returned = "node 4 has returned, so no more moves start"
	stalled := []chronikapi.Stalled{{Topic: "t"}}
	for name, c := range map[string]struct {
		heal       chronikapi.Operation
		note, next string
	}{
		"skipped":                   {heal: chronikapi.Operation{Note: skipped}, note: skipped},
		"skipped, earlier release":  {heal: chronikapi.Operation{Blocked: skipped}, note: skipped},
		"returned, earlier release": {heal: chronikapi.Operation{Blocked: returned}, note: returned},
		"blocked":                   {heal: chronikapi.Operation{Blocked: "node 1 is down too"}, next: "chronikctl operation show 7"},
		"stalled": {heal: chronikapi.Operation{Stalled: stalled, StalledCount: 1}, next: "chronikctl operation show 7\n" +
			"to give up healing, which undoes the unfinished moves and cordons node 4: chronikctl operation cancel 7"},
	} {
		c.heal.ID = 7
		c.heal.Kind = "heal"
		c.heal.NodeID = 4
		c.heal.State = "running"
		var s Status
		s.judgeOperations(&Facts{Operations: []Operation{NewOperation(&c.heal, 0)}})
		advise(&s)
		var next []string
		for _, f := range s.Findings {
			next = append(next, f.Next)
		}
		if s.Operations[0].Note != c.note || strings.Join(next, "\n") != c.next {
			t.Errorf("%s: the note is %q, and the findings are %+v", name, s.Operations[0].Note, s.Findings)
		}
	}
}

func TestOnlyACompleteHealHasCopiedItsBytes(t *testing.T) {
	for _, c := range []struct {
		state, detail string
		wantState     string
		wantBytes     int64
	}{
		{"done", "", "done", 100},
		{"done", "partitions skipped: 1 because it has no leader", "done", 100},
		{"cancelled", "node 4 has returned", "cancelled", 0},
		{"done", "node 4 has returned", "cancelled", 0}, // as earlier releases have recorded it
		{"done", "node 4 has a new disk", "done", 0},
		{"done", "the removal of node 4 continues the moves", "done", 0},
	} {
		o := NewOperation(&chronikapi.Operation{Kind: "heal", NodeID: 4, State: c.state, Detail: c.detail, PlannedBytes: 100}, 0)
		if o.State != c.wantState || o.DoneBytes != c.wantBytes {
			t.Errorf("%+v: it is %s, with %d bytes copied", c, o.State, o.DoneBytes)
		}
	}
}
