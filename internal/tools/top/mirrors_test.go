package top

import (
	"strings"
	"testing"

	"github.com/charmbracelet/x/ansi"

	"github.com/chronik-io/chronik/internal/tools/health"
)

func TestOverviewShowsMirrorsOnlyIfThereAreAny(t *testing.T) {
	if strings.Contains(testModel(120, 32).render(), "MIRROR") {
		t.Error("a cluster without mirrors has their section")
	}
	for _, size := range [][2]int{{120, 32}, {80, 24}, {40, 10}} {
		m := testModel(size[0], size[1])
		m.snap.Status.Mirrors = []health.MirrorSummary{{Name: "kafka1", State: "copying", Topics: "2 copying",
			MirrorProgress: health.MirrorProgress{Lag: 1200, BehindMs: 200, BytesPerSecond: 41 << 20, LeftMs: 185_000}}}
		if size[0] >= 80 {
			wantOnScreen(t, m, "MIRRORS", "kafka1", "copying", "1,200", "0.2s", "41.0 MiB/s", "3m05s")
		}
		lines := strings.Split(m.render(), "\n")
		for _, line := range lines {
			if len(lines) > size[1] || ansi.StringWidth(line) > size[0] {
				t.Fatalf("%v is too small for:\n%s", size, m.render())
			}
		}
	}
}
