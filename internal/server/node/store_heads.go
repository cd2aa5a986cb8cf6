package node

import (
	"context"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/remote/tier/heads"
)

// buildHeads lets the leaders on this node commit heads. A node without [store] needs that too, for DeleteRecords (S8).
func (n *Node) buildHeads() {
	c := heads.New(n.replicas, n.client.CommitHeads)
	n.remote.heads = c
	n.replicas.OnHeads(c.Commit, n.duration(config.RetentionCheckMs))
	n.onStop("heads", func(context.Context) error {
		c.Close()
		return nil
	})
}
