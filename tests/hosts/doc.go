// Package hosts tests real server processes on hosts that half work: a disk that hangs or is slow, a one-way firewall, a leader that is cut
// off from its followers, and voters that return alone from a power cut. internal/cluster/README.md has the rules.
//
// Each test sets up one situation under load. While it lasts, every partition must acknowledge records again, and the status must name the
// node or link. When it ends, the node must return by itself, and no acknowledged record may be missing. Faults that affect all nodes
// alike must move nothing.
//
// The tests run in parallel and not with -short; their names begin with TestHosts, by which the soak selects them.
// They need no root: the nodes are connected through proxies, and strace delays their syncs.
// The limit of 10 s for an outage applies with CHRONIK_SPEED=1, and a generous one always.
//
// Files: rig_test.go (the cluster and its checks), fault_test.go (single faults), alike_test.go (all nodes alike).
package hosts
