// Package catalog defines what a backup saves besides records, and finds backups in a store (S16). README.md has the formats.
//
// Invariants:
//
//  1. No object changes (S2). A new time for `backup keep` is a new object.
//  2. A descriptor in the index belongs to a committed backup, and was written after all its parts.
//  3. A descriptor names the size and checksum of each part. Readers hold one part at a time.
//
// Concurrency: all functions are sequential. They read no clock and start no goroutine.
//
// Files: names.go, descriptor.go, section.go (records in parts), topics.go (settings and heads), groups.go (offsets), writer.go, index.go
// (listing, publishing and keeping), inventory.go (what the sweep and a claim need), selector.go (which backup a user means).
package catalog
