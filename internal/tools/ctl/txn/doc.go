// Package txn implements `chronikctl txn`. The invariants of package ctl apply.
//
// Files: txn.go (showing transactions), txn_end.go (ending them), txn_delete.go (deleting idle ids).
package txn
