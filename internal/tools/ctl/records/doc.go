// Package records implements `chronikctl produce` and `chronikctl consume`. The invariants of package ctl apply.
//
// Files: produce.go, produce_input.go (reading records),
// consume.go, consume_output.go (printing records), consume_storage.go (partitions that cannot be read).
package records
