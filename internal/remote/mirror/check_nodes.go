package mirror

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/remote/mirror/source"
)

// probeResult is a node's answer to MethodMirrorProbe, whose request is a source.Spec. Both are JSON.
type probeResult struct {
	Identity  string
	Obstacles []string
	Warnings  []string
}

func (d *Director) probeCall() peer.RPC[source.Spec, probeResult] {
	return peer.RPC[source.Spec, probeResult]{Method: peer.MethodMirrorProbe, Mesh: d.o.Mesh, Self: d.o.NodeID,
		Answer: func(ctx context.Context, spec source.Spec) (probeResult, error) { return d.probe(ctx, spec), nil }}
}

// probe tries every address of a source with this node's login.
func (d *Director) probe(ctx context.Context, spec source.Spec) (r probeResult) {
	ctx, cancel := context.WithTimeout(ctx, d.checkTimeout*3/4) // so that the controller learns which broker is silent
	defer cancel()
	client := d.o.Sources.Open(spec)
	defer client.Close()
	login := client.Login()
	r.Identity = login.Identity
	switch {
	case login.Problem != nil:
		return probeResult{Obstacles: []string{login.Problem.Error()}}
	case login.File != "" && !spec.Login:
		return probeResult{Obstacles: []string{login.File + " exists, but not on the controller: every node needs the mirror's login file"}}
	case !slices.Equal(slices.Sorted(slices.Values(login.Bootstrap)), slices.Sorted(slices.Values(spec.Bootstrap))):
		return probeResult{Obstacles: []string{fmt.Sprintf("%s is for %s, but that of the controller is for %s: give every node the same bootstrap.servers",
			login.File, strings.Join(login.Bootstrap, ","), strings.Join(spec.Bootstrap, ","))}}
	}
	cluster, err := client.Cluster(ctx)
	if err != nil {
		r.Obstacles = []string{err.Error()}
		return r
	}
	var addresses []string
	for _, b := range cluster.Brokers {
		addresses = append(addresses, b.Address)
	}
	for _, a := range login.Bootstrap {
		if !slices.Contains(addresses, a) {
			addresses = append(addresses, a)
		}
	}
	for i, err := range client.Probe(ctx, addresses) {
		switch {
		case err == nil || len(r.Obstacles)+len(r.Warnings) >= maxFindings:
		case i >= len(cluster.Brokers) && source.KindOf(err) == source.Unreachable: // the other addresses will do
			r.Warnings = append(r.Warnings, err.Error())
		default:
			r.Obstacles = append(r.Obstacles, err.Error())
		}
	}
	return r
}

// checkNodes has every node try every broker of the source.
func (k *check) checkNodes(ctx context.Context, spec source.Spec) {
	identity := k.client.Login().Identity
	var wg sync.WaitGroup
	for b := range k.im.Brokers() {
		node := strconv.Itoa(int(b.ID))
		if b.Fenced {
			k.obstacles.about(node, "cannot check the source from node %s, which is down: start it, or remove it from the cluster")
			continue
		}
		wg.Go(func() {
			r, err := k.probeCall().Ask(ctx, b.ID, spec)
			if err != nil {
				k.obstacles.add("cannot check the source from node %d, which does not answer: %v", b.ID, err)
			}
			for _, text := range r.Obstacles {
				k.obstacles.about(node, "node %s: "+text)
			}
			for _, text := range r.Warnings {
				k.warnings.about(node, "node %s: "+text)
			}
			if r.Identity != "" && r.Identity != identity {
				k.warnings.about(node, "node %s connects with "+r.Identity+", but rights were checked only for "+identity)
			}
		})
	}
	wg.Wait()
}
