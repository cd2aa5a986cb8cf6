// Package selfcheck is chronikctl status as a node runs it for its metrics. It reads the same facts as internal/tools/metaclient, but from
// the node's own metadata and the answers of the other nodes (internal/meta/survey), and internal/tools/health judges them.
//
// Invariants:
//  1. Nothing here decides what is a finding.
//  2. A node whose metadata is older than that of a node it reaches gives no verdict.
//  3. What could not be read is not reported as 0, and a running node that does not report its state makes the verdict at best UNKNOWN.
//
// Files: selfcheck.go (the steps, and the questions of each), facts.go (answers as facts), verdict.go (a status as counts by code).
package selfcheck
