package torture

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
	"github.com/chronik-io/chronik/internal/tools/health"
)

// until repeats a step until it returns nil, whatever its errors are. It returns the last one when ctx ends.
func until(ctx context.Context, what string, step func(ctx context.Context) error) error {
	if err := poll.Retry(ctx, func() error {
		within, cancel := context.WithTimeout(ctx, askWithin)
		defer cancel()
		return step(within)
	}); err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	return nil
}

// wipe kills a node and deletes its data. The directory stays, because it may be a mount point.
func wipe(s *testcluster.Server) error {
	s.Kill()
	return removeMatches(filepath.Join(s.Dir, "*"))
}

func removeMatches(pattern string) error {
	names, err := filepath.Glob(pattern)
	for _, name := range names {
		err = errors.Join(err, os.RemoveAll(name))
	}
	return err
}

// loseDisk waits until the cluster can spare a random node, and restarts that node on an empty disk.
func (o *operator) loseDisk(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, restWithin)
	defer cancel()
	pick := o.r.Int()
	err := until(ctx, "wait until a disk can be lost", func(ctx context.Context) error {
		s, err := o.c.Status(ctx)
		if err != nil {
			return err
		}
		if s.State != health.Healthy {
			return fmt.Errorf("the cluster is %s: %+v", s.State, s.Findings)
		}
		stay := slices.DeleteFunc(slices.Clone(s.Nodes), func(n health.Node) bool { return n.Leaving })
		o.wiped = stay[pick%len(stay)].ID
		if c := s.CanStop(o.wiped); !c.CanStop {
			return errors.New(c.Text())
		}
		return nil
	})
	if err != nil {
		return err
	}
	s := o.nodes[o.wiped-1]
	if err := wipe(s); err != nil {
		return err
	}
	go func() { _ = s.TryRestart() }() // it may be killed before it is ready
	return until(ctx, "start on an empty disk", func(context.Context) error { _, _, err := s.Get("/healthz"); return err })
}

// replaceDisk admits the empty disk of loseDisk.
func (o *operator) replaceDisk(ctx context.Context) error { return o.admitDisk(ctx, o.wiped) }

// admitDisk replaces the disk of a node with the empty one on which it waits, at new addresses if there are any.
func (o *operator) admitDisk(ctx context.Context, id int32, at ...chronikapi.NodeEndpoint) error {
	return until(ctx, fmt.Sprint("replace the disk of node ", id), func(ctx context.Context) error {
		_, err := o.c.AddNode(ctx, &chronikapi.AddNodeRequest{NodeID: id, ReplaceDisk: true, Endpoints: at})
		if errors.Is(err, kerr.DuplicateVoter) { // an earlier attempt has succeeded
			return nil
		}
		return err
	})
}

// replaceMachine loses a founder for good. A machine with other addresses and an empty disk takes its place.
func (r *run) replaceMachine(ctx context.Context, out *Outcome) error {
	v := out.Victims[0]
	s := r.cluster.Nodes[v]
	status, err := r.awaitWhole(ctx)
	if err != nil {
		return err
	}
	out.Began = time.Now()
	if err := errors.Join(wipe(s), out.held()); err != nil {
		return err
	}
	r.cluster.Move(v)
	s.SetConfig(func(old string) string { // as an operator does after the first start (H3)
		line := fmt.Sprintf("cluster_id = %q\n", status.ClusterID)
		return line + strings.TrimPrefix(old, line)
	})
	ready := make(chan error, 1)
	go func() { ready <- s.TryRestart() }()
	ctx, cancel := context.WithTimeout(ctx, lastWithin)
	defer cancel()
	err = r.operator.admitDisk(ctx, int32(v+1), endpoint("wal", s.ProxiedWAL), endpoint("raft", s.ProxiedRaft))
	return errors.Join(err, <-ready)
}

// renewFounder removes one of the first three nodes, and adds it again. Meanwhile node 4 has its replicas and its vote.
func (o *operator) renewFounder(ctx context.Context) error {
	id := o.founder()
	s := o.nodes[id-1]
	err := until(ctx, fmt.Sprint("remove node ", id), func(ctx context.Context) error {
		if err := o.admit(ctx); err != nil {
			return err
		}
		err := o.start(ctx, "remove-node", id)
		if errors.Is(err, kerr.VoterNotFound) { // it has left
			return nil
		}
		return errors.Join(errors.New("it is a member"), err)
	})
	if err != nil {
		return err
	}
	err = until(ctx, fmt.Sprint("add node ", id), func(ctx context.Context) error {
		_, err := o.c.AddNode(ctx, &chronikapi.AddNodeRequest{NodeID: id, Endpoints: []chronikapi.NodeEndpoint{endpoint("wal", s.ProxiedWAL)}})
		if errors.Is(err, kerr.DuplicateVoter) { // an earlier attempt has succeeded
			return nil
		}
		return err
	})
	if err != nil {
		return err
	}
	err = until(ctx, fmt.Sprint("wait for node ", id), func(ctx context.Context) error {
		if serves, err := o.c.Serves(ctx, id); !serves {
			return errors.Join(errors.New("it does not serve"), err)
		}
		return nil
	})
	return errors.Join(err, removeMatches(filepath.Join(s.Dir, "removed-*"))) // the disk is small
}
