// Package scale measures what share groups, tiered topics, backups and mirrors cost real nodes with
// N and with 10 N partitions. It fails if a cost grows clearly faster than the job.
//
// The measurements run only if CHRONIK_SCALE_PARTITIONS gives N; make soak PARTS=scale sets it to
// 1,000. Each subject has these steps:
//
//   - The job itself, such as one record through each partition. It may cost ten times as much.
//   - Idling. Bytes and processor time may grow tenfold; requests and calls to the store may not.
//   - A few small changes beside the idle partitions. They must cost the same.
//
// The costs are bytes allocated, requests served, calls to the store and processor time. No step
// has a limit on its duration: what a node spends on idling meanwhile is added to the step's limit.
//
// Files: subjects_test.go (the steps), rig_test.go (nodes and clients), cost_test.go (measures and
// compares).
package scale
