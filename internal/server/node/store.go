package node

import (
	"github.com/chronik-io/chronik/internal/remote/backup"
	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/remote/tier/heads"
	"github.com/chronik-io/chronik/internal/remote/tier/owner"
	"github.com/chronik-io/chronik/internal/remote/tier/read"
	"github.com/chronik-io/chronik/internal/remote/tier/status"
	"github.com/chronik-io/chronik/internal/remote/tier/sweep"
	"github.com/chronik-io/chronik/internal/remote/tier/upload/runner"
)

// remote is this node's part in backups and tiered storage. Each part is wired in a file store_NAME.go.
type remote struct {
	objects objstore.Store // nil without [store]
	opener  storeOpener
	speedup int // divides the intervals that are not settings; 1 except in tests

	uploads *runner.Runner // nil without [store]
	backups *backup.Director

	heads *heads.Client
	reads *read.Cache   // nil without [store]
	owner *owner.Keeper // nil without [store]
	logs  *owner.Peers

	restores restores
	status   *status.Monitor
	sweeps   *sweep.Runner      // nil without [store]
	claims   *owner.ClaimRunner // nil without [store]

	forgetter *owner.Forgetter
}

// buildRemote creates the parts. It runs on every node, also without [store], when the broker exists and the metadata is not yet applied.
func (n *Node) buildRemote() {
	n.buildHeads()
	n.buildOwner()
	n.buildUploads()
	n.buildBackups()
	n.buildSweeps()
	n.buildReads()
	n.buildRestores()
	n.buildStoreStatus()
}

// startRemote starts their background work, when the Kafka server exists.
func (n *Node) startRemote() {
	n.startOwner()
	n.startUploads()
	n.startRestores()
	n.startBackups()
	n.startSweeps()
	n.startStoreStatus()
}
