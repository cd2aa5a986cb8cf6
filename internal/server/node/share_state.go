package node

import (
	"github.com/chronik-io/chronik/internal/budget"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/coordinator/share/state"
	"github.com/chronik-io/chronik/internal/coordinator/statelog/storage"
)

// buildShareState creates the share coordinator, and the client through which this node reaches all of them.
func (n *Node) buildShareState() {
	coordinator := state.New(state.Options{
		Log:                storage.Log{Topic: state.TopicName, Metadata: n.meta, Replicas: n.replicas, Store: n.store, Confirmed: func() bool { return n.broker.Confirmed() }},
		Image:              n.meta.Image,
		UpdatesPerSnapshot: int(n.setting(config.ShareUpdatesPerSnapshot)),
		Budget:             n.budgets.Of(budget.ShareState),
		Clock:              n.clock,
		Logger:             n.logger,
	})
	n.shareLeadership = storage.NewLeadership(state.TopicName, n.replicas, coordinator, nil)
	n.shareLeadership.OnlyInternal = true // D13
	n.shareState = &state.Client{NodeID: n.id.NodeID, Coordinator: coordinator, Image: n.meta.Image, Mesh: n.mesh, Timeout: n.duration(config.ShareWriteTimeoutMs)}
	n.shareState.Serve()
}
