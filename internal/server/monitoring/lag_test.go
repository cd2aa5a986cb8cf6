package monitoring

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/chronik-io/chronik/internal/cluster/broker"
	"github.com/chronik-io/chronik/internal/coordinator/group"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// positions implements Groups.
type positions []group.Position

func (p positions) HasGroups() bool { return len(p) > 0 }

func (p positions) Census() []group.Census { return nil }

func (p positions) Positions(_ *metadata.Image, visit func(*group.Position)) bool {
	for i := range p {
		visit(&p[i])
	}
	return true
}

// leaders implements Leaders. Nil fails.
type leaders map[uuid.UUID][]broker.Offsets

func (l leaders) Offsets(context.Context, *metadata.Image) (map[uuid.UUID][]broker.Offsets, error) {
	if l == nil {
		return nil, errors.New("cut off")
	}
	return l, nil
}

func (l lags) gather(t *testing.T, limits Limits) samples {
	t.Helper()
	return gather(t, func(ch chan<- prometheus.Metric) { l.collect(ch, limits) })
}

func TestLag(t *testing.T) {
	c := newCluster(t)
	up, down := c.topic("up", 4, 1), c.topic("down", 2, 2)
	known := broker.Offsets{Start: 10, End: 100, Known: true}
	offsets := leaders{up.ID: {known, known, known, known}, down.ID: {known, {}}}
	groups := positions{{Group: "g", Members: 2, Topics: []group.TopicPosition{
		// within the log, before its start, after its end, and none
		{Topic: up, Offsets: []group.Committed{{Partition: 0, Offset: 95}, {Partition: 1, Offset: 3}, {Partition: 2, Offset: 500}}},
		{Topic: down, Offsets: []group.Committed{{Partition: 0, Offset: 100}, {Partition: 1, Offset: 5}}},
	}}}
	measureLags(c.im, groups, offsets).gather(t, Limits{5, 5}).expect(t, "group_",
		samples{"lag_records g up": 5 + 90 + 0 + 90, "lag_unknown_partitions g": 1, "members g": 2, "lag_complete": 1})
	measureLags(c.im, groups, offsets).gather(t, Limits{}).expect(t, "group_",
		samples{"lag_unknown_partitions (other)": 1, "members (other)": 2, "lag_complete": 1})
	measureLags(c.im, groups, leaders(nil)).gather(t, Limits{5, 5}).expect(t, "group_", samples{"lag_complete": 0})
	measureLags(c.im, positions{}, leaders(nil)).gather(t, Limits{5, 5}).expect(t, "group_", samples{"lag_complete": 1})
}

func TestGroupsOverTheLimitAreSummed(t *testing.T) {
	one := func(records int64) []topicLag { return []topicLag{{"t", lag{records: records}}} }
	l := lags{groups: []groupLag{{"abandoned", 0, 1, one(1)}, {"also", 0, 2, one(2)}, {"died", 0, 9, one(4)}, {"running", 1, 0, one(8)}}}
	got := l.gather(t, Limits{Topics: 1, Groups: 2})
	got.expect(t, "group_lag_records", samples{"running t": 8, "died t": 4, "(other) (other)": 3})
	got.expect(t, "metrics_unnamed_groups", samples{"": 2})
	l.gather(t, Limits{Groups: 1}).expect(t, "group_lag_records", samples{"running (other)": 8, "(other) (other)": 7})

	wide, want := groupLag{name: "g"}, samples{"g (other)": 5}
	for i := range topicsPerGroup + 5 {
		name := fmt.Sprintf("t%03d", i)
		if wide.topics = append(wide.topics, topicLag{name, lag{records: 1}}); i < topicsPerGroup {
			want["g "+name] = 1
		}
	}
	lags{groups: []groupLag{wide}}.gather(t, Limits{1000, 1000}).expect(t, "group_lag_records", want)
}

func TestEveryGroupGetsALabelOfItsOwn(t *testing.T) {
	long := strings.Repeat("é", 10_000)
	names := []string{"", `""`, other, `"(other)"`, "\xff", "\xfe", `\xff`, `"\xff"`, "\ufffd", "a\nb", "\x1b[2J", "grüße", long + "1", long + "2", groupLabel(long + "1")}
	var l lags
	for _, name := range names {
		l.groups = append(l.groups, groupLag{name: name, members: 1})
		if label := groupLabel(name); len(label) > 5*maxLabelBytes || strings.ContainsAny(label, "\n\x1b") {
			t.Errorf("label %q", label)
		}
	}
	l.groups = append(l.groups, groupLag{name: "over the limit"})
	if got := l.gather(t, Limits{Groups: len(names)}); got["group_members grüße"] != 1 || got[`group_members "\xff"`] != 1 {
		t.Errorf("got %v", got)
	}
}

// While a measurement hangs, scrapes neither hang nor start further ones.
func TestHungMeasurement(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m lagMeter
		var started atomic.Int32
		disk := make(chan struct{})
		measure := func() lags {
			started.Add(1)
			<-disk
			return lags{complete: true}
		}
		began := time.Now()
		for range 3 {
			if m.start(measure).wait().complete {
				t.Error("complete while it hangs")
			}
		}
		if took := time.Since(began); took != lagWithin || started.Load() != 1 {
			t.Errorf("%d measurements, and scrapes waited for %v", started.Load(), took)
		}
		close(disk)
		synctest.Wait()
		if !m.start(measure).wait().complete {
			t.Error("incomplete afterwards")
		}
	})
}

func TestGroupsOfAllTypes(t *testing.T) {
	l := lags{census: []group.Census{{Kind: group.KindConsumer, Groups: map[string]int{"Stable": 3, "Empty": 0}, Members: 7, Rebalances: 9}}}
	got := l.gather(t, Limits{Topics: 1, Groups: 1})
	got.expect(t, "coordinator_", samples{"groups Stable consumer": 3, "groups Empty consumer": 0,
		"members consumer": 7, "rebalances_total consumer": 9})
}
