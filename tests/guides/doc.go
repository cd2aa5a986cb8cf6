// Package guides types docs/backup.md and docs/tiered-storage.md as they are written, on real nodes with the S3 mock.
//
// Files: rig_test.go (the cluster and the bucket), store_test.go (the two chapters).
package guides
