package top

import (
	"regexp"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/tools/health"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

func TestSumsOverUnreadPartitions(t *testing.T) {
	partitions := []health.Partition{{Topic: "dark"}, {Topic: "half"}, {Topic: "half", Partition: 1}}
	g := gaugesOf(partitions, metaclient.Extents{"half": {0: {Start: 2, End: 7}}}, metaclient.Extents{})
	g[1].Bytes, g[1].Sizes = 2048, []int64{2048, -1}
	if got := g[0].recordsText() + " " + g[1].recordsText() + " " + g[1].bytesText(); got != "- 5+ 2.00KiB+" || g[1].EndOffset != 7 {
		t.Errorf("%s: %+v", got, g)
	}
}

func TestIncompleteGroupsAndTransactions(t *testing.T) {
	c := newCollector("", true)
	for _, in := range inputs() {
		c.take(in)
	}
	g := groupsAt(0)
	g.Groups.Groups[0].Lag, g.Groups.Groups[0].LagError = -1, "offline"
	g.Groups.Groups[1].Lag, g.Groups.Groups[1].LagError = 500, "offline"
	g.Transactions[1].State, g.Incomplete = "Unknown", "a coordinator is down"
	c.takeGauges(c.now.Add(time.Second), g)
	m := newModel("plain", false, screenGroups)
	m.width, m.height = 140, 40
	m.show(c.snapshot())
	for _, want := range []string{`audit .* Empty +0 +- .* - +- +- `, `billing .* 500\+ .* - +- +- `, `(?s)is down.*is down`, `- +. Unknown +4017`} {
		if screen := m.render(); !regexp.MustCompile(want).MatchString(screen) {
			t.Errorf("no %s in\n%s", want, screen)
		}
	}
	if d := newOnceDoc(m.snap); d.GroupsTrouble == "" || d.TransactionsTrouble == "" || d.Groups[0].LagError == "" || d.Groups[0].CaughtUpInMs != -1 {
		t.Errorf("%+v", d)
	}
}
