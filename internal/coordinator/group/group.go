package group

import (
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/coordinator/group/offsets"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// group is all that belongs to one id. Its exported methods make it the host of its offsets and of its membership.
type group struct {
	m         *machine
	id        string
	members   membership // a classic group without members, if the id only has offsets
	offsets   *offsets.Set
	lastWrite int64 // number of the machine's last append for this id
	serial    int64 // machine.created when it was created
	memory    int64 // bytes that are charged to the budget

	// leftovers are tombstones for the records of another kind, which a crash in a conversion has left in the log. They precede the next write.
	leftovers []statelog.Record

	cached   *config.Group // nil until settings is called
	cachedAt int64         // offset of the image that they are from
}

// settings returns the group's current settings. The caller must not change them.
func (g *group) settings() *config.Group {
	if im := g.m.image(); g.cached == nil || g.cachedAt != im.Offset() {
		s := g.m.cfg.Settings(im, g.id)
		g.cached, g.cachedAt = &s, im.Offset()
	}
	return g.cached
}

// Now returns the time to store with the current input.
func (g *group) Now() time.Time { return time.UnixMilli(g.m.journal.NowMs()) }

// Image returns the node's metadata.
func (g *group) Image() *metadata.Image { return g.m.image() }

// Write appends records of the group.
func (g *group) Write(records []statelog.Record, then func(error)) error {
	return g.m.write(g, records, then)
}

// NewID returns the random part of a member id.
func (g *group) NewID() string { return g.m.newID() }

// Rebalancing counts a rebalance.
func (g *group) Rebalancing() { g.m.rebalanced(g.members.kind()) }

// Idle forgets the group if it is unused.
func (g *group) Idle() { g.m.forgetUnused(g) }

// Replaced removes the members that read a topic whose name now means another one. They rejoin and continue from the committed offsets,
// instead of committing their positions in the topic that had the name before.
func (g *group) Replaced(topic string) {
	if g.members.subscribes(topic) {
		g.members.topicReplaced("topic " + topic + " is another one")
	}
}

// deleted reports whether nothing is left of a group but its offsets in deleted topics. Such a group is invisible to clients.
func (g *group) deleted() bool { return g.members.unused() && g.offsets.Hidden() }

// tombstones appends the records that delete a membership to into.
func tombstones(into []statelog.Record, members membership) []statelog.Record {
	for _, r := range slices.Backward(members.liveRecords(nil)) {
		into = append(into, statelog.Record{Key: r.Key})
	}
	return into
}

// answerDurable answers a request when all that was appended for the group is durable.
func answerDurable[T any](g *group, rep *statelog.Reply[T], v T, refusal error) {
	g.m.afterWrite(g.lastWrite, func(err error) {
		if err != nil {
			var none T
			rep.Answer(none, unavailable(err))
			return
		}
		rep.Answer(v, refusal)
	})
}
