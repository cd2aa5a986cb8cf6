package monitoring

import (
	"context"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/broker"
	"github.com/chronik-io/chronik/internal/coordinator/group"
	"github.com/chronik-io/chronik/internal/coordinator/group/share"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// sharesWithin is how long a measurement waits for the share coordinators.
const sharesWithin = 750 * time.Millisecond

// addShareGroups adds the lag of the share groups on this node.
func (l *lags) addShareGroups(im *metadata.Image, groups Groups, logs map[uuid.UUID][]broker.Offsets) {
	ctx, cancel := context.WithTimeout(context.Background(), sharesWithin)
	defer cancel()
	positions, complete := groups.SharePositions(ctx, im)
	l.complete = l.complete && complete
	for _, p := range positions {
		g := groupLag{name: p.Group, members: p.Members}
		for id, offsets := range p.Topics {
			t := im.TopicByID(id)
			g.topics = append(g.topics, topicLag{t.Name, shareLag(len(t.Partitions), logs[id], offsets, p.Latest)})
		}
		l.groups = append(l.groups, g)
	}
}

// shareLag returns the lag in a topic. A partition without a start offset has none if the group would begin at its end, and otherwise counts
// from its start.
func shareLag(partitions int, logs []broker.Offsets, offsets []group.ShareOffset, latest bool) (l lag) {
	for n := range partitions {
		o := group.ShareOffset{Start: share.NoOffset}
		if n < len(offsets) {
			o = offsets[n]
		} else if len(offsets) > 0 {
			o.Start = 0 // E13
		}
		switch {
		case n >= len(logs) || !logs[n].Known || o.Err != nil:
			l.unknown++
		case o.Start != share.NoOffset || !latest:
			l.records += o.Lag(logs[n].Start, logs[n].End)
		}
	}
	return l
}
