// Package wal is a segmented append-only log with group commit. A node uses it twice: for the data of all partitions and
// for the metadata log.
//
// Why: one commit covers everything pending and costs one sync, whatever the number of partitions. Files are zero-filled
// once and recycled, because overwriting existing blocks keeps the file system's journal out of the sync.
//
// Invariants:
//  1. Commit n+1 is written only after commit n is synced. So only the last commit can be torn.
//  2. A record is reported durable only after the sync that covers it has returned.
//  3. A slot is used only after its header (random salt, generation, first sequence) is synced, and after the Roll commit
//     that names it is synced in the previous slot.
//  4. Recovery truncates only the last commit, only if no later commit exists, and only if it looks torn. Everything else
//     is a fault, never "the end".
//  5. Open rewrites and syncs the last valid commit before it returns, so everything it reports is on the disk.
//  6. No sync is retried. A failed write or sync ends the process (Options.OnFatal).
//  7. An accepted record has space: Append places it on zero-filled blocks.
//  8. Memory is bounded: RingBytes for commits, MaxPendingBytes of them not durable yet, and 4 bytes per live commit for
//     positions.
//  9. A commit is written only after the other files that its records refer to are synced.
//
// Concurrency: see the table of goroutines and locks in README.md. Append, Read, Sync, Usage, Slots and Recycle may be
// called from any goroutine. Durable callbacks run on one completion goroutine.
//
// Files: api.go (types, errors), wal.go (the log, start and stop), append.go (records into commits, and their places),
// outside.go (records that refer to other files), committer.go (commit and completion goroutines), committer_pace.go (how long commits take),
// background.go (other writers give way to commits), filler.go (space ahead of the writer),
// space.go (a disk that is short of it), ring.go (recent
// commits in memory), read.go, slot.go and format.go (the format on disk), scan.go (what is at a position), recover.go,
// replay.go and settle.go (recovery), inspect.go (reading a stopped log), salvage.go and bitflip.go (using damaged
// commits), verify.go (finding them). README.md describes the format, the rules of recovery and the locks.
package wal
