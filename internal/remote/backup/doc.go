// Package backup takes, lists, keeps and verifies the backups of a cluster (S16). The decisions are in package steps, the formats in package
// catalog. This package has the goroutines, the timers and the calls between nodes.
//
// Invariants:
//
//  1. One backup is taken at a time, and none while Director.Exclusively runs.
//  2. A backup is committed only in the term of the controller in which it began.
//  3. `backup now` is answered by a backup that began after the request.
//  4. A cluster without a store has no timer.
//
// Concurrency: Director.Run takes the backups, and the patrol and each verification have a goroutine. Director.mu guards all state,
// including the term's. A Member has one mutex.
//
// Files: director.go (the schedule), term.go (one backup, and publishing), requests.go (now and keep), describe.go (listing),
// room.go (retention, deleting, a full store),
// find.go (which backup a user means), check.go (requests to verify), verify.go and verify_head.go (the objects of a backup, and of one
// partition), repair.go (what becomes of damage), suspects.go (what is known about damage, S18),
// record.go (keeping that in the metadata), intact.go (which backups count as intact), deleted_topics.go (what only one backup has),
// patrol.go (checks and repairs without a command), member.go (a node's part in steps 1 to 3), client.go (calls to members).
package backup
