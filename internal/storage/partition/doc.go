// Package partition stores the logs of the partition replicas of a node.
//
// Why: all partitions share one WAL, so that one sync covers them all, however many there are. A partition is a view over
// the WAL. An index in memory finds recent batches in the WAL; older batches are in the partition's own segment files,
// which are written in the background. A busy log writes large batches straight to its segment, and a reference to the WAL.
// An idle partition costs a small struct, but no file and no goroutine.
//
// Invariants:
//
//  1. The published parts of segments contain only records below the high watermark, so they are never truncated.
//  2. The segment end is the synced end in the last State record. Bytes above it in the files are removed when the segment
//     is opened after a start, and are rebuilt from the WAL, except for placed batches.
//  3. A State replaces the partition's view: start, end, segment end, epochs, producers, and all batches that are not in
//     segments, by value (carried) or by reference (in the WAL after the State's oldest reference). It is built and
//     enqueued under the log's mutex.
//  4. WAL slots are recycled strictly oldest first, and only when every partition with records in the slot has a durable
//     State after it that refers to nothing in it.
//  5. The log start moves only by a LogStart record, which is durable before files are removed. It is never inferred from
//     the existing data. Data that does not reach down to it is ErrCorrupt.
//  6. A Drop record is durable before the directory is removed. Create writes a Reset.
//  7. Records of a batch are stored unchanged, until compaction removes some of them (K2). Only the base offset, the leader epoch and, for log append time, timestamp
//     and CRC are set.
//  8. Corrupt data is reported, never truncated and never served.
//  9. Index memory, open files, producers, carried bytes and the bytes admitted above the high watermark are bounded.
//  10. Data from before a Reset never reappears: files are removed once the Reset is durable, and no segment is created
//     before the old ones between the log's first segment and its own base offset are removed.
//  11. Code that works on a log without its mutex checks viewGen before its result is used. If it has changed, there was a
//     Reset, a truncation below the high watermark, or a log start beyond the segments.
//
// Concurrency: one mutex per Log guards its fields; offsets that others poll are atomics. The mutex is held while
// records are appended to the WAL, but not while files are read or written, except to place a batch. Store.maint serializes everything else that
// writes segment files, except that the cleaner writes new ones without it, and readers repair indexes. Obsolete segments
// are removed without it, each under its own mutex, which comes after Store.maint in the lock order. The holder of
// Store.maint may write the segments of several logs in parallel, and waits for all of them. Lock order: Log.rewriting, Store.maint,
// Log.segMu, Log.mu, Store.mu, then the WAL's. Log.durableMu and the mutexes of package segment are leaves.
//
// Files: api.go (types, errors), log.go (the struct, offsets), append.go, replicate.go (followers: appends, Reset,
// log start), committed.go (copies that bypass the WAL), mirror.go (copies of another cluster), truncate.go, read.go, push.go (reads for followers,
// checksums), inspect.go (stopped nodes), extent.go (sizes before reading), lookup.go (timestamps), lineage.go
// (leader epochs), producer.go (idempotence), producer_window.go (the last batches of a producer), producer_order.go (eviction
// within a log), producer_budget.go (eviction within the node), progress.go (pausing a producer), uncommitted.go (limits above the high watermark), record.go (WAL
// payloads), replay.go (recovery), move_watch.go (who is notified when the start moves), store.go, drop.go,
// drop_renew.go (keeping Drop records in the WAL), reclaim.go (space of dropped logs), obsolete.go (removing segments),
// maintain.go (Run), tails.go (which logs to write), group.go and buffers.go (several at once), materialize.go (WAL to segments),
// pace.go (those writes give way to commits), space.go and clean_space.go (a disk that fills up),
// roll.go (where a segment ends), place.go (batches that go straight to a segment), place_write.go (writes that may hang),
// place_record.go, place_read.go, place_busy.go (the maintenance of busy logs),
// recycle.go (States), move.go (batches that have to stay in the WAL), retention.go, pieces.go (what it deletes as a whole), tiering.go (who moves
// the start of a tiered log), local_retention.go, redate.go, spanning.go (markers of stored transactions), segments.go (the
// list of segments), read_segment.go (reads within one), aborted.go and aborted_rebuild.go (their aborted transactions),
// points.go (points of compaction), clean.go (the cleaner), clean_run.go (one run),
// clean_live.go (which offsets may survive), clean_segment.go (replacing segments), clean_pace.go (its share of the disk), clean_due.go (when to clean),
// damage.go (damaged ranges), damage_scan.go (finding them), damage_hints.go (again after a start), severity.go (which errors are fatal),
// salvage.go (what is left of a damaged WAL record), placeholder.go (storing that), replay_damage.go (replaying it),
// recycle_damaged.go (freeing its slot),
// differences.go (offsets in which another replica differs),
// mend.go (replacing damage), mend_segment.go, mend_active.go, mend_loss.go (planning a discard),
// gap.go, snapshot.go (reads while segments are replaced), digest.go. Package segment has the files of one segment. README.md
// describes the format.
package partition
