// Package store takes real nodes and the real chronikctl through what happens to a cluster with a bucket: kills, lost and copied disks, and a
// server that hangs, refuses or damages.
//
// Each scenario runs against the S3 mock and, with the build tag seaweed, against SeaweedFS. make test runs only the quick ones.
//
// Files: rig_test.go (the cluster), proxy_test.go (what stands before the server), store_test.go (the list of scenarios), seaweed_test.go,
// disaster_test.go (kills, lost and copied disks), server_test.go (faults of the server), setup_test.go (stores that cannot be used).
package store
