// Package floods fills a node in a container of 256 MiB with each kind of state that clients create, and
// with all kinds at once. The node must not be killed, a client that was there before must keep working,
// and the node must start again.
//
// It needs a Docker engine on this machine, and pulls no image: make soak PARTS=floods.
//
// Files: container_test.go (the node), floods_test.go (one flood for each kind), resident_test.go (the
// client that was there before), flood_test.go (the test).
package floods
