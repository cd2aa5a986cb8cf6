package monitoring

import (
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	dto "github.com/prometheus/client_model/go"
)

// The reference lists every metric.
func TestDocumentListsTheMetrics(t *testing.T) {
	b, err := os.ReadFile("../../../docs/reference/metrics.md")
	if err != nil {
		t.Fatal(err)
	}
	names := []string{"sync_seconds"}
	for _, d := range descriptions {
		names = append(names, regexp.MustCompile(`"` + metricPrefix + `(\w+)"`).FindStringSubmatch(d.String())[1])
	}
	for _, r := range readings {
		names = append(names, r.name)
	}
	for _, name := range names {
		if !strings.Contains(string(b), "`"+metricPrefix+name+"`") {
			t.Errorf("docs/reference/metrics.md does not name %s%s", metricPrefix, name)
		}
	}
}

func TestLatencyHistogram(t *testing.T) {
	l := chronikapi.Latency{Name: "produce", Buckets: []chronikapi.LatencyBucket{{UpToUs: 112, Count: 1}, {UpToUs: 128, Count: 2}, {UpToUs: 144, Count: 4}, {UpToUs: 1 << 30, Count: 8}}}
	var m dto.Metric
	if err := latencyHistogram(&l, time.Minute).Write(&m); err != nil {
		t.Fatal(err)
	}
	h := m.Histogram
	if h.GetSampleCount() != 15 || h.GetSampleSum() != 60 || len(h.Bucket) != 17 {
		t.Fatalf("the histogram is %v", h)
	}
	for i, want := range []uint64{3, 7, 7} {
		if b := h.Bucket[i]; b.GetCumulativeCount() != want || b.GetUpperBound() != float64(int(128)<<i)/1e6 {
			t.Errorf("bucket %d is %v, expected %d", i, b, want)
		}
	}
}
