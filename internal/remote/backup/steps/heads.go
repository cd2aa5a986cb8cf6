package steps

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// heads is the outcome of step 3.
type heads struct {
	// scope is the metadata after step 2. Later partitions have no record that a saved offset accounts for, and are saved as empty.
	scope *metadata.Image
	// final is the metadata in which every partition that needs a head has ended its step.
	final  *metadata.Image
	states map[uuid.UUID][]state
}

// state is how far a partition is with step 3.
type state struct {
	done        bool
	head        *metadata.Head // if it is done
	why         string         // what it waits for, or has waited for in vain
	silentSince time.Time      // zero while a leader answers
	givenUp     bool
	loss        string // what its leader has said about a lost object
	damage      string // the result of Options.Vet
}

// call is what one node is asked in a round.
type call struct {
	node       int32
	partitions []Partition
	reports    []Report
	err        error
}

// collectHeads is step 3.
func (a *attempt) collectHeads(ctx context.Context) (*heads, error) {
	h := &heads{scope: a.Controller.Image(), states: map[uuid.UUID][]state{}}
	began := a.Now()
	for round := 0; ; round++ {
		h.final = a.Controller.Image()
		calls, progress := a.plan(h)
		if progress.Done == progress.Total || a.Now().Sub(began) >= a.Limit {
			return h, nil
		}
		if a.report(progress); round > 0 {
			if err := a.pause(ctx, round-1); err != nil {
				return nil, err
			}
		}
		a.Parallel(len(calls), func(i int) {
			c := &calls[i]
			c.reports, c.err = a.Nodes.Upload(ctx, c.node, a.id.Random, c.partitions)
		})
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		for i := range calls {
			a.accept(h, &calls[i])
		}
	}
}

// of returns the states of those partitions of a topic that are in the scope.
func (h *heads) of(topic uuid.UUID) []state {
	if t := h.scope.TopicByID(topic); t != nil && h.states[topic] == nil {
		h.states[topic] = make([]state, len(t.Partitions))
	}
	return h.states[topic]
}

// plan returns the calls for the partitions that have not ended their step.
func (a *attempt) plan(h *heads) (calls []call, progress Progress) {
	progress.Step = 3
	now := a.Now()
	for t := range h.final.ClientTopics() {
		if policy := h.final.StorePolicy(t, config.Layers{}); !policy.BackedUp || policy.Frozen || a.omits(t) {
			continue
		}
		states := h.of(t.ID)
		for n := range states {
			s, p := &states[n], t.Partitions[n]
			if !s.done && !s.givenUp && p.Leader == metadata.NoLeader {
				s.silent(noLeader, now, a.Patience)
			}
			if progress.Total++; s.done || s.givenUp {
				progress.Done++
				continue
			}
			if s.why != "" {
				progress.wait(t.Name, int32(n), s.why)
			}
			if p.Leader != metadata.NoLeader {
				calls = addCall(calls, p.Leader, Partition{t.ID, int32(n), p.LeaderEpoch})
			}
		}
	}
	return calls, progress
}

func addCall(calls []call, node int32, p Partition) []call {
	i, found := slices.BinarySearchFunc(calls, node, func(c call, node int32) int { return cmp.Compare(c.node, node) })
	if !found {
		calls = slices.Insert(calls, i, call{node: node})
	}
	calls[i].partitions = append(calls[i].partitions, p)
	return calls
}

// silent notes that no leader has answered.
func (s *state) silent(why string, now time.Time, patience time.Duration) {
	if s.why = why; s.silentSince.IsZero() {
		s.silentSince = now
	}
	s.givenUp = now.Sub(s.silentSince) >= patience
}

// accept takes the reports of a node.
func (a *attempt) accept(h *heads, c *call) {
	if c.err == nil && len(c.reports) != len(c.partitions) {
		c.err = fmt.Errorf("%d reports for %d partitions", len(c.reports), len(c.partitions))
	}
	im, now := a.Controller.Image(), a.Now()
	for i, asked := range c.partitions {
		s := &h.states[asked.Topic][asked.Index]
		if c.err != nil {
			s.silent(fmt.Sprintf("node %d: %v", c.node, c.err), now, a.Patience)
			continue
		}
		r, before := &c.reports[i], a.start.Head(asked.Topic, asked.Index)
		_, p := im.Partition(asked.Topic, asked.Index)
		s.silentSince = time.Time{}
		s.loss = r.Loss
		switch {
		case !r.Done && r.Stuck:
			s.why, s.loss, s.givenUp = r.Waiting, cmp.Or(r.Loss, r.Waiting), true
		case !r.Done && r.Damaged:
			s.why = r.Waiting
			s.givenUp = true
		case !r.Done:
			s.why = r.Waiting
		case p == nil || p.LeaderEpoch != asked.Epoch: // the node may have noted a high watermark that its successor had passed
			s.why = "its leader has changed"
		case r.Head.NextSequence() < before.NextSequence():
			s.why = "its leader has reported a head that was replaced"
		default:
			s.done, s.head, s.why = true, r.Head, ""
			if !a.held(asked, r) && logStart(r.Head) > logStart(before) {
				s.why = "records may have been deleted that the saved offsets need"
			}
		}
	}
}

// held reports whether one process has led the partition since step 1, and let no DeleteRecords pass.
func (a *attempt) held(asked Partition, r *Report) bool {
	_, p := a.start.Partition(asked.Topic, asked.Index)
	return r.Held && p != nil && p.LeaderEpoch == asked.Epoch && slices.Contains(a.holding, p.Leader)
}

func logStart(h *metadata.Head) int64 {
	if h == nil {
		return 0
	}
	return h.LogStart
}
