package top

import (
	"fmt"
	"sort"
	"time"

	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// The metadata log has no groups and no latencies, so their history consists of samples that the collector keeps.
const (
	activitySpacing = 5 * time.Second
	activityKept    = time.Hour
	activityRows    = 50_000 // groups and their partitions in all kept samples, about 200 bytes each
)

// Activity is what is known about consumer groups, transactions and latencies at one time. It is immutable.
type Activity struct {
	Groups       []GroupRate
	Retention    map[string]metaclient.Retention
	GroupsAt     time.Time                // zero before the first sample
	GroupsErr    string                   // error reading the groups, or ""
	Transactions []metaclient.Transaction // open for a long time, the oldest first
	TxnsAt       time.Time
	TxnsErr      string
	Latencies    []NodeRates // by node
	LatenciesAt  time.Time   // zero before the first sample

	knownAt time.Time
}

func (c *collector) activity() Activity {
	g := &c.groups
	return Activity{Groups: g.rates, Retention: g.retention, GroupsAt: g.at, GroupsErr: g.err, Transactions: g.txns, TxnsAt: g.txnsAt, TxnsErr: g.txnsErr,
		Latencies: c.latencies.rates, LatenciesAt: c.latencies.at, knownAt: c.now}
}

// keepActivity adds the current activity to the history if a sample is due, and drops the oldest samples beyond the limits.
func (c *collector) keepActivity() {
	if n := len(c.past); n > 0 && c.now.Sub(c.past[n-1].knownAt) < activitySpacing || c.groups.at.IsZero() && c.latencies.at.IsZero() {
		return
	}
	first, rows, counted := len(c.past), 0, c.groups.at
	for ; first > 0; first-- {
		a := &c.past[first-1]
		if !a.GroupsAt.Equal(counted) { // else it shares its groups with the next one
			counted = a.GroupsAt
			for i := range a.Groups {
				rows += 1 + len(a.Groups[i].Group.Partitions)
			}
		}
		if rows > activityRows || c.now.Sub(a.knownAt) > activityKept {
			break
		}
	}
	c.past = append(c.past[first:len(c.past):len(c.past)], c.activity()) // a copy, so that the dropped ones can be freed
}

// activity returns the activity at the time that is shown. It is empty if no sample from then is kept.
func (m *model) activity() *Activity {
	e := m.asOfEvent()
	if e == nil {
		return &m.snap.Activity
	}
	at, past := e.Time, m.snap.past
	if !m.asOfTime.IsZero() {
		at = m.asOfTime
	}
	if n := sort.Search(len(past), func(i int) bool { return past[i].knownAt.After(at) }); n > 0 {
		return &past[n-1]
	}
	return &Activity{}
}

// notSampled explains why there is no activity for the time that is shown.
func (m *model) notSampled() string {
	if len(m.snap.past) == 0 {
		return "no sample from that time (0 returns to live)"
	}
	return fmt.Sprintf("no sample from that time; they begin at %s (0 returns to live)", m.snap.past[0].knownAt.Format(time.TimeOnly))
}

// sampledAt returns the time of a sample for the title of a screen that shows the past.
func (m *model) sampledAt(at time.Time) string {
	if m.asOf < 0 || at.IsZero() {
		return ""
	}
	return " at " + at.Format(time.TimeOnly)
}
