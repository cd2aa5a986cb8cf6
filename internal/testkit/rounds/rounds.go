// Package rounds scales randomized tests: make test runs a part of their seeds, and make test-all, which CI uses, runs all.
package rounds

import "testing"

// Of returns n, or a quarter of it with -short.
func Of[N int | uint64](n N) N {
	if testing.Short() {
		return (n + 3) / 4
	}
	return n
}
