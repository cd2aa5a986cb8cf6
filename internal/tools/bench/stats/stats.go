// Package stats compares two sets of measurements without assuming how they are distributed.
//
// Why it exists: figures of benchmarks have long tails and few runs, so a difference of means says little. All functions here depend only on the
// order of the values, or on the ratios between them.
//
// All functions are pure. None of them changes its arguments.
//
// Files: stats.go.
package stats

import (
	"math"
	"slices"
	"sort"

	"github.com/aclements/go-moremath/stats"
)

// exactLimit is the largest number of values for which a confidence interval is computed exactly.
const exactLimit = 100

// Median returns the median, or 0 if there are no values.
func Median(v []float64) float64 {
	if len(v) == 0 {
		return 0
	}
	s := slices.Sorted(slices.Values(v))
	return (s[(len(s)-1)/2] + s[len(s)/2]) / 2
}

// MannWhitney returns the two-sided p-value of the Mann-Whitney U test: the probability that the ranks of a and b differ at least this much if both
// come from the same distribution. Without values on one side it returns 1.
func MannWhitney(a, b []float64) float64 {
	r, err := stats.MannWhitneyUTest(a, b, stats.LocationDiffers)
	if err != nil { // a set is empty, or all values are equal
		return 1
	}
	return r.P
}

// Change is an estimate of how much larger the values of one set are than those of another, as a factor.
type Change struct {
	Factor    float64 // Hodges-Lehmann estimate: the median of all ratios between two values
	Low, High float64 // bounds of the 95 % confidence interval; 0 if there are too few values for one
}

// ChangeOf returns how much larger the values of b are than those of a. All values must be positive.
func ChangeOf(a, b []float64) Change {
	var ratios []float64
	for _, x := range a {
		for _, y := range b {
			ratios = append(ratios, y/x)
		}
	}
	if len(ratios) == 0 {
		return Change{}
	}
	slices.Sort(ratios)
	c := Change{Factor: Median(ratios)}
	if q := quantile(len(a), len(b)); q > 0 {
		c.Low, c.High = ratios[q-1], ratios[len(ratios)-q]
	}
	return c
}

// Decidable reports whether sets of these sizes can differ significantly, with a p-value below 5 %.
func Decidable(a, b int) bool { return a > 0 && b > 0 && quantile(a, b) > 0 }

// quantile returns the 2.5 % quantile of the U statistic of two sets without ties, which bounds a 95 % confidence interval.
func quantile(a, b int) int {
	if a+b > exactLimit {
		n, m := float64(a), float64(b)
		return int(math.Round(n*m/2 - 1.959964*math.Sqrt(n*m*(n+m+1)/12)))
	}
	u := stats.UDist{N1: a, N2: b}
	return sort.Search(a*b, func(n int) bool { return u.CDF(float64(n)) >= 0.025 })
}
