package kafkaserver

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/group"
	"github.com/chronik-io/chronik/internal/coordinator/share/state"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/coordinator/txn"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	register(&api{key: kmsg.FindCoordinator, min: 0, max: 6}, (*coordinatorFinder).handleFindCoordinator)
}

// Coordinator types in the protocol.
const (
	coordinatorGroup = 0
	coordinatorTxn   = 1
	coordinatorShare = 2
)

// coordinatorFinder serves FindCoordinator.
type coordinatorFinder struct {
	clusterView
	creator *topicCreator
	groups  *group.Coordinator
	txns    *txn.Coordinator
}

// handleFindCoordinator returns the coordinator of a group, transaction or share partition. The first request for a group creates the internal topic and is
// answered once the coordinator is ready, so that clients need not retry.
func (h *coordinatorFinder) handleFindCoordinator(r *request, req *kmsg.FindCoordinatorRequest) kmsg.Response {
	resp := kmsg.NewPtrFindCoordinatorResponse()
	deadline := time.Now().Add(suspectWait) // for all keys together
	if r.version < 4 {
		c := h.findCoordinator(r, req.CoordinatorType, req.CoordinatorKey, deadline)
		resp.ErrorCode, resp.ErrorMessage, resp.NodeID, resp.Host, resp.Port = c.ErrorCode, c.ErrorMessage, c.NodeID, c.Host, c.Port
		if e := kerr.TypedErrorForCode(c.ErrorCode); c.ErrorMessage == nil || *c.ErrorMessage == "" {
			text := "NONE" // Kafka's text for no error
			if e != nil {
				text = e.Description
			}
			resp.ErrorMessage = &text
		}
		return resp
	}
	for _, key := range req.CoordinatorKeys {
		resp.Coordinators = append(resp.Coordinators, h.findCoordinator(r, req.CoordinatorType, key, deadline))
	}
	return resp
}

// findCoordinator finds the coordinator for one key. It waits until deadline if the coordinator is about to change.
func (h *coordinatorFinder) findCoordinator(r *request, kind int8, key string, deadline time.Time) kmsg.FindCoordinatorResponseCoordinator {
	c := kmsg.NewFindCoordinatorResponseCoordinator()
	empty := ""
	c.Key, c.NodeID, c.Port, c.ErrorMessage = key, -1, -1, &empty
	var node int32
	switch kind {
	case coordinatorGroup:
		var err error
		if node, err = h.groupCoordinator(r.ctx, key, deadline); err != nil {
			c.ErrorCode, c.ErrorMessage = groupCode(err), errorText(err)
			return c
		}
	case coordinatorTxn:
		if !h.hasTransactions() { // InitProducerId on this node returns the error
			node = h.nodeID
			break
		}
		var err error
		if node, err = h.txnCoordinator(r.ctx, key, deadline); err != nil {
			c.ErrorCode, c.ErrorMessage = txnCode(err, fencedSince), errorText(err)
			return c
		}
	case coordinatorShare:
		partition, err := state.ParseKey(key)
		if err != nil || !findsShareCoordinators(h.image(), r.version) {
			c.ErrorCode = kerr.InvalidRequest.Code
			return c
		}
		if node, err = h.shareCoordinator(r.ctx, partition, deadline); err != nil {
			c.ErrorCode, c.ErrorMessage = groupCode(err), errorText(err)
			return c
		}
	default:
		c.ErrorCode, c.ErrorMessage = kerr.InvalidRequest.Code, errorText(fmt.Errorf("unknown coordinator type %d", kind))
		return c
	}
	e, ok := h.nodeEndpoint(node, r.listener())
	if !ok {
		c.ErrorCode, c.ErrorMessage = kerr.CoordinatorNotAvailable.Code, errorText(statelog.ErrNotAvailable)
		return c
	}
	c.NodeID, c.Host, c.Port = e.id, e.host, e.port
	return c
}

// groupCoordinator returns the leader of the group's partition. If that is this node, it waits for a bounded time until the partition is
// loaded, so that the client's next request need not be retried. If loading takes longer, those requests return an error.
func (h *coordinatorFinder) groupCoordinator(ctx context.Context, id string, deadline time.Time) (node int32, err error) {
	t, err := h.creator.groupTopic(ctx)
	if err != nil {
		return -1, err
	}
	n := h.groups.PartitionOf(id)
	if n < 0 || int(n) >= len(t.Partitions) {
		return -1, statelog.ErrNotAvailable
	}
	leader, err := h.settledLeader(ctx, t, n, deadline)
	if err != nil {
		return -1, err
	}
	if leader == h.nodeID {
		if err := h.groups.Await(ctx, n); err != nil && !errors.Is(err, statelog.ErrLoading) {
			return -1, fmt.Errorf("%w: %w", statelog.ErrNotAvailable, err)
		}
	}
	return leader, nil
}

// txnCoordinator returns the leader of a transactional ID's partition, like groupCoordinator.
func (h *coordinatorFinder) txnCoordinator(ctx context.Context, id string, deadline time.Time) (node int32, err error) {
	t, err := h.creator.internalTopic(ctx, txn.TopicName)
	if err != nil {
		return -1, err
	}
	n := statelog.PartitionOf(id, int32(len(t.Partitions)))
	leader, err := h.settledLeader(ctx, t, n, deadline)
	if err == nil && leader == h.nodeID {
		if err := h.txns.Await(ctx, id); err != nil && !errors.Is(err, statelog.ErrLoading) {
			return -1, fmt.Errorf("%w: %w", statelog.ErrNotAvailable, err)
		}
	}
	return leader, err
}

// settledLeader returns the leader of a partition of an internal topic. If that broker appears to have failed, it waits until deadline for
// a new leader: a client that gets the old one tries to connect in vain, and retries only after a backoff.
func (h *coordinatorFinder) settledLeader(ctx context.Context, t *metadata.Topic, n int32, deadline time.Time) (int32, error) {
	for im := h.image(); ; im = h.image() {
		_, p := im.Partition(t.ID, n)
		if p == nil {
			return -1, statelog.ErrNotAvailable // deleted in the meantime
		}
		serves := h.leaderServes(im, p.Leader) && (p.Leader != h.nodeID || h.confirmed()) // else another node may coordinate
		settled := serves && !(h.forwards() && slices.Contains(h.cluster.Suspects(), p.Leader))
		switch {
		case settled, serves && !time.Now().Before(deadline):
			return p.Leader, nil
		case ctx.Err() != nil || !h.forwards() || !time.Now().Before(deadline):
			return -1, statelog.ErrNotAvailable
		}
		wait, cancel := context.WithTimeout(ctx, suspectPoll)
		_ = h.meta.WaitApplied(wait, im.Offset()+1) // until the next image or the next check
		cancel()
	}
}

// groupTopic returns the offsets topic, and creates it on first use.
func (tc *topicCreator) groupTopic(ctx context.Context) (*metadata.Topic, error) {
	return tc.internalTopic(ctx, group.TopicName)
}

// internalTopic returns the topic in which a coordinator keeps its state, and creates it on first use.
func (tc *topicCreator) internalTopic(ctx context.Context, name string) (*metadata.Topic, error) {
	if t := tc.image().ClientTopic(name); t != nil {
		return t, nil
	}
	ctx, cancel := context.WithTimeout(ctx, autoCreateWait)
	defer cancel()
	results, err := tc.createMissing(ctx, []string{name})
	if err == nil && len(results) == 1 {
		err = results[0].Err
	}
	if err != nil {
		tc.log.Error("cannot create an internal topic", "topic", name, "error", err)
		return nil, fmt.Errorf("%w: %w", statelog.ErrNotAvailable, err)
	}
	if t := tc.image().ClientTopic(name); t != nil {
		return t, nil
	}
	return nil, statelog.ErrNotAvailable // created and deleted again in the meantime
}
