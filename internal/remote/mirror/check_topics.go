package mirror

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/remote/mirror/reconcile"
	"github.com/chronik-io/chronik/internal/remote/mirror/source"
	"github.com/chronik-io/chronik/internal/uuid"
)

// slowCopy is the rate in bytes per second from which the duration of the first copy is estimated.
const slowCopy = 20 << 20

// plannedTopic is a topic that the mirror would create.
type plannedTopic struct {
	reconcile.NewTopic
	replicas int
	tiered   bool // here (X26)
}

func (t plannedTopic) compacted() bool {
	return slices.Contains(config.SplitList(t.Values[config.CleanupPolicy]), "compact")
}

// checkTopics checks the topics, their first batches and the space for them. It returns what is skipped.
func (k *check) checkTopics(ctx context.Context, listing source.Cluster) (reconcile.Report, error) {
	read, err := readTopics(ctx, k.client, k.im, k.wanted, listing)
	if err != nil {
		k.obstacles.add("cannot read the topics of the source: %v", err)
		return reconcile.Report{}, nil
	}
	var names []string
	for _, t := range listing.Topics {
		names = append(names, t.Name)
	}
	k.checkPatterns("--topics", k.wanted.Topics, names)
	k.checkPatterns("--tier", k.wanted.Tier, names)
	var readable []reconcile.Topic
	var unreadable []plannedTopic
	for _, t := range read {
		switch here := k.im.Topic(t.Name); {
		case here != nil && here.ReadOnly():
			k.obstacles.about(t.Name, "topics are already copied by mirror "+here.Mirror.MirrorName+": %s; leave them out with --topics '!NAME'")
		case here != nil:
			k.obstacles.about(t.Name, nameInUse)
		case t.Err != nil:
			k.failed(t.Name, t.Err)
			unreadable = append(unreadable, plannedTopic{NewTopic: reconcile.NewTopic{Name: t.Name, SourceID: t.ID, Epochs: t.Epochs}})
		default:
			if readable = append(readable, t); t.Values[config.RemoteStorageEnable] == "true" && !controller.TiersCopy(k.im, k.wanted, t.Name, t.Values) {
				k.warnings.about(t.Name, "records in the source's tiered storage are copied to the disks here, but not counted in the size: %s")
			}
		}
	}
	plan := new(reconcile.State).Plan(0, k.im, k.wanted, reconcile.Snapshot{Topics: readable})
	topics, err := k.acceptedTopics(ctx, &plan)
	if err != nil {
		return plan.Report, err
	}
	k.report.Topics, k.report.Partitions = int64(len(topics)), 0
	for _, t := range topics {
		k.report.Partitions += int64(len(t.Epochs))
		if t.tiered {
			k.report.Tiered++
		} else if k.wanted.TiersTopic(t.Name) && k.im.Store() != nil {
			k.warnings.about(t.Name, "only topics with cleanup.policy=delete can be tiered, so these stay on the disks: %s")
		}
	}
	if len(read) == 0 {
		k.warnings.add("the source has no topic that matches, or the mirror's login may describe none; topics that appear later are copied")
	}
	extents, err := k.readExtents(ctx, slices.Concat(topics, unreadable)) // the login may lack Read on those too
	if err != nil {
		k.obstacles.add("cannot read the offsets of the source: %v", err)
		return plan.Report, nil
	}
	k.checkSpace(ctx, extents, readable)
	k.checkTombstones(topics)
	k.compacted = map[string]bool{}
	for _, t := range topics {
		k.compacted[t.Name] = t.compacted()
	}
	k.checkBatches(ctx, extents)
	return plan.Report, nil
}

const nameInUse = "names of topics are in use here: %s; leave them out with --topics '!NAME', or delete them here if nobody needs their records"

// acceptedTopics returns the topics of a plan that the controller would create, and adds the others to its report.
func (k *check) acceptedTopics(ctx context.Context, plan *reconcile.Plan) ([]plannedTopic, error) {
	if len(plan.Create) == 0 {
		return nil, nil
	}
	results, err := k.o.Controller.CreateMirrorTopics(ctx, uuid.UUID{}, newTopics(plan.Create), true)
	if err != nil {
		return nil, k.refusal(err)
	}
	var topics []plannedTopic
	for i, r := range results {
		switch {
		case r.Err == nil:
			topics = append(topics, plannedTopic{plan.Create[i], int(r.ReplicationFactor), controller.TiersCopy(k.im, k.wanted, r.Name, plan.Create[i].Values)})
		case k.im.CollidingTopic(r.Name) != "", errors.Is(r.Err, controller.ErrTopicExists):
			k.obstacles.about(r.Name, nameInUse)
		default:
			plan.Report.Skip(r.Name, "", r.Err.Error())
		}
		for _, s := range r.Skipped {
			plan.Report.Skip(r.Name, s.Name, s.Reason)
		}
	}
	if len(topics) == 0 {
		k.obstacles.add("this cluster would create none of the source's topics: %v", results[0].Err)
	}
	return topics, nil
}

// checkTombstones names the compacted topics that may halt (X8). After an election a partition can count as an hour behind, because
// progress is recorded hourly, and the first copy adds to that.
func (k *check) checkTombstones(topics []plannedTopic) {
	needed := (time.Hour + time.Duration(max(k.report.Bytes, 0)/slowCopy)*time.Second).Truncate(time.Minute)
	for _, t := range topics {
		if ms, err := strconv.ParseInt(t.Values["delete.retention.ms"], 10, 64); err == nil && t.compacted() && ms < needed.Milliseconds() {
			k.warnings.about(t.Name, "compacted topics halt if the copy falls behind by more than their delete.retention.ms: on the source, raise it to "+
				strconv.FormatInt(needed.Milliseconds(), 10)+" or more for %s")
		}
	}
}
