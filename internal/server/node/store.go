package node

import "github.com/chronik-io/chronik/internal/remote/objstore"

// remote is this node's part in backups and tiered storage. Each part is wired in a file store_NAME.go.
type remote struct {
	objects objstore.Store // nil without [store]
	opener  storeOpener
	speedup int // divides the intervals that are not settings; 1 except in tests
}

// buildRemote creates the parts. It runs on every node, also without [store], when the broker exists and the metadata is not yet applied.
func (n *Node) buildRemote() {
}

// startRemote starts their background work, when the Kafka server exists.
func (n *Node) startRemote() {
}
