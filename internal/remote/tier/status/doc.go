// Package status tells operators the state of the object store. Each node reports on itself, and the node that a tool asks joins the
// reports with the metadata. internal/tools/health judges the result.
//
// Invariants:
//  1. A number that lacks the part of some node is unknown, never too low.
//  2. Neither a store nor a disk that hangs delays an answer beyond its time limit.
//  3. Nothing is written to the store. A node without a [store] section does nothing until it is asked.
//
// Concurrency: Run samples in one goroutine, and at most one check of the store runs at a time. Each mutex names what it guards.
//
// Files: monitor.go (a node's part, and its calls), report.go (what it measures), access.go (whether it can use the store), growth.go
// (how fast tiered topics fill its disk), describe.go (the joined result), retention.go (how long each node keeps backups), usage.go
// (the size of all objects), losses.go (passing readers' alarms to the controller).
package status
