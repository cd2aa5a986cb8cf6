package top

import (
	"strings"
	"testing"
)

func wantOnScreen(t *testing.T, m *model, texts ...string) {
	t.Helper()
	screen := m.render()
	for _, text := range texts {
		if !strings.Contains(strings.ReplaceAll(screen, "\n", ""), text) {
			t.Errorf("%q is missing in\n%s", text, screen)
		}
	}
	if n := strings.Count(screen, "\n") + 1; n != m.height {
		t.Errorf("%d lines in\n%s", n, screen)
	}
}

func TestAwkwardNames(t *testing.T) {
	long := strings.Repeat("long.", 40) + "v2"
	for _, c := range []struct{ name, row, command string }{
		{"two\nlines", "two lines", "describe 'two"},
		{"a'; $(reboot)", "reboot", `describe 'a'\''; $(reboot)' -b`},
		{long, "long.v2 ", long + " -b 10.0.0.1:9092"},
		{strings.Repeat("日本", 10) + "語", "本語 ", "語' -b"},
	} {
		m := testModel(80, 24)
		m.snap.Groups = m.snap.Groups[:1]
		m.snap.Groups[0].Name = c.name
		wantOnScreen(t, press(m, "4"), c.row)
		wantOnScreen(t, press(m, "!"), c.command)
	}
}

func TestStoppedGroupHasNotCaughtUp(t *testing.T) {
	r := GroupRate{Group: groupsAt(0).Groups.Groups[0]}
	r.BehindMs, r.Partitions[0].BehindMs = 2000, 2000
	if r.predict(nil, 0, nil, nil); r.left == 0 || r.forecasts[0].left == 0 {
		t.Errorf("caught up without members and with a lag of %d", r.Lag)
	}
}

func TestThePastStaysWhenItsEventIsDropped(t *testing.T) {
	m := typed(press(testModel(80, 24), "@"), "5")
	later := *m.snap
	later.Events, later.Dropped = later.Events[10:], 10
	m.Update(SnapshotMsg{&later})
	wantOnScreen(t, m, "AS OF offset 5", "paused")
	if press(m, "0"); m.snap != &later {
		t.Error("0 does not return to the latest snapshot")
	}
}

// The usual questions can be answered in the smallest common window.
func TestAnswersAt80x24(t *testing.T) {
	m := testModel(80, 24)
	m.snap.Events[12].Author.Principal = "User:anna"
	m.snap.Status.Nodes[0].CertificateDays = 90
	wantOnScreen(t, press(m, "3"), "enter opens")
	wantOnScreen(t, press(m, "enter"), "by User:anna", "its node is down")
	wantOnScreen(t, press(m, "h"), "history of topic/orders", "? help")
	typed(press(m, "5", "/"), "retention")
	wantOnScreen(t, press(m, "2"), "NODES 3", "controller", "certificate valid for 90 days")
	wantOnScreen(t, press(m, "3", "?", "space"), "show the chronikctl command")
}

func TestTheDiffIsComputedOnce(t *testing.T) {
	m := press(testModel(80, 24), "5")
	m.render()
	m.then.changes[0].Key = "from the cache"
	wantOnScreen(t, m, "from the cache")
}
