// Package rounds scales randomized tests: make test and the gate run a quarter of their seeds; make test-all and the soak run all.
package rounds

import "testing"

// Of returns n, or a quarter of it with -short.
func Of[N int | uint64](n N) N {
	if testing.Short() {
		return (n + 3) / 4
	}
	return n
}
