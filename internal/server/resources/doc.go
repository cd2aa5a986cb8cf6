// Package resources divides the resources of the server's process: file descriptors, memory and disk space.
//
// Why it exists: a node must not run out of a resource because of what its clients do, and an operator should read in one place how much a
// node uses of each.
//
// Invariants:
//  1. No number of connections prevents the node from opening a file.
//  2. A setting in the environment (GOGC, GOMEMLIMIT) overrides the node's own.
//
// Concurrency: the Allocate and Tune functions and CoalesceTimers are called during the start; the others run in the background.
//
// Files: descriptors.go (limit of open files), budgets.go (the memory of the node), state.go (the part for what clients create),
// memory.go (garbage collector), space.go (free disk space), timers*.go (wake-ups by timers).
package resources
