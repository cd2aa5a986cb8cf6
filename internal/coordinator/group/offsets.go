package group

import (
	"errors"

	"github.com/chronik-io/chronik/internal/coordinator/group/classic"
	"github.com/chronik-io/chronik/internal/coordinator/group/offsets"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
)

// commit handles OffsetCommit. It answers when the offsets are below the high watermark.
func (m *machine) commit(r *CommitRequest, rep *statelog.Reply[[]error]) {
	if m.groups[r.Group] == nil && r.Generation >= 0 {
		rep.Answer(nil, ErrGroupNotFound)
		return
	}
	g := m.lookup(r.Group)
	b, err := m.prepareCommit(g, r, false)
	if err != nil || len(b.Records) == 0 {
		rep.Answer(b.Results, err)
		return
	}
	if err := m.write(g, b.Records, answerCommit(rep, b.Results)); err != nil {
		rep.Answer(nil, err)
		return
	}
	m.keep(g)
	g.offsets.Apply(&b)
}

// prepareCommit returns the records of a commit, if its sender may commit.
func (m *machine) prepareCommit(g *group, r *CommitRequest, inTransaction bool) (offsets.Batch, error) {
	gone, err := g.offsets.SettleCommit(r.Offsets) // first: it may remove the member
	if err == nil {
		err = g.members.checkCommit(r, inTransaction)
	}
	if err != nil {
		return offsets.Batch{}, err
	}
	return g.offsets.Prepare(r.Offsets, offsets.Limits{
		Retention:     r.Retention,
		MaxMetadata:   m.cfg.OffsetMetadataMax,
		InTransaction: inTransaction,
		Gone:          gone,
	}), nil
}

func answerCommit(rep *statelog.Reply[[]error], results []error) func(error) {
	return func(err error) {
		if err != nil {
			results = nil
		}
		rep.Answer(results, err)
	}
}

// fetch handles OffsetFetch. It answers when the offsets that it returns are durable.
func (m *machine) fetch(group string, by Fetcher, topics []TopicPartitions, rep *statelog.Reply[[]TopicOffsets]) {
	g := m.lookup(group)
	from := g.offsets
	if err := g.members.checkFetch(by.MemberID, by.Epoch); errors.Is(err, ErrGroupNotFound) {
		from = offsets.NewSet(group, g)
	} else if err != nil {
		answerDurable(g, rep, nil, err)
		return
	}
	result, err := from.Fetch(topics)
	if err != nil {
		rep.Answer(nil, err)
		return
	}
	m.open.MarkUnstable(group, result)
	answerDurable(g, rep, result, nil)
}

// deleteOffsets handles OffsetDelete.
func (m *machine) deleteOffsets(group string, topics []TopicPartitions, rep *statelog.Reply[[][]error]) {
	g := m.find(group)
	if g == nil || g.members.kind() == KindShare {
		rep.Answer(nil, ErrGroupNotFound)
		return
	}
	if g.members.status().protocolType != classic.ConsumerProtocol && g.members.checkDelete() != nil { // the topics that its members use are unknown
		rep.Answer(nil, ErrGroupNotEmpty)
		return
	}
	results, err := g.offsets.Delete(topics, g.members.subscribes)
	if err != nil {
		rep.Answer(nil, err)
		return
	}
	answerDurable(g, rep, results, nil)
}
