// Package clock guards everything that deletes by time against a wrong wall clock.
//
// A node asks its Clock for two times: the one that it stores with new data, and the one by which
// old data expires. Both come from comparing its clock with those of other members. README.md has
// the rules F13 and F14, and their limits. Timeouts use the monotonic clock, not this package.
//
// Invariants:
//  1. The time for expiry is never later than the node's own clock, or than its stamps.
//  2. It is 0 until the first Check, and from the moment at which the wall clock jumps.
//  3. Other members see the node's own clock, never a corrected one, so an error does not spread.
//
// Concurrency: one goroutine calls Check and then Run. It publishes an immutable view, which the
// other methods read without a lock.
//
// Files: clock.go (the times), check.go (reading and comparing clocks).
package clock
