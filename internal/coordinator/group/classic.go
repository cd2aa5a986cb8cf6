package group

import (
	"bytes"
	"iter"

	"github.com/chronik-io/chronik/internal/coordinator/group/classic"
	"github.com/chronik-io/chronik/internal/coordinator/group/offsets"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
)

func init() {
	registerKind(KindClassic, func(*machine, string) restorer { return &classicRestorer{} }, classic.KeyType)
}

// classicMembers is the membership of a classic group.
type classicMembers struct{ *classic.Group }

func newClassic(g *group) classicMembers {
	return classicMembers{classic.New(g.id, &g.m.classic, g.m.journal, g)}
}

func (c classicMembers) kind() Kind                      { return KindClassic }
func (c classicMembers) unused() bool                    { return c.Unused() }
func (c classicMembers) checkFetch(string, int32) error  { return nil }
func (c classicMembers) subscribes(topic string) bool    { return c.Subscribes(topic) }
func (c classicMembers) subscriptions() iter.Seq[string] { return c.Subscriptions() }
func (c classicMembers) topicsChanged()                  {} // the leader watches the topics
func (c classicMembers) topicReplaced(why string)        { c.ExpelAll(why) }
func (c classicMembers) close(err error)                 { c.Close(err) }

func (c classicMembers) liveRecords(into []statelog.Record) []statelog.Record {
	return c.LiveRecords(into)
}

func (c classicMembers) status() status {
	return status{protocolType: c.ProtocolType(), state: c.State().String(), members: c.Size(), empty: c.State() == Empty && c.Pending() == 0}
}

// Leave implements classicServer.
func (c classicMembers) Leave(members []LeaveMember) ([]error, error) {
	return c.Group.Leave(members), nil
}

func (c classicMembers) checkDelete() error {
	if c.State() != Empty {
		return ErrGroupNotEmpty
	}
	return nil
}

func (c classicMembers) checkCommit(r *CommitRequest, inTransaction bool) error {
	if !inTransaction {
		return c.AcceptCommit(r.committer())
	}
	if r.committer().Anonymous() { // clients before KIP-447 send no member id (T19)
		return nil
	}
	return c.CheckGeneration(r.committer())
}

// retention starts at the commit for simple groups and for topics that no member is subscribed to, and otherwise when the last member left.
func (c classicMembers) retention() (offsets.Retention, bool) {
	if c.State() == Empty && c.ProtocolType() != "" {
		return offsets.Retention{SinceMs: c.SinceMs()}, true
	}
	return offsets.Retention{}, c.State() == Empty || c.State() == Stable && c.KnowsSubscriptions()
}

// classicRestorer holds the last record of a classic group, or nil after a tombstone.
type classicRestorer struct{ stored *classic.Stored }

func (r *classicRestorer) replay(_, value []byte) (err error) {
	if r.stored = nil; value != nil {
		r.stored, err = classic.Decode(bytes.Clone(value))
	}
	return err
}

func (r *classicRestorer) restore(g *group) membership {
	if r.stored == nil {
		return nil
	}
	c := newClassic(g)
	c.Restore(r.stored)
	return c
}
