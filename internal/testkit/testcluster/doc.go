// Package testcluster runs real servers for tests. It builds bin/chronik-server once per test binary, starts processes on free ports with
// directories of their own, kills them and restarts them.
//
// Why it exists: what the server guarantees across kill -9 and SIGTERM can only be tested with a process.
//
// Invariants:
//  1. Each process is stopped when its test ends, and its log is printed if the test failed.
//  2. Ports are chosen at the first start and kept across restarts, as clients expect of a broker.
//
// Concurrency: only one goroutine may use a Server, except for Kill, which any goroutine may call.
//
// Files: server.go (one process), cluster.go (a cluster of them), network.go (a proxy between nodes that cuts, delays and resets
// connections), owner.go (finds the process that opened a connection), syncs.go (slow, hung and failing disks, through strace), status.go
// (which node a status blames), ledger.go (compares acknowledged with stored records), files.go (damage), disk.go (small and full disks),
// offsets.go, metric.go, cost.go (what a process has spent), ctl.go (runs chronikctl, and searches its output and the logs).
package testcluster
