// Package runner schedules the uploads of the partitions that a node leads. What they upload is decided in package upload.
//
// Invariants:
//
//  1. A partition is in the hands of one worker at a time. It takes turns with the others: a turn ends after one large chunk.
//  2. The chunks in memory have at most Options.MemoryBytes together, unless a single batch is larger (S3). Nothing is kept when idle.
//  3. The heads of a backup or a retention check go in one event (S1). Partitions that are late hold the others back for Options.Linger at most.
//  4. A partition that fails tries again after a pause that doubles. All failures share one log line every few minutes.
//  5. On a slow link few large uploads run at once, so that each ends soon.
//
// Concurrency: Runner.mu guards the queue and the shared fields of all entries, and is never held across a call to the store, a log or the
// controller. Run returns when all goroutines have.
//
// Files: runner.go (options, finding partitions), turn.go (workers), send.go and working.go (heads), backup.go (step 3 of S16), memory.go, owner.go (sharing
// checks), window.go (uploads at once), damage.go (logs that cannot be read), stats.go, replicas.go (the replicas of a node).
package runner
