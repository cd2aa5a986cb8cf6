// Package upload decides what the leader of one partition stores: chunks, then a manifest, then a head (S1 to S5). It also applies the
// retention of tiered logs (S7, S8). Package runner schedules it.
//
// Invariants:
//
//  1. Uploaded chunks wait in a draft, which follows one head in one leader epoch. When either changes they are dropped (S2).
//  2. A proposed head never changes, and nothing is uploaded until its outcome is known and visible (S1).
//  3. A draft that replaces the stored chunks is proposed only when it has all that compaction has changed, and all that they had (S5).
//  4. The chunks of a tiered log are dropped only below its log start, unless the local log has all their records.
//  5. A failed call changes nothing that a repeated call cannot continue from.
//
// Concurrency: a Partition has one owner at a time, and no goroutine, lock, clock or randomness of its own, so that a simulation can run it.
//
// Files: api.go (what it needs), step.go (goals and the order of the steps), draft.go (continuing or replacing what is stored), chunk.go,
// merge.go (small chunks), transactions.go (S4), head.go (manifests and heads), retention.go, repair.go (lost chunks of a tiered log),
// inspect.go (finding them before a release), damage.go (damaged local ranges),
// stored.go (reading the head's manifest), log.go (a real log).
package upload
