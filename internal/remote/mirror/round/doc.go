// Package round decides the rounds of one mirror, which copy group offsets (X10) and move log starts (X5). Its caller does what Machine.Step
// names, and passes the outcome to the method of that step.
//
// Invariants:
//  1. A round reads the source's log starts, then its offsets, then its high watermarks. It writes offsets only when the local last stable
//     offsets have reached these, so a failover skips no input whose output is missing or gets aborted.
//  2. Which partitions a round waits for is fixed when it begins. If one of them drops out, the round ends without a write. So offsets that
//     were read just before the source was lost are never written.
//  3. Log starts move only after a complete read, when the offsets of all groups are stored.
//  4. Nothing changes in a partition that is halted or paused. In one that is late or in its first copy, offsets and log start follow as far
//     as the records are committed here.
//  5. An offset below the local log start is stored as it is, and reported: the consumer's own policy decides where it continues.
//
// Concurrency: the package does no I/O, reads no clock and starts no goroutine. Its caller serializes all calls. Times are milliseconds of a
// clock that does not go back.
//
// Files: input.go (what is read from both clusters), machine.go (the steps), read.go, wait.go, write.go (one group of steps each), status.go.
package round
