// Package history implements `chronikctl metadata` and `chronikctl rollback`, which read and undo the changes in the metadata log. The
// invariants of package ctl apply.
//
// Files: metadata.go (tail), metadata_summary.go (its summary), metadata_past.go (dump, show, diff), metadata_history.go,
// metadata_verify.go, rollback.go, rollback_file.go (plans as files), rollback_print.go (plans as output).
package history
