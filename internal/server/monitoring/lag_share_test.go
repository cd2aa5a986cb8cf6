package monitoring

import (
	"context"
	"errors"
	"testing"

	"github.com/chronik-io/chronik/internal/cluster/broker"
	"github.com/chronik-io/chronik/internal/coordinator/group"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

func (p positions) SharePositions(context.Context, *metadata.Image) ([]group.SharePosition, bool) {
	return nil, true
}

// sharePositions implements Groups.
type sharePositions struct {
	positions
	shares []group.SharePosition
}

func (p sharePositions) HasGroups() bool { return true }

func (p sharePositions) SharePositions(context.Context, *metadata.Image) ([]group.SharePosition, bool) {
	return p.shares, true
}

func TestLagOfShareGroups(t *testing.T) {
	c := newCluster(t)
	up, down := c.topic("up", 5, 1), c.topic("down", 3, 2)
	known := broker.Offsets{Start: 10, End: 100, Known: true}
	logs := leaders{up.ID: {known, known, known, known, known}, down.ID: {known, {}, known}}
	topics := map[uuid.UUID][]group.ShareOffset{
		// within the log, before its start, after its end, none, and a partition that was added
		up.ID:   {{Start: 90, Done: 3}, {Start: 2, Done: 1}, {Start: 500}, {Start: -1}},
		down.ID: {{Start: 100}, {Start: 5}, {Start: -1, Err: errors.New("no share coordinator")}},
	}
	groups := sharePositions{shares: []group.SharePosition{{Group: "latest", Members: 2, Latest: true, Topics: topics}, {Group: "earliest", Topics: topics}}}
	measureLags(c.im, groups, logs).gather(t, Limits{5, 5}).expect(t, "group_", samples{"lag_complete": 1,
		"lag_records latest up": 7 + 90 + 0 + 0 + 90, "lag_unknown_partitions latest": 2, "members latest": 2,
		"lag_records earliest up": 7 + 90 + 0 + 90 + 90, "lag_unknown_partitions earliest": 2, "members earliest": 0})
}
