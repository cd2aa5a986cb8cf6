package stats

import (
	"math"
	"math/rand/v2"
	"testing"
)

func near(a, b, within float64) bool { return math.Abs(a-b) <= within }

func TestMedian(t *testing.T) {
	for _, c := range []struct {
		v    []float64
		want float64
	}{{nil, 0}, {[]float64{3}, 3}, {[]float64{9, 1, 5}, 5}, {[]float64{4, 1, 2, 3}, 2.5}} {
		if got := Median(c.v); got != c.want {
			t.Errorf("Median(%v) = %v, want %v", c.v, got, c.want)
		}
	}
}

// TestMannWhitneyKnownValues uses published results: Hollander and Wolfe's permeability data, which R's manual of wilcox.test quotes with
// W = 35 and a one-sided p of 0.1272, and the tables of critical values.
func TestMannWhitneyKnownValues(t *testing.T) {
	atTerm := []float64{0.80, 0.83, 1.89, 1.04, 1.45, 1.38, 1.91, 1.64, 0.73, 1.46}
	early := []float64{1.15, 0.88, 0.90, 0.74, 1.21}
	for _, c := range []struct {
		name string
		a, b []float64
		want float64
	}{
		{"Hollander and Wolfe", atTerm, early, 0.2544},
		{"the other way round", early, atTerm, 0.2544},
		{"3 and 3, apart", []float64{1, 2, 3}, []float64{4, 5, 6}, 2.0 / 20},
		{"4 and 4, apart", []float64{1, 2, 3, 4}, []float64{5, 6, 7, 8}, 2.0 / 70},
		{"5 and 5, U = 2", []float64{1, 2, 3, 4, 7}, []float64{5, 6, 8, 9, 10}, 8.0 / 252},
		{"all equal", []float64{1, 1, 1}, []float64{1, 1}, 1},
		{"one side empty", []float64{1, 2}, nil, 1},
	} {
		if got := MannWhitney(c.a, c.b); !near(got, c.want, 0.00005) {
			t.Errorf("%s: p = %.5f, want %.5f", c.name, got, c.want)
		}
	}
}

func TestChange(t *testing.T) {
	a, b := []float64{100, 102, 98, 101}, []float64{200, 204, 196, 202}
	if c := ChangeOf(a, b); !near(c.Factor, 2, 0.01) || c.Low != 196.0/102 || c.High != 204.0/98 {
		t.Errorf("%+v", c) // with 4 values on each side the interval covers all ratios
	}
	if c := ChangeOf(a[:3], b[:3]); c.Low != 0 || c.High != 0 || !near(c.Factor, 2, 0.01) {
		t.Errorf("3 values on each side do not suffice for an interval: %+v", c)
	}
	if c := ChangeOf(nil, b); c != (Change{}) {
		t.Errorf("%+v", c)
	}
	// The quantiles of the U statistic in the tables (qwilcox(0.025, n, m) in R).
	for _, q := range [][3]int{{4, 4, 1}, {5, 5, 3}, {10, 10, 24}, {8, 12, 23}, {3, 3, 0}} {
		if got := quantile(q[0], q[1]); got != q[2] {
			t.Errorf("quantile(%d, %d) = %d, want %d", q[0], q[1], got, q[2])
		}
	}
	for _, d := range []struct {
		a, b int
		want bool
	}{{4, 4, true}, {3, 5, true}, {3, 4, false}, {1, 39, false}, {1, 40, true}, {0, 9, false}} {
		if got := Decidable(d.a, d.b); got != d.want {
			t.Errorf("Decidable(%d, %d) = %v", d.a, d.b, got)
		}
	}
	if got := quantile(60, 60); got < 1420 || got > 1430 {
		t.Errorf("quantile(60, 60) = %d", got)
	}
}

// TestIntervalCoversTheTruth draws sets with a known factor between them. The interval must contain it in about 95 % of the cases.
func TestIntervalCoversTheTruth(t *testing.T) {
	r := rand.New(rand.NewPCG(5, 6))
	const rounds, factor = 2000, 1.3
	covered := 0
	for range rounds {
		var a, b []float64
		for range 8 {
			a = append(a, math.Exp(r.NormFloat64()*0.2))
			b = append(b, factor*math.Exp(r.NormFloat64()*0.2))
		}
		if c := ChangeOf(a, b); c.Low <= factor && factor <= c.High {
			covered++
		}
	}
	if share := float64(covered) / rounds; share < 0.94 || share > 0.975 {
		t.Errorf("the interval contains the factor in %.1f %% of the cases", share*100)
	}
}
