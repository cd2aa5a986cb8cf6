// Package findings publishes the verdict and the findings of chronikctl status as metrics of a node. The node asks the other nodes over
// the connections that it has anyway, so it needs no credentials, no controller and no quorum. The judge is handed in: see
// internal/meta/survey.
//
// Invariants:
//  1. Only a scrape starts a survey, and at most one runs.
//  2. A scrape waits for at most scrapeWait, and neither a stop nor a call of another node waits for a disk.
//  3. Without a recent verdict the state is UNKNOWN, and no finding is reported as 0.
//
// Concurrency: everything may be called from any goroutine.
//
// Files: cluster.go (questions and answers between nodes), cache.go (when a survey runs), collector.go (the metrics).
package findings
