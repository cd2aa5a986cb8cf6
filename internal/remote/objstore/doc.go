// Package objstore reads and writes objects in an S3 bucket or in a directory.
//
// Files: store.go (the interface and its errors).
package objstore
