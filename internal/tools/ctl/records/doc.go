// Package records implements `chronikctl produce` and `chronikctl consume`. The invariants of package ctl apply.
//
// Files: produce.go, produce_input.go (reading records), produce_jsonl.go (reading what consume prints), produce_place.go (its topics
// and partitions), produce_size.go (limits of batches), produce_encode.go (--schema), consume.go, consume_filter.go,
// consume_range.go (where reading begins and ends), consume_share.go (types of groups, and share groups),
// consume_output.go (printing records), consume_decode.go (--registry), consume_storage.go (partitions that cannot be read).
package records
