package node

import (
	"context"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

// checkWALWithin limits how long a stop reads the WAL. With the default size it takes a fraction of that.
const checkWALWithin = 2 * time.Second

// closeStore closes the partitions. First it checks the WAL: while the node runs it can replace any
// damaged commit, because it knows what the commit contained.
func (n *Node) closeStore(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, checkWALWithin)
	defer cancel()
	switch err := n.store.CheckWAL(ctx); {
	case n.store.WALDamaged():
		n.logger.Error("write-ahead log is still damaged: the next start may refuse it", "error", err)
	case err != nil:
		n.logger.Warn("cannot check the whole write-ahead log before stopping", "error", err)
	}
	return n.store.Close()
}

// walTroubles reports damage in the WAL for as long as the node has not recycled it.
func (n *Node) walTroubles() []chronikapi.Trouble {
	switch {
	case n.store.WALBlocked():
		return []chronikapi.Trouble{{Cause: chronikapi.TroubleWALBlocked, NodeID: n.c.NodeID}}
	case n.store.WALDamaged():
		return []chronikapi.Trouble{{Cause: chronikapi.TroubleWALDamaged, NodeID: n.c.NodeID}}
	}
	return nil
}
