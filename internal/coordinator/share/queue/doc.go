// Package queue is the state machine of one share partition: which records of a partition a share
// group has locked, finished or still to get.
//
// It exists apart from the leader's sessions and fetches so that a simulator can run it under any
// order of events. README.md has the invariants, Q1 to Q20.
//
// A caller loads the stored state into New. For a fetch it asks Next where to read, reads the log,
// and calls Acquire. After any call that changes the partition, it sends what TakeWrite returns to
// the share coordinator, sets its timer to Deadline, and wakes waiting fetches if Next allows one.
//
// Concurrency: a Partition must not be used concurrently. Times are milliseconds of any monotonic
// clock.
//
// Files:
//
//	partition.go    settings, loading, the start offset
//	runs.go         runs of offsets with equal state, and how they are edited
//	acquire.go      acquiring from what the log returned
//	batches.go      what the log returned, and aborted transactions
//	acknowledge.go  acknowledgements and their validation
//	locks.go        timeouts and closed sessions
//	holds.go        whether a member has locks, and whether the window is full
//	write.go        what must be stored, and when it is
//	errors.go       errors
package queue
