package top

import (
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

func TestCaughtUpIn(t *testing.T) {
	for _, c := range []struct {
		lag, behindMs int64
		read, written float64
		want          time.Duration
	}{{0, 0, 0, 0, 0}, {1000, 60_000, 300, 200, 10 * time.Second}, {1000, 60_000, 200, 200, -1}, {1000, 60_000, 100, 200, -1}, {1000, -1, -1, -1, -1}, {1000, 4000, 200, 200, 0}} {
		if got := metaclient.CaughtUpIn(c.lag, c.behindMs, c.read, c.written); got != c.want {
			t.Errorf("%+v: %s", c, got)
		}
	}
}

// simulateLosses reads records one by one and counts those that are gone when it is their turn.
func simulateLosses(lag int64, behind time.Duration, read float64, kept time.Duration) (lost int64) {
	now := 0.0
	for x := range lag {
		age := behind.Seconds()*(1-float64(x)/float64(lag)) + now
		if age > kept.Seconds() {
			lost++ // a lost record takes no time
			continue
		}
		now += 1 / read
	}
	return lost
}

func TestLosses(t *testing.T) {
	for _, c := range []struct {
		name    string
		lag     int64
		behind  time.Duration
		read    float64
		kept    time.Duration
		records int64
		in      time.Duration
	}{
		{"caught up", 0, 0, 10, time.Hour, 0, -1},
		{"no retention", 1000, time.Hour, 1, -1, 0, -1},
		{"rate not known", 1000, time.Hour, -1, time.Hour, 0, -1},
		{"stopped", 1000, time.Hour, 0, 3 * time.Hour, 1000, 2 * time.Hour},
		{"fast enough", 3600, time.Hour, 2, 3 * time.Hour, 0, -1},
		{"slow, but in time", 3600, time.Hour, 0.5, 3 * time.Hour, 0, -1},
		{"too slow", 3600, time.Hour, 0.25, 3 * time.Hour, 1200, 9600 * time.Second},
		{"fast, but some are older already", 3600, 2 * time.Hour, 100, time.Hour, 1810, 0},
	} {
		records, in := losses(c.lag, c.behind, c.read, c.kept)
		if diff := records - c.records; diff < -10 || diff > 10 || (in-c.in).Abs() > 10*time.Second {
			t.Errorf("%s: %d in %s, want %d in %s", c.name, records, in, c.records, c.in)
		}
		if c.read > 0 && c.kept >= 0 { // skipping lost records saves time, so the simulation may lose fewer, but not none
			if sim := simulateLosses(c.lag, c.behind, c.read, c.kept); (sim > 0) != (records > 0) || sim > records+10 {
				t.Errorf("%s: %d, simulated %d", c.name, records, sim)
			}
		}
	}
}

func TestRetentionAge(t *testing.T) {
	day := int64(86_400_000)
	for _, c := range []struct {
		r       metaclient.Retention
		written float64
		want    time.Duration
	}{
		{metaclient.Retention{Ms: -1, Bytes: -1}, 10, -1},
		{metaclient.Retention{Ms: day, Bytes: -1}, 10, 24 * time.Hour},
		{metaclient.Retention{Ms: day, Bytes: 36_000_000}, 10, time.Hour}, // 1,000 bytes each
		{metaclient.Retention{Ms: day, Bytes: 36_000_000}, 0, 24 * time.Hour},
		{metaclient.Retention{Ms: -1, Bytes: 36_000_000}, 10, time.Hour},
	} {
		if got := retentionAge(c.r, c.written, 5_000_000, 5_000); got != c.want {
			t.Errorf("%+v: %s", c, got)
		}
	}
}
