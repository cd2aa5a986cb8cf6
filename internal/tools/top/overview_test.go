package top

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/tools/health"
)

func TestOverviewHidesBookkeeping(t *testing.T) {
	c := newCollector("", true)
	for _, in := range inputs() {
		c.take(in)
	}
	b := &LogBatch{}
	for i := range int64(50) {
		b.Entries = append(b.Entries, LogInput{Offset: 13 + i, Epoch: 7, Kind: "noop"})
	}
	c.take(Input{At: c.now, Log: b})
	m := newModel("plain", false, screenOverview)
	m.width, m.height = 80, 24
	m.show(c.snapshot())
	if got := m.render(); strings.Contains(got, "no change") || !strings.Contains(got, "orders-1 in sync") || !strings.Contains(got, "b shows bookkeeping") {
		t.Error(got)
	}
	wantOnScreen(t, press(m, "b"), "no change")
	wantOnScreen(t, typed(press(m, "b", "/"), "type:noop"), "no change")
	if got := newOnceDoc(m.snap).Metadata.Newest; got[len(got)-1].Type != "noop" {
		t.Errorf("the document lacks the bookkeeping: %v", got)
	}
}

func TestOverviewRanksGroupsByLag(t *testing.T) {
	got := press(testModel(80, 24), "4", "S", "1").render()
	if search, audit := strings.Index(got, "search"), strings.Index(got, "audit"); search < 0 || audit < search {
		t.Error(got)
	}
}

func TestLongFindingsAreReadable(t *testing.T) {
	m := testModel(80, 24)
	m.snap.Status.Findings = nil
	for i := range 12 {
		m.snap.Status.Findings = append(m.snap.Status.Findings, health.Finding{Severity: health.Degraded, Nodes: []int32{int32(i + 1)},
			Text: fmt.Sprintf("%sends with %d.", strings.Repeat("a long finding ", 7), i), Next: fmt.Sprintf("chronikctl cluster drain %d", i)})
	}
	for _, want := range []string{"ends with 1.", "and 10 more: w shows all", "orders", "search", "NEWEST EVENTS"} {
		wantOnScreen(t, m, want)
	}
	golden(t, "overview-findings-80x24", m.render())
	wantOnScreen(t, press(m, "2"), "ends with 0.")
	golden(t, "findings-80x24", press(m, "w").render())
	wantOnScreen(t, press(m, "pgdown", "pgdown", "pgdown", "pgdown", "pgdown", "pgdown"), "chronikctl cluster drain 11")
	if press(m, "w"); m.screen != screenNodes {
		t.Errorf("w returns to screen %d", m.screen)
	}
}

func TestRacksAndAHealAreShown(t *testing.T) {
	m := testModel(80, 24)
	m.snap.Status.Racks = []health.Rack{{Name: "a", MayFail: true}, {Name: "b\x1b[2J", Reasons: []string{"no voter"}}}
	m.snap.Status.Operations = []health.Operation{{ID: 7, Kind: "heal", Node: 3, State: "running", Moving: 4}}
	wantOnScreen(t, m, "must not fail")
	wantOnScreen(t, m, "healing node 3")
	if strings.Contains(m.render(), "\x1b[2J") {
		t.Error("the name of a rack reaches the terminal as it is")
	}
	wantOnScreen(t, press(m, "2"), "must not fail")
	wantOnScreen(t, m, "heal 3")
}
