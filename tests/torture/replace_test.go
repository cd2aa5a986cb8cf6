package torture

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
	"github.com/chronik-io/chronik/internal/tools/health"
)

// until repeats a step until it returns nil, whatever its errors are. It returns the last one when ctx ends.
func until(ctx context.Context, what string, step func(ctx context.Context) error) error {
	var last error
	for ctx.Err() == nil {
		within, cancel := context.WithTimeout(ctx, askWithin)
		err := step(within)
		cancel()
		if err == nil {
			return nil
		}
		if last == nil || !errors.Is(err, context.DeadlineExceeded) {
			last = err
		}
		sleep(ctx, 200*time.Millisecond)
	}
	return fmt.Errorf("%s: %w", what, errors.Join(ctx.Err(), last))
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
func (o *operator) replaceDisk(ctx context.Context) error {
	return until(ctx, fmt.Sprint("replace the disk of node ", o.wiped), func(ctx context.Context) error {
		_, err := o.c.AddNode(ctx, &chronikapi.AddNodeRequest{NodeID: o.wiped, ReplaceDisk: true})
		if errors.Is(err, kerr.DuplicateVoter) { // an earlier attempt has succeeded
			return nil
		}
		return err
	})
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
