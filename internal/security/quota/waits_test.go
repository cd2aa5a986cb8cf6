package quota

import (
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// annaLimited returns an image in which the user anna has one quota.
func annaLimited(t *testing.T, k Kind, value string) *metadata.Image {
	t.Helper()
	return image(t, map[string]map[string]string{"users/anna": {settings[k]: value}})
}

// A burst on many connections is forgotten for every kind, whether they stay open or not.
func TestDebtIsBounded(t *testing.T) {
	for k := range kinds {
		for _, closes := range []bool{false, true} {
			c := New().Client(annaLimited(t, k, "100"), "anna", "", start)
			burst, _ := c.Burst(k)
			for range 200 {
				var w Waits
				c.On(&w).Use(k, burst/2, start)
				if closes {
					w.Close(start)
				}
			}
			const longest = maxDebt + 5*time.Second // and one use
			if d := c.On(&Waits{}).Use(k, burst/1000, start); d <= 0 || d > longest {
				t.Errorf("%s: right after the burst, a small use waits for %v", settings[k], d)
			}
			if d := c.On(&Waits{}).Use(k, burst/1000, start.Add(20*time.Second)); d != 0 {
				t.Errorf("%s: 20 s after the burst, a small use waits for %v", settings[k], d)
			}
		}
	}
}

// Closed connections take no share of the quota from later ones.
func TestClosedConnectionsLeaveNoExcess(t *testing.T) {
	c := New().Client(annaLimited(t, Produce, "100"), "anna", "", start)
	waits := make([]Waits, 200)
	for i := range waits {
		c.On(&waits[i]).Use(Produce, 500, start)
	}
	for i := range waits {
		waits[i].Close(start)
	}
	if d := c.On(&Waits{}).Use(Produce, 500, start); d != maxDebt {
		t.Errorf("the next connection waits for %v", d)
	}
}

// The bound of the debt does not let producers exceed the quota by much, in any mix of sizes.
func TestRateWithBoundedDebt(t *testing.T) {
	const rate, hours = 1000, 4
	for _, tt := range []struct {
		connections int
		sizes       []float64 // of the requests, by connection in turn
		together    int       // requests that are read before the connection waits
		most        float64   // times the quota
	}{
		{connections: 1, sizes: []float64{100_000}, together: 5, most: 1.01},
		{connections: 50, sizes: []float64{20_000}, together: 1, most: 1.01},
		{connections: 300, sizes: []float64{1000}, together: 1, most: 1.1},
		{connections: 300, sizes: []float64{1000}, together: 5, most: 1.1},
		{connections: 20, sizes: []float64{200, 50_000}, together: 1, most: 2},
		{connections: 60, sizes: []float64{10, 3000, 100_000}, together: 1, most: 2},
	} {
		c := New().Client(annaLimited(t, Produce, "1000"), "anna", "", start)
		waits := make([]Waits, tt.connections)
		free := make([]time.Time, tt.connections) // when each may send again
		sent, lastRound := 0.0, 0.0
		for i := range free {
			lastRound += tt.sizes[i%len(tt.sizes)] * float64(tt.together)
		}
		for now := start; now.Before(start.Add(hours * time.Hour)); now = now.Add(time.Second) {
			for i := range free {
				if free[i].After(now) {
					continue
				}
				for range tt.together {
					size := tt.sizes[i%len(tt.sizes)]
					free[i] = now.Add(c.On(&waits[i]).Use(Produce, size, now))
					sent += size
				}
			}
		}
		const allowed = rate * hours * 3600
		t.Logf("%+v: %.2f times the quota", tt, (sent-lastRound)/allowed)
		if sent-lastRound > tt.most*allowed || sent < .9*allowed {
			t.Errorf("%+v: sent %.0f bytes, the quota allows %d", tt, sent, allowed)
		}
	}
}

// Uses that are far larger than the bound are paid in full, also with a new connection for each.
func TestLargeAdmittedUsesArePaid(t *testing.T) {
	for _, k := range []Kind{Fetch, Mutations} {
		c := New().Client(annaLimited(t, k, "10"), "anna", "", start)
		const size = 1000
		used := 0
		for now := start; now.Before(start.Add(time.Hour)); now = now.Add(time.Second) {
			if taken, wait := c.Reserve(k, size, now); wait == 0 {
				c.On(&Waits{}).Use(k, size-taken, now)
				used += size
			}
		}
		if used < 36_000 || used > 36_000+2*size {
			t.Errorf("%s: %d units in an hour", settings[k], used)
		}
	}
}

// What a client used under a high quota is not paid back at a low one.
func TestLowerQuotaKeepsTheBound(t *testing.T) {
	for k := range kinds {
		l := New()
		c := l.Client(annaLimited(t, k, "1000000"), "anna", "", start)
		burst, _ := c.Burst(k)
		c.Use(k, burst*1.05, start)
		if d := l.Client(annaLimited(t, k, "1"), "anna", "", start).Use(k, 0, start); d != k.maxDebt() {
			t.Errorf("%s: the client waits for %v", settings[k], d)
		}
	}
}

func TestRevise(t *testing.T) {
	for _, k := range []Kind{Produce, Fetch} {
		for _, tt := range []struct {
			name    string
			im      *metadata.Image
			left    time.Duration
			changed bool
		}{
			{"unchanged", annaLimited(t, k, "100"), 80 * time.Second, false},
			{"raised", annaLimited(t, k, "1000"), 8 * time.Second, true},
			{"lowered", annaLimited(t, k, "1"), 80 * time.Second, true},
			{"removed", annaLimited(t, Mutations, "1"), 0, true},
		} {
			var w Waits
			New().Client(annaLimited(t, k, "100"), "anna", "", start).On(&w).Use(k, 10_000, start)
			left, changed := w.Revise(tt.im, start.Add(10*time.Second))
			if left != tt.left || changed != tt.changed {
				t.Errorf("%s %s: %v left, changed %v", settings[k], tt.name, left, changed)
			}
		}
	}
}
