// Package steps takes one backup (S16), and publishes and expires committed ones.
//
// Invariants:
//
//  1. The four steps run in order. No leader is asked to upload before the last offset is saved.
//  2. A head counts only if its leader still led when it had reported it, and if it was not replaced before step 1.
//  3. Whatever is older than S16 asks for is named as a gap. No group and no partition is left out silently.
//  4. A descriptor is published only after owner has reached its backup, and older backups expire only after that.
//
// Concurrency: all functions are sequential, so that a simulation can run them. Time, random numbers and parallel calls come from Options.
// The caller runs one Take at a time, and one Publish at a time.
//
// Files: take.go (the order of the steps), offsets.go (step 2), heads.go (step 3), save.go (step 4), publish.go.
package steps
