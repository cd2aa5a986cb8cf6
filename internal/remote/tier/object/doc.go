// Package object defines the names and formats of the objects that hold a partition in the store: chunks, manifests and pages.
//
// Invariants:
//
//  1. A parent names the checksum of each child: head, manifest, page, the footer of a chunk, block. A swapped or damaged object is noticed.
//  2. What a store returns is bounded and checked before it is used.
//  3. The bytes of a chunk do not depend on its name, so a restore copies it.
//  4. The chunks of a manifest cover consecutive offsets, and each ends with a batch. Offsets within a chunk may have no batch (K1).
//
// Concurrency: none. Functions call the store one request at a time and keep no state.
//
// Files: name.go, format.go (what the formats share), footer.go and chunk.go, entry.go (chunks and pages as their parents list them),
// manifest.go (the format), search.go (walking and searching a manifest), build.go (writing one). README.md has the byte layouts.
package object
