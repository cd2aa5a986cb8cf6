// Package verify checks that a store has every object of a backup, undamaged. It only reads.
//
// Memory: one part of the backup, the names of its topics, and for each partition that is being checked a manifest, the entries of at most
// 16,384 chunks, and a block.
//
// Files: verify.go (the parts, and the order of the work), head.go (the objects of one partition).
package verify
