// Package uploadtest is a leader for the tests of uploads: real logs and real metadata, without replication. It runs under testing/synctest.
//
// Files: node.go (metadata and store), replica.go (a partition), check.go (what the store holds).
package uploadtest
