// Package mutation compiles known mistakes into a copy of a package, so that a test can show that it would find them.
//
// Why it exists: a simulator that reports no violation proves something only if it can fail. So each rule of a protocol has a mutation
// that leaves the rule out, and a scorecard test demands that every one is found. The mutations are patches beside the package, in
// testdata/mutations; the package itself contains no trace of them.
//
// A scorecard test runs twice. In the normal build it calls Run, which applies the patches to a generated copy, builds the same test with
// `go test -overlay` and runs it. In that build Compiled reports true, Select enables one mutation at a time, and the test does its work.
// All mutations are in one binary, because each becomes a variant of the functions that it changes.
//
// # Invariants
//
//  1. A mutation that no longer applies is an error that names the patch, the function and the lines. Nothing is matched approximately.
//  2. With no mutation selected, the mutated build behaves as the normal one.
//  3. Production code never imports this package. Only generated copies and tests do.
//
// # Concurrency
//
// Select must not run while other goroutines execute mutated code.
//
// # Files
//
//	mutation.go  selection at run time
//	patch.go     the format of patches
//	apply.go     variants of functions in a copy of the source
//	run.go       the overlay, and running a test in it
//	fail.go      mutations that ordinary tests find
//	README.md    how to write a mutation
package mutation

import (
	"fmt"
	"maps"
	"os"
	"slices"
)

// Switch enables one mutation. Generated code reads On at the start of each function that the mutation changes.
type Switch struct{ On bool }

// selectVariable names the mutation with which a process starts.
const selectVariable = "CHRONIK_MUTATION"

var switches = map[string]*Switch{}

// Register returns the switch of a mutation. Generated code calls it during initialization; names are unique in a binary.
func Register(name string) *Switch {
	if switches[name] != nil {
		panic(fmt.Sprintf("mutation %s exists in two packages", name))
	}
	s := &Switch{On: os.Getenv(selectVariable) == name}
	switches[name] = s
	return s
}

// Compiled reports whether this binary contains mutations.
func Compiled() bool { return len(switches) > 0 }

// Names lists the mutations in this binary in alphabetical order.
func Names() []string { return slices.Sorted(maps.Keys(switches)) }

// Select enables the named mutation and disables all others; the empty name disables all. It returns an error if there is no such
// mutation in this binary.
func Select(name string) error {
	if name != "" && switches[name] == nil {
		return fmt.Errorf("cannot select mutation %s: it is not in this binary", name)
	}
	for n, s := range switches {
		s.On = n == name
	}
	return nil
}
