package top

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/charmbracelet/x/ansi"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/tools/health"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
	"github.com/chronik-io/chronik/internal/tools/metaclient/logreader"
)

// largeGauges returns a sample of 1,000 topics with 10 partitions each, whose names are as long as Kafka allows.
func largeGauges(s int64) (status, topics Input) {
	st := &health.Status{State: health.Healthy, Controller: 1, Counts: health.Counts{Topics: 1000, Partitions: 10_000}}
	for id := range int32(3) {
		st.Nodes = append(st.Nodes, health.Node{ID: id + 1, State: health.Up, Address: fmt.Sprintf("broker-%d.%s.example.com:9092", id, strings.Repeat("kafka.", 20))})
	}
	g := []TopicGauge{}
	for i := range int64(1000) {
		t := TopicGauge{Name: fmt.Sprintf("%04d%s", i, strings.Repeat("-long-name", 24)), Partitions: 10, Sizes: make([]int64, 10), Extents: make([]metaclient.Extent, 10)}
		for p := range int32(10) {
			leader := p%3 + 1
			replicas := []int32{leader, leader%3 + 1, (leader+1)%3 + 1}
			st.Partitions = append(st.Partitions, health.Partition{Topic: t.Name, Partition: p, Leader: leader, Replicas: replicas, ISR: replicas})
			t.Extents[p].End = s * (i + 1)
			t.EndOffset += s * (i + 1)
		}
		t.Records = t.EndOffset
		g = append(g, t)
	}
	at := epoch.Add(time.Duration(s) * time.Second)
	return Input{At: at, Gauges: &Gauges{Status: st, Partitions: st.Partitions}}, Input{At: at, Gauges: &Gauges{Topics: g}}
}

// largeModel returns a model and a collector after samples of 10,000 partitions.
func largeModel() (*model, *collector) {
	c := newCollector("", true)
	for s := range int64(12) {
		status, topics := largeGauges(s)
		c.take(status)
		c.take(topics)
	}
	m := newModel("plain", false, screenTopics)
	m.width, m.height = 120, 32
	m.show(c.snapshot())
	return m, c
}

func TestManyPartitionsAndLongNames(t *testing.T) {
	m, _ := largeModel()
	if m.topicList.size() != 1000 || !strings.HasPrefix(m.topicList.current().Name, "0999") {
		t.Fatalf("%d topics, the first is %s", m.topicList.size(), m.topicList.current().Name)
	}
	for _, size := range [][2]int{{40, 10}, {80, 24}, {200, 60}} {
		m.width, m.height = size[0], size[1]
		for _, keys := range [][]string{{"1"}, {"2"}, {"3"}, {"end"}, {"enter"}, {"6"}} {
			press(m, keys...)
			lines := strings.Split(m.render(), "\n")
			if len(lines) != size[1] {
				t.Errorf("%d lines at %v after %v", len(lines), size, keys)
			}
			for _, l := range lines {
				if ansi.StringWidth(l) > size[0] {
					t.Errorf("%q is too wide at %v after %v", l, size, keys)
				}
			}
		}
	}
	press(m, "3", "end")
	if !strings.Contains(m.render(), "0000-long") || !strings.Contains(m.render(), m.currentMark()) {
		t.Errorf("the last topic is not shown:\n%s", m.render())
	}
}

func (m *model) currentMark() string { return newTheme("plain", true, false).glyphs.cursor + "0000" }

// BenchmarkSecond measures what one second costs with 10,000 partitions: one sample of each kind, and a frame for each.
func BenchmarkSecond(b *testing.B) {
	m, c := largeModel()
	b.ReportAllocs()
	s := int64(12)
	for b.Loop() {
		b.StopTimer()
		status, topics := largeGauges(s)
		s++
		b.StartTimer()
		for _, in := range []Input{status, topics} {
			c.take(in)
			m.show(c.snapshot())
			m.render()
		}
	}
}

// BenchmarkFrame measures a frame that shows 100 changes of the metadata, with 10,000 partitions.
func BenchmarkFrame(b *testing.B) {
	m, c := largeModel()
	m.width, m.height = 160, 50
	press(m, "1")
	e := logreader.Entry{Key: "config/topic/t", Type: "config_changed", Event: &metadata.ConfigChanged{Resource: metadata.ResourceTopic, Name: "t", Set: map[string]string{"retention.ms": "1"}}}
	b.ReportAllocs()
	for b.Loop() {
		entries := make([]LogInput, 100)
		for i := range entries {
			e.Offset++
			e.Time = c.now
			d := e
			entries[i] = LogInput{Offset: e.Offset, Time: e.Time, Key: e.Key, decoded: &d}
		}
		c.take(Input{At: c.now.Add(frameInterval), Log: &LogBatch{Start: 1, End: e.Offset + 1, Entries: entries}})
		m.show(c.snapshot())
		m.render()
	}
}

// The events that a filter selects are the same whether they are matched as they arrive or all at once.
func TestFilterFollowsTheEvents(t *testing.T) {
	c, m := newCollector("", true), newModel("plain", false, screenMetadata)
	typed(press(m, "/"), "offset:7$")
	next := map[string]int64{}
	for _, step := range []struct {
		cluster string
		events  int
	}{{"a", 5}, {"a", 9000}, {"a", 2345}, {"a", 0}, {"a", 2 * maxEvents}, {"b", 20}} {
		b := &LogBatch{Cluster: step.cluster}
		for range step.events {
			b.Entries = append(b.Entries, LogInput{Offset: next[b.Cluster], Kind: "noop"})
			next[b.Cluster]++
		}
		c.take(Input{Log: b})
		m.show(c.snapshot())
		if fresh := (&model{snap: m.snap, filter: m.filter}); !slices.Equal(m.events(), fresh.events()) {
			t.Fatalf("after %+v: %d events, want %d", step, len(m.events()), len(fresh.events()))
		}
	}
}
