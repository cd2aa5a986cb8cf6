// Package store implements `chronikctl store`, which is about the object store of backups and tiered topics. The rules S1 to S19 are in
// internal/remote/tier/README.md. The commands ask the nodes, and never touch the store themselves.
//
// Files: store.go (the command), status.go and status_text.go, claim.go and claim_text.go, forget.go.
package store
