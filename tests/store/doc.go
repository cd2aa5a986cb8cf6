// Package store tests backups, restores, claims and tiered topics with real nodes and the real chronikctl (S6 to S17).
//
// Most tests use a directory as the store, and begin with start. The scenarios use a bucket behind a proxy: kills, lost and copied disks,
// and a server that hangs, refuses or damages. Each runs against the S3 mock and, with the build tag seaweed, against SeaweedFS. make test
// leaves out the tests that call long, and the scenarios that are not quick.
//
// The rig: rig_test.go (the cluster, commands and waits), records_test.go (topics, records and offsets), topic_test.go (a tiered topic that
// remembers its records), objects_test.go (what the store has), bucket_test.go (the server and its proxy).
//
// The scenarios: store_test.go (their list), seaweed_test.go, disaster_test.go (kills, lost and copied disks), server_test.go (faults of the
// server), setup_test.go (stores that cannot be used).
//
// The other tests: backup*_test.go, restore*_test.go (restore_large_test.go needs SeaweedFS),
// claim_test.go (who owns a store, and the sweep), tiered_*_test.go (reads, failovers and status), upload_test.go
// (chunks and retention).
package store
