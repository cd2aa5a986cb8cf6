// Package segment reads and writes the files of one segment of a log: its batches, its indexes by offset and by time, and its
// list of aborted transactions. Package partition decides which segments a log has and what goes into them, and its README.md
// describes the format.
//
// A reader opens the Files of a Segment through a Cache, finds a position with Locate or LookupTime, and reads or scans from
// there. A writer calls SetGrowing, writes to Files.Log, calls Index for each batch and FlushIndexes, syncs, and calls Publish.
//
// Invariants:
//
//  1. Searches stay below the published Size. Bytes and index entries above it mean nothing.
//  2. No index entry is trusted: it is compared with the batches when an answer depends on it, and rebuilt if it is wrong.
//  3. Damaged or missing batches are reported as ErrCorrupt, never repaired or truncated.
//  4. A Cache keeps the files of a limited number of segments open.
//
// Concurrency: a segment has any number of readers and one writer at a time. Readers repair the indexes, except while the
// segment is growing.
//
// Files: segment.go (the struct), name.go (names, listing, removal), files.go and cache.go (open files), scan.go (walking
// batches), hints.go (where reads ended), index.go (format and writer), index_check.go (checks and repairs),
// index_search.go, aborted.go, aborted_sum.go (their checksum), flaw.go (known damage), verify.go (finding it),
// fs.go (which errors are damage).
package segment
