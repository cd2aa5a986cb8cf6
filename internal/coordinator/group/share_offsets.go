package group

import (
	"context"
	"errors"
	"maps"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/coordinator/group/share"
	"github.com/chronik-io/chronik/internal/coordinator/share/state"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// ShareOffset is the progress of a share group in a partition.
type ShareOffset struct {
	Start       int64 // or share.NoOffset
	Done        int64 // how many records after Start need no delivery
	LeaderEpoch int32
	Err         error // set if it is unknown
}

// Lag returns how many records of a log remain to be delivered. Without a start offset, these are all.
func (o ShareOffset) Lag(logStart, logEnd int64) int64 {
	if o.Start >= logEnd {
		return 0
	}
	return max(logEnd-max(o.Start+o.Done, logStart), 0)
}

// ShareOffsets returns the offsets of a share group, by partition, in the wanted topics that have state. An id that is no share group has
// none; this is not an error.
func (c *Coordinator) ShareOffsets(ctx context.Context, group string, wanted func(uuid.UUID) bool) (map[uuid.UUID][]ShareOffset, error) {
	if err := checkGroupID(group, true); err != nil {
		return nil, err
	}
	counts, err := read(ctx, c, group, c.cfg.CommitTimeout, func(m *machine, rep *statelog.Reply[map[uuid.UUID]int32]) {
		withShare(m, group, false, rep, func(s *shareMembers) error {
			answerDurable(s.g, rep, s.state.Initialized(), nil)
			return nil
		})
	})
	if err != nil && !errors.Is(err, ErrGroupNotFound) {
		return nil, err
	}
	maps.DeleteFunc(counts, func(id uuid.UUID, _ int32) bool { return !wanted(id) })
	var summaries shareSummaries
	found := summaries.add(group, counts)
	return found, summaries.fetch(ctx, &c.cfg)
}

// shareSummaries collects the partitions whose offsets are to be fetched together.
type shareSummaries struct {
	requests []state.Request
	into     []*ShareOffset
}

// add returns the offsets of the first partitions of topics, which fetch fills in.
func (s *shareSummaries) add(group string, counts map[uuid.UUID]int32) map[uuid.UUID][]ShareOffset {
	found := make(map[uuid.UUID][]ShareOffset, len(counts))
	for id, count := range counts {
		found[id] = make([]ShareOffset, count)
		for p := range count {
			s.requests = append(s.requests, state.Request{Op: state.OpSummary, Key: state.Key{Group: group, Topic: id, Partition: p}})
			s.into = append(s.into, &found[id][p])
		}
	}
	return found
}

// fetch asks the share coordinators, and returns one of the errors in the offsets.
func (s *shareSummaries) fetch(ctx context.Context, cfg *Config) (err error) {
	if len(s.requests) == 0 {
		return nil
	}
	for i, r := range cfg.askShareState(ctx, s.requests) {
		switch {
		case errors.Is(r.Err, state.ErrNotInitialized): // deleted meanwhile
			*s.into[i] = ShareOffset{Start: share.NoOffset}
		case r.Err != nil:
			err = shareStateError(r.Err)
			*s.into[i] = ShareOffset{Start: share.NoOffset, Err: err}
		default:
			*s.into[i] = ShareOffset{Start: r.Start, Done: int64(r.Completed), LeaderEpoch: r.LeaderEpoch}
		}
	}
	return err
}

// SharePosition is where a share group is in its topics: those in which it has state, and those to which its members subscribe.
type SharePosition struct {
	Group   string
	Members int
	// Latest is set if partitions without a start offset begin at their end.
	Latest bool
	// Topics has offsets for the partitions that have state, which may be none.
	Topics map[uuid.UUID][]ShareOffset
}

// SharePositions returns the positions of the share groups that this node coordinates, in the topics that clients see in im. It reports
// whether these are all: none is still being loaded. Offsets that do not arrive before ctx ends have an error.
func (c *Coordinator) SharePositions(ctx context.Context, im *metadata.Image) (positions []SharePosition, complete bool) {
	var summaries shareSummaries
	complete = c.eachMachine(func(m *machine) {
		for _, s := range m.shares {
			g := s.g
			counts := s.state.Initialized()
			maps.DeleteFunc(counts, func(id uuid.UUID, _ int32) bool { return im.ClientTopicByID(id) == nil })
			for name := range s.subscriptions() {
				if t := im.ClientTopic(name); t != nil && counts[t.ID] == 0 {
					counts[t.ID] = 0
				}
			}
			positions = append(positions, SharePosition{Group: g.id, Members: s.state.Members(), Latest: s.Settings().Reset.Kind == config.ResetLatest,
				Topics: summaries.add(g.id, counts)})
		}
	}) == nil
	_ = summaries.fetch(ctx, &c.cfg) // each offset has its error
	return positions, complete
}
