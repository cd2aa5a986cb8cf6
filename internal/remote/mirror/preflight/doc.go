// Package preflight checks a source before its mirror is created, and reports all obstacles at once (X1).
//
// Invariants:
//  1. A check changes nothing, here or on the source.
//  2. It ends within Options.Timeout, whatever the size of the source. What it could not check is an obstacle or a warning.
//  3. Nodes exchange no secret, and nothing that is derived from one.
//  4. The report is bounded: a finding about many topics is one sentence, which names a few.
//
// Concurrency: a Checker is safe for concurrent use.
//
// Files: check.go (the order of the checks), report.go, nodes.go (every node tries every broker), topics.go, batches.go (first batches),
// space.go, groups.go, access.go (ACLs, users, and what the login cannot see).
package preflight
