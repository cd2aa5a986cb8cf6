package top

import (
	"strings"
	"testing"

	"github.com/charmbracelet/x/ansi"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/health"
)

func TestOverviewShowsTheStoreOnlyIfThereIsOne(t *testing.T) {
	if strings.Contains(testModel(120, 32).render(), "STORE") {
		t.Error("a cluster without a store has its section")
	}
	for _, size := range [][2]int{{120, 40}, {80, 24}, {40, 10}} {
		m := testModel(size[0], size[1])
		m.snap.Status.Store = &health.StoreSummary{URL: "s3://acme/chronik", Text: "2.00 TiB stored, 0 B waiting.", Running: []string{"backup 8: 3 of 9 partitions uploaded"},
			Tiered: []chronikapi.StoreTopic{{Topic: "views", StoredBytes: 1 << 40, LocalBytes: 5 << 30}}}
		if size[0] >= 80 {
			wantOnScreen(t, m, "STORE", "s3://acme/chronik", "2.00 TiB stored", "backup 8: 3 of 9")
		}
		if size[0] >= 120 {
			wantOnScreen(t, m, "views", "1.00 TiB", "5.00 GiB")
		}
		lines := strings.Split(m.render(), "\n")
		for _, line := range lines {
			if len(lines) > size[1] || ansi.StringWidth(line) > size[0] {
				t.Fatalf("%v is too small for:\n%s", size, m.render())
			}
		}
	}
}
