// Package cluster implements the commands of chronikctl for nodes and the cluster as a whole: cluster, status, operation, doctor and
// unsafe-recover. The invariants of package ctl apply.
//
// Files: cluster.go (the subcommands), cluster_change.go (starting an operation); the others are named after their command or flag.
package cluster
