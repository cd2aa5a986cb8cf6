package owner

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/uuid"
)

// ErrForgetRefused is returned if the cluster cannot give up its store now.
var ErrForgetRefused = errors.New("cannot give up the store")

// errUnsettled ends a survey that is repeated.
var errUnsettled = fmt.Errorf("%w while the cluster changes; repeat the command", ErrForgetRefused)

const (
	mostSurveys = 5
	surveyPause = 200 * time.Millisecond
)

// Holdings is what a node has of the tiered partitions.
type Holdings struct {
	// Section is set if the node has a [store] section, so that it may still upload, and delete what it has uploaded.
	Section bool `json:"section,omitempty"`
	// Starts are the local starts of its usable replicas, by topic and partition.
	Starts map[uuid.UUID]map[int32]int64 `json:"starts,omitempty"`
}

// Forgetter gives up the store (S19). It runs on the controller's node, and never touches the store.
type Forgetter struct {
	Controller Controller
	Image      func() *metadata.Image
	Ask        func(ctx context.Context, node int32) (Holdings, error)
	Parallel   func(n int, do func(i int) error) error
	Logger     *slog.Logger
}

// Forget answers a request with Forget. The plan's URL is empty if the cluster has no store, and its Reason says what stands in the way.
func (f *Forgetter) Forget(ctx context.Context, req *chronikapi.ClaimStoreRequest) (*chronikapi.ClaimStoreResponse, error) {
	state := chronikapi.ForgetDone
	if req.ValidateOnly {
		state = chronikapi.ForgetPlanned
	}
	for attempt := 1; ; attempt++ {
		plan, err := f.attempt(ctx, req)
		if !errors.Is(err, errUnsettled) || attempt == mostSurveys || pause.For(ctx, surveyPause) != nil {
			return &chronikapi.ClaimStoreResponse{State: state, Plan: plan}, err
		}
	}
}

func (f *Forgetter) attempt(ctx context.Context, req *chronikapi.ClaimStoreRequest) (plan chronikapi.ClaimPlan, err error) {
	const what = "give up the store"
	if _, err := f.Controller.ProposeStore(ctx, what, func(*metadata.Image) ([]metadata.Event, error) { return nil, nil }); err != nil {
		return plan, err // only the controller's image is current
	}
	im := f.Image()
	switch v := im.Cluster().MetadataVersion; {
	case im.Store() == nil:
		return chronikapi.ClaimPlan{Cluster: im.Cluster().ID}, nil
	case v < metadata.ForgetVersion:
		return plan, fmt.Errorf("%w at metadata.version %d; when all nodes run the new release: chronikctl cluster upgrade --finalize", ErrForgetRefused, v)
	case im.Restore() != nil:
		return plan, fmt.Errorf("%w while a restore runs; to end it: chronikctl backup restore --cancel", ErrForgetRefused)
	}
	switch plan, err = f.survey(ctx, im); {
	case err != nil || req.ValidateOnly:
		return plan, err
	case plan.Reason != "":
		return plan, fmt.Errorf("%w: %s", ErrForgetRefused, plan.Reason)
	case plan.Losses > req.Losses:
		return plan, fmt.Errorf("%w: %d partitions would lose records, not %d as confirmed", ErrForgetRefused, plan.Losses, req.Losses)
	}
	_, err = f.Controller.ProposeStore(ctx, what, func(now *metadata.Image) ([]metadata.Event, error) {
		if now.Hash() != im.Hash() { // a node may have restarted with a section, or an election may have reset a log
			return nil, errUnsettled
		}
		return []metadata.Event{&metadata.StoreForgotten{URL: plan.URL}}, nil
	})
	if err == nil {
		f.Logger.Warn("gave up the store", "url", plan.URL, "backups", plan.DroppedBackups, "losses", plan.Losses)
	}
	return plan, err
}

// survey asks every node which records only the store has.
func (f *Forgetter) survey(ctx context.Context, im *metadata.Image) (chronikapi.ClaimPlan, error) {
	plan := chronikapi.ClaimPlan{Cluster: im.Cluster().ID, URL: im.Store().URL, DroppedBackups: int32(len(im.Backups()))}
	brokers := slices.Collect(im.Brokers())
	answers := make([]Holdings, len(brokers))
	err := f.Parallel(len(brokers), func(i int) (err error) {
		if answers[i], err = f.Ask(ctx, brokers[i].ID); err != nil {
			return fmt.Errorf("%w: node %d does not say which records it has (%v); start it, or remove it from the cluster", ErrForgetRefused, brokers[i].ID, err)
		}
		return nil
	})
	if err != nil {
		return plan, err
	}
	nodes := map[int32]Holdings{}
	for i, b := range brokers {
		if nodes[b.ID] = answers[i]; answers[i].Section && plan.Reason == "" {
			plan.Reason = fmt.Sprintf("node %d still has a [store] section; remove it on every node, and restart them one by one", b.ID)
		}
	}
	for h := range im.Heads() {
		t, p := im.Partition(h.TopicID, h.Partition)
		if p == nil || !h.Tiered {
			continue
		}
		from, settled := onEveryDisk(h, p, nodes)
		switch {
		case !settled:
			return plan, errUnsettled
		case from <= h.LogStart:
			plan.Kept++
		case len(plan.Changes) < chronikapi.MaxClaimChanges:
			kind := chronikapi.ClaimLost
			if t.InTrash() {
				kind = chronikapi.ClaimLostInTrash
			}
			plan.Changes = append(plan.Changes, chronikapi.ClaimChange{Kind: kind, Topic: t.Label(), Partition: h.Partition, From: h.LogStart, To: from})
		default:
			plan.Omitted++
		}
	}
	plan.Losses = int32(len(plan.Changes)) + plan.Omitted
	return plan, nil
}

// onEveryDisk returns the offset from which the stored records of a tiered partition are also on every replica. Any of them may lead later,
// and the others then adopt its start. settled is false while one that may be elected has deleted records, which would return (S8).
func onEveryDisk(h *metadata.PartitionHead, p *metadata.Partition, nodes map[int32]Holdings) (from int64, settled bool) {
	if _, ok := nodes[p.Leader].Starts[h.TopicID][h.Partition]; !ok { // no log is known to reach E
		from = h.End
	}
	for _, id := range p.Replicas {
		start, ok := nodes[id].Starts[h.TopicID][h.Partition]
		if ok && start < h.LogStart && p.Leader != metadata.NoLeader && (slices.Contains(p.ISR, id) || slices.Contains(p.ELR, id)) {
			return 0, false
		}
		from = max(from, min(start, h.End))
	}
	return from, true
}
