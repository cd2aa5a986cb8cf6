package group

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

func TestLagCauses(t *testing.T) {
	type group = metaclient.Group
	skew := func(g *group) { g.Partitions[0].End, g.Partitions[0].Lag, g.Lag = 9500, 9500, 10_000 }
	old := func(g *group) { g.Partitions[1].CommitAgeMs = new(int64(75_000)) }
	for name, c := range map[string]struct {
		change func(*group)
		want   string
	}{
		"no lag":         {func(g *group) { g.Lag, g.State = 0, "Empty" }, "[]"},
		"reading":        {func(*group) {}, "[{unknown no cause is evident;"},
		"Kafka":          {func(g *group) { g.Partitions[0].CommitAgeMs, g.Partitions[1].CommitAgeMs = nil, nil }, "[{unknown no cause is evident, but"},
		"empty":          {func(g *group) { g.State, g.Members = "Empty", nil }, "[{no-members the group has no members; its last commit was 1s ago}]"},
		"hidden members": {func(g *group) { g.Members, g.MembersHidden, g.Partitions[0].ClientID = nil, true, "" }, "[{unknown"},
		"rebalance":      {func(g *group) { g.State = "Reconciling" }, "[{rebalance"},
		"unassigned":     {func(g *group) { g.Partitions[0].ClientID = "" }, "[{unassigned no member is assigned t-0}]"},
		"stalled":        {old, "[{no-commits no commit for 1m15s, since 1970-01-01T00:00:25Z, in t-1}]"},
		"new records":    {func(g *group) { old(g); g.Partitions[1].BehindMs = 500 }, "[{unknown"},
		"no offset":      {func(g *group) { g.Partitions[0].Committed = -1 }, "[{no-offset"},
		"hot":            {skew, "[{hot-partition t-0 has 95 % of the lag, and 95 % of the records"},
		"a part is read": {func(g *group) { skew(g); g.LagError = "offline" }, "[{unknown"},
	} {
		g := &group{State: "Stable", Lag: 1000, Members: []metaclient.GroupMember{{Partitions: 2}}}
		for n := range int32(2) {
			g.Partitions = append(g.Partitions, metaclient.GroupPartition{Topic: "t", Partition: n, End: 500, Lag: 500, BehindMs: 90_000, ClientID: "c", CommitAgeMs: new(int64(1000))})
		}
		c.change(g)
		if got := fmt.Sprint(lagCauses(g, time.Unix(100, 0))); !strings.HasPrefix(got, c.want) {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}
