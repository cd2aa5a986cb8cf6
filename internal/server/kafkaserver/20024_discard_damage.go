package kafkaserver

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/cluster/replica"
	"github.com/chronik-io/chronik/internal/cluster/replica/core"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/storage/partition"
)

func init() {
	register(&api{key: kmsg.Key(chronikapi.DiscardDamage), private: true}, (*nodeAPIs).handleDiscardDamage)
	mapErrors(errorMapping{replica.ErrDiscardRefused, kerr.PolicyViolation}, errorMapping{replica.ErrPlanChanged, kerr.InvalidRequest},
		errorMapping{partition.ErrNoDonor, kerr.KafkaStorageError})
}

var outcomeNames = [...]string{core.OutcomeOpen: "open", core.OutcomeCommitted: "committed", core.OutcomeAborted: "aborted", core.OutcomeUnknown: "unknown"}

// handleDiscardDamage plans or executes a discard in a partition that this node leads (F9).
func (h *nodeAPIs) handleDiscardDamage(r *request, req *chronikapi.DiscardDamageRequest) kmsg.Response {
	resp := req.ResponseKind().(*chronikapi.DiscardDamageResponse)
	ctx, cancel := context.WithTimeout(r.ctx, time.Duration(req.TimeoutMs)*time.Millisecond)
	defer cancel()
	im := h.image()
	resp.Compacted = slices.Contains(config.TopicList(config.CleanupPolicy, h.layers(im, req.Topic)), "compact")
	rep, err := discardingReplica(h.replicas, im, req)
	switch {
	case err != nil:
	case req.ValidateOnly:
		resp.Plan, resp.Holders, err = planDiscard(ctx, rep)
		resp.Plan.TopicID = im.ClientTopic(req.Topic).ID
	default:
		plan := replica.DiscardPlan{LeaderEpoch: req.LeaderEpoch}
		for _, x := range req.Ranges {
			plan.Ranges = append(plan.Ranges, core.Range{From: x.First, To: x.Last + 1})
		}
		for _, t := range req.Transactions {
			plan.Transactions = append(plan.Transactions, replica.CutTransaction{ProducerID: t.ProducerID, FirstOffset: t.FirstOffset,
				Outcome: core.Outcome(slices.Index(outcomeNames[:], t.Outcome))})
		}
		// Logged first, because a discard that fails or is interrupted may have given up some of the ranges.
		h.log.Warn("discard of damaged records requested", "principal", printable(r.principal()), "peer", r.host, "topic", req.Topic,
			"partition", req.Partition, "offsets", offsetsText(req.Ranges))
		resp.Plan, err = req.DiscardPlan, rep.Discard(ctx, plan)
	}
	if errors.Is(err, replica.ErrPlanChanged) {
		err = fmt.Errorf("%w; nothing was discarded: run the command again", err)
	}
	if err != nil {
		resp.ErrorCode, resp.ErrorMessage = errorCode(err), err.Error()
	}
	return resp
}

// discardingReplica returns this node's replica of the requested partition.
func discardingReplica(replicas *replica.Set, im *metadata.Image, req *chronikapi.DiscardDamageRequest) (*replica.Replica, error) {
	t := im.ClientTopic(req.Topic)
	switch {
	case t == nil || t.Partition(req.Partition) == nil:
		return nil, kerr.UnknownTopicOrPartition
	case im.Cluster().MetadataVersion < metadata.RepairVersion:
		return nil, fmt.Errorf("%w: it needs metadata.version %d: upgrade all nodes, then run chronikctl cluster upgrade --finalize", replica.ErrDiscardRefused,
			metadata.RepairVersion)
	case !req.ValidateOnly && req.TopicID != t.ID:
		return nil, replica.ErrPlanChanged
	}
	if rep := replicas.Get(t.ID, req.Partition); rep != nil {
		return rep, nil
	}
	return nil, replica.ErrNotLeader
}

// planDiscard returns a leader's plan and who has its ranges, or its refusals as an error.
func planDiscard(ctx context.Context, rep *replica.Replica) (chronikapi.DiscardPlan, chronikapi.Holders, error) {
	plan, err := rep.PlanDiscard(ctx)
	if err == nil && len(plan.Refusals) > 0 {
		err = fmt.Errorf("%w: %s", replica.ErrDiscardRefused, strings.Join(plan.Refusals, "; "))
	}
	out := chronikapi.DiscardPlan{LeaderEpoch: plan.LeaderEpoch}
	for _, x := range plan.Ranges {
		out.Ranges = append(out.Ranges, chronikapi.DiscardedRange{First: x.From, Last: x.To - 1})
	}
	for _, t := range plan.Transactions {
		out.Transactions = append(out.Transactions, chronikapi.CutTransaction{ProducerID: t.ProducerID, FirstOffset: t.FirstOffset, Outcome: outcomeNames[t.Outcome]})
	}
	return out, plan.Holders, err
}

// maxLoggedRanges bounds the length of a log line.
const maxLoggedRanges = 100

func offsetsText(ranges []chronikapi.DiscardedRange) string {
	var texts []string
	for _, x := range ranges[:min(len(ranges), maxLoggedRanges)] {
		texts = append(texts, fmt.Sprintf("%d-%d", x.First, x.Last))
	}
	if len(ranges) > maxLoggedRanges {
		texts = append(texts, "...")
	}
	return strings.Join(texts, ",")
}
