package admission

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/cluster/peer"
)

// reachWithin bounds how long another node may try to reach a joining node.
const reachWithin = 2 * time.Second

// reachRequest asks a node whether it can reach another node's process at a wal address. The answer is empty on
// success, and otherwise the reason.
type reachRequest struct {
	Node    int32  `json:"node"`
	Address string `json:"address"`
}

// Inspect returns the function that the controller uses to identify the process at a wal address before it adds the node to the cluster.
// The connected nodes must reach the process as well. It also registers the RPC handler for that check.
func Inspect(mesh *peer.Mesh) func(ctx context.Context, node int32, address string) (controller.Applicant, error) {
	mesh.Handle(peer.MethodReach, peer.Handler(func(ctx context.Context, _ *peer.Hello, r reachRequest) ([]byte, error) {
		if _, err := mesh.Inspect(ctx, r.Address, r.Node); err != nil {
			return []byte(err.Error()), nil
		}
		return nil, nil
	}))
	return func(ctx context.Context, node int32, address string) (controller.Applicant, error) {
		in, err := mesh.Inspect(ctx, address, node)
		h := &in.Hello
		a := controller.Applicant{NodeID: h.Member.NodeID, DiskID: h.Member.DiskID, ClusterID: h.ClusterID, Version: h.Version,
			MetadataVersion: h.MetadataMax, ClockAheadMs: in.ClockAheadMs, Advertised: h.Endpoints, FreeBytes: h.FreeBytes, TotalBytes: h.TotalBytes,
			DiskFull: h.DiskFull, StoreURL: h.StoreURL, Rack: h.Rack}
		if in.Foreign {
			a.ClusterID = h.Joins
		}
		if err == nil && a.ClusterID == "" { // it asks to join
			a.ReachedBy, a.UnreachedBy = reach(ctx, mesh, node, address)
		}
		return a, err
	}
}

// reach asks all connected nodes whether they reach a process. Those that do not answer, such as nodes of an earlier release, are in neither list.
func reach(ctx context.Context, mesh *peer.Mesh, node int32, address string) (by, not []int32) {
	ctx, cancel := context.WithTimeout(ctx, reachWithin)
	defer cancel()
	var mu sync.Mutex // guards the results
	var wg sync.WaitGroup
	for _, p := range mesh.Peers() {
		if !p.Out || p.Node == node {
			continue
		}
		wg.Go(func() {
			answer, err := peer.Ask[[]byte](ctx, mesh.Call, p.Node, peer.MethodReach, reachRequest{node, address})
			mu.Lock()
			defer mu.Unlock()
			switch {
			case err != nil:
			case len(answer) == 0:
				by = append(by, p.Node)
			default:
				not = append(not, p.Node)
			}
		})
	}
	wg.Wait()
	slices.Sort(by)
	slices.Sort(not)
	return by, not
}
