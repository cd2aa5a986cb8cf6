package top

import (
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

func TestGroupsAndLatenciesOfThePast(t *testing.T) {
	c := newCollector("test", true)
	for _, in := range inputs() {
		c.take(in)
	}
	begin := c.now
	for i, name := range []string{"early", "late"} {
		at := begin.Add(time.Duration(i+1) * time.Minute)
		c.take(Input{At: at, Gauges: latenciesAt(int64(100 * (i + 1)))})
		c.take(Input{At: at.Add(activitySpacing), Gauges: &Gauges{Groups: &GroupGauges{Groups: []metaclient.Group{{Name: name}}}}})
	}
	m := testModel(120, 32)
	m.show(c.snapshot())
	travel := func(to string) { typed(press(m, "@"), to) }
	wantOnScreen(t, press(m, "4"), "late ")
	travel(begin.Add(90 * time.Second).Format(time.TimeOnly))
	wantOnScreen(t, m, "early", "GROUPS at "+begin.Add(time.Minute+activitySpacing).Format(time.TimeOnly))
	wantOnScreen(t, press(m, "6"), "LATENCY at "+begin.Add(time.Minute).Format(time.TimeOnly), "1.50ms")
	travel("1")
	wantOnScreen(t, m, "no sample from that time")
	wantOnScreen(t, press(m, "4"), "no sample from that time")
	wantOnScreen(t, press(m, "0"), "late ")
}

func TestKeptActivityIsBounded(t *testing.T) {
	for partitions, want := range map[int]int{0: int(activityKept/activitySpacing) + 1, activityRows/10 - 1: 11} {
		c := newCollector("test", true)
		c.groups.rates = []GroupRate{{Group: metaclient.Group{Partitions: make([]metaclient.GroupPartition, partitions)}}}
		for range 1000 {
			c.now = c.now.Add(activitySpacing)
			c.groups.at = c.now
			c.keepActivity()
		}
		if len(c.past) != want {
			t.Errorf("%d partitions: %d samples are kept, want %d", partitions, len(c.past), want)
		}
	}
}
