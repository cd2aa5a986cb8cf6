// Package metalog is the replicated metadata log, which clients read as the topic __chronik_metadata: an ordered list of metadata
// events that every node replicates. A majority of the voters has every entry that was ever committed.
//
// Why it exists: hashicorp/raft only suggests which node should try to lead. This package decides who leads, which log is the right
// one and what is committed, by durable promises to ballots and by the voters named in the log itself. If Raft suggested two leaders, none
// or the wrong one, the log would stop, but committed entries would neither be lost nor changed.
//
// Package core is the protocol: invariants I1 to I14 and rules M1 to M26 in its README. This package drives it. storage writes the core's
// frames through internal/storage/wal and returns them after a crash. Log has two goroutines: the owner steps the core, and the applier applies
// committed entries to the image.
//
// # Invariants
//
//  1. Only the owner goroutine calls the core and sends its messages.
//  2. Committed entries are applied in order and once (I12), and images at equal offsets have equal hashes (I9). A node stops if it finds
//     either violated, or if its core halts.
//  3. Propose returns after the proposal is committed and applied on this node, or with an error that shows whether it may still take
//     effect.
//
// # Concurrency
//
// All methods of Log may be called from any goroutine. Image, Status and the offsets are read through atomic pointers to immutable values.
// Every queue has a bound, stated where it is created.
//
// # Files
//
//	protocol.go   the types of package core that callers need
//	log.go        the methods of Log
//	owner.go      the goroutine that steps the core; propose.go appends proposals; ticker.go
//	series.go     proposals that share a commit
//	applier.go    the goroutine that applies entries (apply.go) and calls subscribers
//	handshake.go  from which processes of other members messages are accepted
//	storage.go    frames in internal/storage/wal; index.go finds them by offset; storage_correct.go handles a flipped bit
//	images.go     when images are written and installed; imagefile.go
//	past.go       images and offsets of the past
//	codec_*.go    encoding of entries, frames and messages
//	inspect.go    reading the directory of a stopped node
//	takeover.go   one member continues alone, when a majority of the voters is lost
//	status.go, pace.go, errors.go, wait.go
//	README.md     bytes on disk and on the wire
package metalog
