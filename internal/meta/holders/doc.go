// Package holders decides who else has the damaged offsets of a partition's leader, and what follows
// from that. The repair, the advice of status, the plan of a discard and the promotion of a mirror
// all use this one answer, so they cannot disagree.
//
// A holder is another replica, the store of a tiered topic, a backup, the upload for a backup that has
// not ended, or the source of a mirror.
// cluster/replica asks the replicas, and remote/copies asks the others. This package does no I/O and
// has no state.
//
// # Invariants
//
//  1. Each offset is judged by its best holder, so several holders can each cover a part of a range.
//  2. A holder that could not be checked is part of the answer. It never counts as lacking the offsets.
//  3. A replica or store that could not be checked prevents a discard, because it is expected to have
//     the offsets. A backup, upload or source does not, because it may be gone for good.
//  4. A discard is allowed exactly if the remedy is a recopy or a discard.
//
// Files: holders.go (the decision), stored.go (when batches from the store may replace damaged ones).
package holders
