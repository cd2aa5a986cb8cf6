package top

import (
	"slices"
	"strings"
	"time"

	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// groupSeries is the number of samples in the trend of a group.
const groupSeries = 60

// GroupRate is a group with its rates and the trend of its lag.
type GroupRate struct {
	metaclient.Group
	forecast
	Series    []float64  // lag in the last samples, oldest first; shown as TREND
	forecasts []forecast // in the order of Group.Partitions
}

// groupFold derives rates and forecasts from samples of the groups.
type groupFold struct {
	at, txnsAt   time.Time
	err, txnsErr string
	rates        []GroupRate // by name
	retention    map[string]metaclient.Retention
	txns         []metaclient.Transaction
	kept         []groupSample // oldest first
}

type groupSample struct {
	at     time.Time
	groups []metaclient.Group // by name
}

func (f *groupFold) take(at time.Time, g *GroupGauges, topics map[string]*TopicRate) {
	for len(f.kept) > 1 && at.Sub(f.kept[0].at) > metaclient.RateWindow {
		f.kept = f.kept[1:]
	}
	rates := make([]GroupRate, len(g.Groups))
	for i := range g.Groups {
		r := &rates[i]
		r.Group = g.Groups[i]
		var old *metaclient.Group
		var since time.Duration
		if len(f.kept) > 0 {
			since = at.Sub(f.kept[0].at)
			old = findGroup(f.kept[0].groups, r.Name)
		}
		if since < metaclient.RateMinimum {
			old = nil
		}
		if k, ok := slices.BinarySearchFunc(f.rates, r.Name, func(g GroupRate, name string) int { return strings.Compare(g.Name, name) }); ok {
			r.Series = f.rates[k].Series
		}
		if r.LagError == "" { // a lower bound would look like progress
			r.Series = appendBounded(r.Series, float64(r.Lag), groupSeries)
		}
		r.predict(old, since, g.Retention, topics)
	}
	f.at, f.err, f.rates, f.retention = at, "", rates, g.Retention
	if n := len(f.kept); n == 0 || at.Sub(f.kept[n-1].at) >= metaclient.RateSpacing {
		f.kept = append(f.kept, groupSample{at, g.Groups})
	}
}

func findGroup(groups []metaclient.Group, name string) *metaclient.Group {
	if i, ok := slices.BinarySearchFunc(groups, name, func(g metaclient.Group, name string) int { return strings.Compare(g.Name, name) }); ok {
		return &groups[i]
	}
	return nil
}

// predict sets the rates since an older sample, which is nil if there is none, and the resulting forecast.
func (r *GroupRate) predict(old *metaclient.Group, since time.Duration, retention map[string]metaclient.Retention, topics map[string]*TopicRate) {
	r.forecasts = make([]forecast, len(r.Group.Partitions))
	r.forecast = forecast{lossIn: -1}
	if old == nil {
		r.read, r.written = -1, -1
	}
	k := 0 // place in old, which is sorted in the same way
	for i := range r.Group.Partitions {
		p, f := &r.Group.Partitions[i], &r.forecasts[i]
		*f = forecast{read: -1, written: -1, left: metaclient.CaughtUpIn(p.Lag, p.BehindMs, -1, -1), lossIn: -1}
		for old != nil && k < len(old.Partitions) && before(&old.Partitions[k], p) {
			k++
		}
		if old == nil || k == len(old.Partitions) || before(p, &old.Partitions[k]) {
			continue
		}
		if o := &old.Partitions[k]; o.End >= 0 && p.End >= o.End && p.Next() >= o.Next() { // else the topic was replaced, or the group was reset
			f.read, f.written = float64(max(0, p.Progress()-o.Progress()))/since.Seconds(), float64(p.End-o.End)/since.Seconds()
			r.read, r.written = r.read+f.read, r.written+f.written
		}
		f.left = metaclient.CaughtUpIn(p.Lag, p.BehindMs, f.read, f.written)
		kept := time.Duration(-1)
		if limit, ok := retention[p.Topic]; ok {
			bytes, records := logSize(topics[p.Topic], p.Partition)
			kept = retentionAge(limit, f.written, bytes, records)
		}
		f.atRisk, f.lossIn = losses(p.Unread(), time.Duration(p.BehindMs)*time.Millisecond, f.read, kept)
		r.atRisk += f.atRisk
		if f.lossIn >= 0 && (r.lossIn < 0 || f.lossIn < r.lossIn) {
			r.lossIn = f.lossIn
		}
	}
	if r.LagError != "" || old != nil && old.LagError != "" { // the sums lack some partitions
		r.read, r.written = -1, -1
	}
	r.left = metaclient.CaughtUpIn(r.Lag, r.BehindMs, r.read, r.written)
	if r.LagError != "" {
		r.left = -1
	}
	if r.Lag > 0 && !r.CaughtUp() && !r.HasMembers() && r.read <= 0 { // nobody reads, however new the records are
		r.left = -1
		for i := range r.forecasts {
			if r.Group.Partitions[i].Unread() > 0 {
				r.forecasts[i].left = -1
			}
		}
	}
}

func before(a, b *metaclient.GroupPartition) bool {
	return a.Topic < b.Topic || a.Topic == b.Topic && a.Partition < b.Partition
}

// logSize returns the bytes and records of a partition's log, 0 if they are not known, as for a tiered log.
func logSize(t *TopicRate, partition int32) (bytes, records int64) {
	if i := int(partition); t != nil && !t.Tiered && i < len(t.Sizes) && i < len(t.Extents) {
		return t.Sizes[i], t.Extents[i].End - t.Extents[i].Start
	}
	return 0, 0
}
