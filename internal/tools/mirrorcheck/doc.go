// Package mirrorcheck compares a mirror with its source, for `chronikctl mirror verify`.
//
// Why it exists: a mirror's own status only says what the mirror believes. This package reads both clusters as a consumer would, and
// shares only the choice of ACLs with the copy.
//
// Invariants:
//  1. It only reads. It joins no group, and creates no topic.
//  2. What could not be read is never equal: it is a note of kind NotCompared, and so is what is not copied yet.
//  3. Both clusters may be written to, cleaned and trimmed meanwhile. Records are compared up to the ends that the source had at the
//     beginning. What is left out for such a reason is a note of kind LeftOut.
//  4. Memory is bounded: each of a few workers holds one response and one decompressed batch of each cluster, and a limited number of keys.
//  5. No note contains a key, value or header of a record.
//
// Concurrency: Run compares several partitions at once, and returns when all its goroutines have.
//
// Files: check.go (Run), report.go, cluster.go (requests), reader.go (a log as a consumer sees it), records.go (one partition), keys.go
// (compacted partitions), settings.go, groups.go, acls.go.
package mirrorcheck
