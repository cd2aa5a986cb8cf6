package top

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	tea "charm.land/bubbletea/v2"
	"github.com/charmbracelet/x/ansi"
	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/testkit/rounds"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/health"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
	"github.com/chronik-io/chronik/internal/tools/metaclient/logreader"
	"github.com/chronik-io/chronik/internal/uuid"
)

var update = flag.Bool("update", false, "rewrite goldens")

var epoch = time.Date(2026, 1, 2, 15, 4, 0, 0, time.UTC)

// history returns the metadata log of a cluster with three nodes, of which node 3 fails.
func history() []metadata.Event {
	disk := func(n byte) uuid.UUID { return uuid.UUID{0: 0xd, 15: n} }
	orders, payments := uuid.UUID{0: 1, 15: 1}, uuid.UUID{0: 1, 15: 2}
	voters := []metadata.Voter{{NodeID: 1, DiskID: disk(1)}, {NodeID: 2, DiskID: disk(2)}, {NodeID: 3, DiskID: disk(3)}}
	part := func(ids ...int32) metadata.PartitionState {
		return metadata.PartitionState{Replicas: ids, ISR: ids, Leader: ids[0]}
	}
	events := []metadata.Event{&metadata.VotersChanged{Voters: voters}, &metadata.ClusterFounded{ClusterID: "k3Jx", Founders: voters, TimestampMs: epoch.UnixMilli()}}
	for n := range int32(3) {
		events = append(events, &metadata.BrokerRegistered{BrokerID: n + 1, BrokerEpoch: int64(n) + 2, Incarnation: uuid.UUID{0: 0xb, 15: byte(n)}, DiskID: disk(byte(n + 1)),
			Endpoints: []metadata.Endpoint{{Listener: metadata.ListenerKafka, Host: "10.0.0.1", Port: 9092 + n}}, Rack: fmt.Sprintf("r%d", n+1)})
	}
	return append(events,
		&metadata.TopicCreated{Name: "orders", TopicID: orders, TimestampMs: epoch.Add(5 * time.Second).UnixMilli(), Partitions: []metadata.PartitionState{part(1, 2, 3), part(2, 3, 1), part(3, 1, 2)}},
		&metadata.TopicCreated{Name: "payments", TopicID: payments, TimestampMs: epoch.Add(6 * time.Second).UnixMilli(), Partitions: []metadata.PartitionState{part(2, 3, 1)}},
		&metadata.ConfigChanged{Resource: metadata.ResourceTopic, Name: "orders", Set: map[string]string{"retention.ms": "86400000"}},
		&metadata.ProducerIDsAllocated{BrokerID: 1, BrokerEpoch: 2, First: 0, Next: 1000},
		&metadata.BrokerFenced{BrokerID: 3, BrokerEpoch: 4},
		&metadata.SetLeader{Name: "orders", TopicID: orders, Partition: 2, Leader: 1, ISR: []int32{1, 2}, LeaderEpoch: 1, PartitionEpoch: 1},
		&metadata.UpdateISR{Name: "orders", TopicID: orders, Partition: 0, ISR: []int32{1, 2}, BrokerEpochs: []int64{2, 3}, PartitionEpoch: 1},
		&metadata.UpdateISR{Name: "orders", TopicID: orders, Partition: 1, ISR: []int32{2, 1}, BrokerEpochs: []int64{3, 2}, PartitionEpoch: 1},
	)
}

// inputs returns what a live source would have sent: gauges each second, and the log, whose last entries are received live.
func inputs() []Input {
	out := []Input{{Header: &FileHeader{recordingFormat, recordingVersion, "10.0.0.1:9092"}}}
	events := history()
	batch := func(at time.Time, from, to int, end int64) {
		b := &LogBatch{End: end}
		for i := from; i < to; i++ {
			in := LogInput{Offset: int64(i), Epoch: 7, Key: events[i].Key(), Kind: "event", Value: metadata.AppendEvent(nil, events[i])}
			if ms := logreader.EventTimeMs(events[i]); ms > 0 {
				in.Time = time.UnixMilli(ms).UTC()
			}
			b.Entries = append(b.Entries, in)
		}
		out = append(out, Input{At: at, Log: b})
	}
	batch(epoch.Add(10*time.Second), 0, 9, 9)
	for s := range 30 {
		at := epoch.Add(time.Duration(10+s) * time.Second)
		out = append(out, Input{At: at, Gauges: gaugesAt(s)})
		out = append(out, Input{At: at, Gauges: latenciesAt(int64(s))})
		if s%5 == 0 {
			out = append(out, Input{At: at, Gauges: groupsAt(int64(s))})
		}
		if s == 20 {
			batch(at, 9, 13, 9)
		}
	}
	return out
}

func gaugesAt(s int) *Gauges {
	node := func(id int32, state health.NodeState, role string, lag int64) health.Node {
		n := health.Node{ID: id, State: state, Role: role, Rack: fmt.Sprintf("r%d", id), Address: fmt.Sprintf("10.0.0.1:%d", 9091+id), RTTMs: 0.2 * float64(id), MetadataOffset: 13 - lag, MetadataLag: lag,
			Leaders: 2, Replicas: 4, UsedBytes: 3 << 30, FreeBytes: 80 << 30, TotalBytes: 100 << 30, MinFreeBytes: 1 << 30, UptimeMs: int64(id) * 7_000_000, Version: "v0.9.0"}
		return n
	}
	st := &health.Status{ClusterID: "k3Jx", State: health.Healthy, Tolerates: 1, Controller: 1, Quorum: &health.Quorum{Leader: 1, Epoch: 7, HighWatermark: 13, Voters: []int32{1, 2, 3}},
		Counts: health.Counts{Topics: 2, Partitions: 4, Replicas: 12}, Findings: []health.Finding{}}
	st.Nodes = []health.Node{node(1, health.Up, "controller", 0), node(2, health.Up, "voter", 0), node(3, health.Up, "voter", 0)}
	st.Nodes[1].FreeBytes = 12 << 30
	st.Operations = []health.Operation{{ID: 12, Kind: "remove-node", Node: 1, State: "running", PlannedBytes: 20 << 30, DoneBytes: int64(10+s/10) << 30, BytesPerSecond: 120 << 20, LeftMs: 68_000, Moving: 5, Waiting: 31}}
	if s >= 20 {
		st.State, st.Tolerates = health.Degraded, 0
		st.Counts.UnderReplicated = 4
		st.Nodes[2] = node(3, health.Unreachable, "voter", 4)
		st.Nodes[2].RTTMs = -1
		st.Findings = append(st.Findings, health.Finding{Severity: health.Degraded, Nodes: []int32{3}, Text: "node 3 at 10.0.0.1:9094 does not answer: connection refused"})
	}
	records := int64(1_000_000 + 48_000*s + 900*(s%7)*(s%7))
	return &Gauges{Status: st, Partitions: partitionsAt(s), Topics: []TopicGauge{{Name: "__consumer_offsets", Internal: true, Partitions: 50, Records: 10, EndOffset: 10, Bytes: 900},
		{Name: "orders", Partitions: 3, Records: records, EndOffset: records, Bytes: 3 * records, Sizes: []int64{records, records, records},
			Extents: []metaclient.Extent{{End: records / 2}, {End: records / 4}, {End: records - records/2 - records/4}}},
		{Name: "payments", Partitions: 1, Records: 77, EndOffset: 77, Bytes: 7000, Sizes: []int64{7000}, Extents: []metaclient.Extent{{Start: 0, End: 77}}}},
		Lagging: []ReplicaGauge{{Topic: "orders", Partition: 1, Node: 1, Behind: 12_345}}}
}

// groupsAt returns three groups: one catches up, one is too slow for the retention, and one has stopped.
func groupsAt(s int64) *Gauges {
	group := func(name, state string, end, committed, behindMs int64, members int) metaclient.Group {
		lag := end - committed
		types := map[string]metaclient.GroupType{"audit": metaclient.ClassicGroup, "billing": metaclient.ConsumerGroup, "search": metaclient.ShareGroup}
		return metaclient.Group{GroupDetails: metaclient.GroupDetails{Type: types[name]}, Name: name, State: state, Protocol: "consumer", Lag: lag, BehindMs: behindMs, Members: make([]metaclient.GroupMember, members),
			Partitions: []metaclient.GroupPartition{{Topic: "orders", Committed: committed, End: end, Lag: lag, BehindMs: behindMs, ClientID: name + "-1", Host: "10.0.1.7"}}}
	}
	end := 1_000_000 + 12_000*s
	audit := group("audit", "Empty", end, 400_000, 12*3_600_000, 0)
	audit.Partitions[0].ClientID, audit.Partitions[0].Host = "", ""
	return &Gauges{Groups: &GroupGauges{Retention: map[string]metaclient.Retention{"orders": {Ms: 86_400_000, Bytes: -1}},
		Groups: []metaclient.Group{audit, group("billing", "Stable", end, 700_000+20_000*s, 25_000, 2), group("search", "Stable", end, 200_000+4*s, 20*3_600_000, 1)}},
		Transactions: []metaclient.Transaction{{ID: "payments-1", State: "Ongoing", ProducerID: 4000, Coordinator: 1, OpenMs: 190_000, Partitions: []metaclient.TransactionPartition{{Topic: "payments"}}},
			{State: "Hanging", ProducerID: 4017, Coordinator: -1, OpenMs: 80_000, Partitions: []metaclient.TransactionPartition{{Topic: "orders", Partition: 2}}}}}
}

// latenciesAt returns the latencies of three nodes, of which node 2 has a slow disk from 20 seconds on, and node 3 reports none then.
func latenciesAt(s int64) *Gauges {
	g := &Gauges{Latencies: []NodeLatencies{}}
	for id := range int32(3) {
		if id == 2 && s >= 20 {
			continue
		}
		slow := int64(0)
		if id == 1 {
			slow = 40 * max(0, s-20)
		}
		of := func(name string, us, perSecond int64) chronikapi.Latency {
			return chronikapi.Latency{Name: name, Buckets: []chronikapi.LatencyBucket{{UpToUs: us, Count: s * perSecond}, {UpToUs: 3 * us, Count: s*perSecond/20 + 1}, {UpToUs: 90_000, Count: 1 + slow}}}
		}
		g.Latencies = append(g.Latencies, NodeLatencies{id + 1, []chronikapi.Latency{of(chronikapi.LatencyProduce, 1500, 900), of(chronikapi.LatencyFetch, 300, 400), of(chronikapi.LatencyCommit, 1700, 3), of(chronikapi.LatencySync, 800, 700)}})
	}
	return g
}

// partitionsAt returns the partitions, of which some have lost a replica after 20 seconds.
func partitionsAt(s int) []health.Partition {
	var out []health.Partition
	for _, p := range []health.Partition{{Topic: "__consumer_offsets", Internal: true, Leader: 1, Replicas: []int32{1, 2, 3}}, {Topic: "orders", Leader: 1, Replicas: []int32{1, 2, 3}},
		{Topic: "orders", Partition: 1, Leader: 2, Replicas: []int32{2, 3, 1}}, {Topic: "orders", Partition: 2, Leader: 3, Replicas: []int32{3, 1, 2}}, {Topic: "payments", Leader: 2, Replicas: []int32{2, 3, 1}}} {
		p.ISR = p.Replicas
		if s >= 20 && p.Topic == "orders" {
			switch p.Partition {
			case 0:
				p.ISR = []int32{1, 2}
			case 1:
				p.ISR = []int32{2}
			}
		}
		p.Assess(func(id int32) bool { return s < 20 || id != 3 }, 1)
		out = append(out, p)
	}
	return out
}

// testModel returns a model after all inputs.
func testModel(w, h int) *model {
	c := newCollector("", true)
	for _, in := range inputs() {
		c.take(in)
	}
	m := newModel("plain", false, screenOverview)
	m.width, m.height = w, h
	m.show(c.snapshot())
	return m
}

func press(m *model, keys ...string) *model {
	for _, k := range keys {
		text := k
		if len([]rune(k)) > 1 && k != "space" {
			text = ""
		}
		if k == "space" {
			text = " "
		}
		m.key(k, text)
	}
	return m
}

func typed(m *model, s string) *model {
	for _, r := range s {
		press(m, string(r))
	}
	return press(m, "enter")
}

func golden(t *testing.T, name, got string) {
	t.Helper()
	path := filepath.Join("testdata", name+".golden")
	if *update {
		if err := os.MkdirAll("testdata", 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(got+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if got+"\n" != string(want) {
		t.Errorf("%s differs (run with -update to accept):\n--- got\n%s\n--- want\n%s", name, got, want)
	}
}

var sizes = [][2]int{{39, 9}, {80, 24}, {120, 32}, {200, 60}}

func TestViewsMatchGoldens(t *testing.T) {
	for _, s := range sizes {
		size := fmt.Sprintf("%dx%d", s[0], s[1])
		golden(t, "overview-"+size, testModel(s[0], s[1]).render())
		for _, screen := range screens[1:] {
			golden(t, screen.name+"-"+size, press(testModel(s[0], s[1]), fmt.Sprint(int(screen.screen))).render())
		}
	}
	for _, s := range [][2]int{{60, 20}, {80, 24}, {120, 32}, {200, 60}} {
		golden(t, fmt.Sprintf("topic-%dx%d", s[0], s[1]), press(testModel(s[0], s[1]), "3", "enter", "down").render())
		golden(t, fmt.Sprintf("group-%dx%d", s[0], s[1]), press(testModel(s[0], s[1]), "4", "enter").render())
	}
	golden(t, "overview-60x20", testModel(60, 20).render())
	golden(t, "help-80x24", press(testModel(80, 24), "?").render())
	golden(t, "help-120x32", press(testModel(120, 32), "3", "?").render())
	golden(t, "nodes-as-of-120x32", press(testModel(120, 32), "5", "home", "pgdown", "enter", "2").render())
	golden(t, "topics-as-of-120x32", press(testModel(120, 32), "5", "home", "pgdown", "enter", "3", "enter").render())
	golden(t, "as-of-120x32", press(testModel(120, 32), "5", "home", "down", "down", "down", "enter").render())
	golden(t, "metadata-command-120x32", press(testModel(120, 32), "5", "[", "!").render())
	ascii := press(testModel(120, 32), "5")
	ascii.ascii = true
	golden(t, "metadata-ascii-120x32", ascii.render())

	waiting := newModel("plain", false, screenOverview)
	waiting.width, waiting.height = 80, 24
	waiting.snap.Target = "10.0.0.1:9092"
	golden(t, "connecting-80x24", waiting.render())
}

func TestDisconnectedKeepsTheLastData(t *testing.T) {
	c := newCollector("", true)
	for _, in := range inputs() {
		c.take(in)
	}
	c.take(Input{At: c.now.Add(12 * time.Second), Trouble: &Trouble{Part: partCluster, Text: "cannot reach the cluster: connection refused"}})
	m := newModel("plain", false, screenOverview)
	m.width, m.height = 120, 32
	m.show(c.snapshot())
	got := m.render()
	for _, want := range []string{"stale 12s", "connection refused", "orders", "NODES"} {
		if !strings.Contains(got, want) {
			t.Errorf("%q is missing in\n%s", want, got)
		}
	}
}

// TestEverySizeFits renders random sizes, screens, states and themes. The result must fit into the window.
func TestEverySizeFits(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	keys := []string{"1", "2", "3", "4", "c", "5", "6", "7", "u", "?", "esc", "d", "[", "]", "up", "pgdown", "home", "enter", "h", "0", "t", "!", "space", "s", "S", "J", "f", "tab", "end", "r", "w", "b"}
	for range rounds.Of(3000) {
		w, h := 1+r.IntN(240), 1+r.IntN(80)
		m := testModelShared()
		m.width, m.height, m.themeName, m.ascii = w, h, themeNames[r.IntN(len(themeNames))], r.IntN(3) == 0
		for range r.IntN(6) {
			press(m, keys[r.IntN(len(keys))])
		}
		lines := strings.Split(m.render(), "\n")
		if len(lines) > h {
			t.Fatalf("%d lines at %dx%d", len(lines), w, h)
		}
		for i, l := range lines {
			if n := ansi.StringWidth(l); n > w {
				t.Fatalf("line %d has %d columns at %dx%d: %q", i, n, w, h, l)
			}
			if m.ascii && w >= minWidth && h >= minHeight {
				for _, c := range ansi.Strip(l) {
					if c > 126 {
						t.Fatalf("%q in the ASCII line %q", c, l)
					}
				}
			}
		}
	}
}

var sharedSnapshot *Snapshot

// testModelShared returns a new model with a shared snapshot. Sharing is safe because snapshots are immutable.
func testModelShared() *model {
	if sharedSnapshot == nil {
		sharedSnapshot = testModel(80, 24).snap
	}
	m := newModel("plain", false, screenOverview)
	m.width, m.height = 80, 24
	m.show(sharedSnapshot)
	return m
}

func TestThemesSayTheSameWords(t *testing.T) {
	for _, screen := range screens {
		want := ""
		for _, name := range append([]string{"plain"}, themeNames...) {
			m := press(testModel(120, 32), fmt.Sprint(int(screen.screen)))
			m.themeName = name
			var lines []string
			for _, l := range strings.Split(ansi.Strip(m.render()), "\n") {
				lines = append(lines, strings.TrimRight(l, " "))
			}
			got := strings.Join(lines, "\n")
			if want == "" {
				want = got
			}
			if got != want {
				t.Errorf("theme %s says something else:\n%s\n---\n%s", name, got, want)
			}
		}
	}
}

func TestKeys(t *testing.T) {
	cases := []struct {
		name string
		keys []string
		want func(m *model) bool
	}{
		{"screens", []string{"5"}, func(m *model) bool { return m.screen == screenMetadata }},
		{"tab", []string{"tab"}, func(m *model) bool { return m.screen == screenNodes }},
		{"shift+tab", []string{"shift+tab"}, func(m *model) bool { return m.screen == screens[len(screens)-1].screen }},
		{"select a node", []string{"2", "down"}, func(m *model) bool { return m.nodeList.current().ID == 2 }},
		{"last node", []string{"2", "end"}, func(m *model) bool { return m.nodeList.current().ID == 3 }},
		{"selection follows its row", []string{"2", "end", "S"}, func(m *model) bool { return m.nodeList.current().ID == 3 && m.nodeList.at() == 0 }},
		{"the first row stays selected", []string{"2", "S"}, func(m *model) bool { return m.nodeList.current().ID == 3 }},
		{"nodes by disk", []string{"2", "s"}, func(m *model) bool { return m.nodeList.current().ID == 2 }},
		{"command of an operation", []string{"2"}, func(m *model) bool { return m.commandLine() == "chronikctl operation watch 12 -b 10.0.0.1:9092" }},
		{"command of a node", []string{"2", "down"}, func(m *model) bool { return m.commandLine() == "chronikctl status --can-stop 2 -b 10.0.0.1:9092" }},
		{"nodes of the past", []string{"5", "home", "down", "down", "enter", "2"}, func(m *model) bool { return m.nodeList.size() == 1 }},
		{"newest is selected", nil, func(m *model) bool { return m.cursor == 12 && m.follow }},
		{"step back stops following", []string{"["}, func(m *model) bool { return m.cursor == 11 && !m.follow }},
		{"step forward at the end stays", []string{"]"}, func(m *model) bool { return m.cursor == 12 }},
		{"home", []string{"5", "home"}, func(m *model) bool { return m.cursor == 0 }},
		{"end follows again", []string{"5", "home", "end"}, func(m *model) bool { return m.cursor == 12 && m.follow }},
		{"page", []string{"5", "pgup"}, func(m *model) bool { return m.cursor == 4 }},
		{"as of", []string{"5", "[", "enter"}, func(m *model) bool { return m.asOf == 11 && m.screen == screenOverview }},
		{"as of moves with steps", []string{"5", "[", "enter", "["}, func(m *model) bool { return m.asOf == 10 }},
		{"back to live", []string{"5", "[", "enter", "0"}, func(m *model) bool { return m.asOf == -1 && m.follow && m.cursor == 12 }},
		{"escape returns from time travel", []string{"5", "[", "enter", "esc"}, func(m *model) bool { return m.asOf == -1 }},
		{"history", []string{"5", "h"}, func(m *model) bool { return len(m.events()) == 5 }},
		{"history and back", []string{"5", "h", "esc"}, func(m *model) bool { return len(m.events()) == 13 }},
		{"diff", []string{"5", "d"}, func(m *model) bool { return !m.diff }},
		{"diff is of the other screen", []string{"d"}, func(m *model) bool { return m.diff }},
		{"pause", []string{"space"}, func(m *model) bool { return m.paused }},
		{"theme", []string{"t"}, func(m *model) bool { return m.themeName == "auto" }},
		{"help and another key", []string{"?", "5"}, func(m *model) bool { return !m.help && m.screen == screenMetadata }},
		{"sort", []string{"s", "s", "S"}, func(m *model) bool { return m.topicList.sort == 2 && m.topicList.reversed }},
		{"open a topic", []string{"3", "end", "enter"}, func(m *model) bool { return m.item == "payments" && m.partitionList.size() == 1 }},
		{"and return", []string{"3", "end", "enter", "esc"}, func(m *model) bool { return m.item == "" && m.topicList.current().Name == "payments" }},
		{"history of a topic", []string{"3", "enter", "enter"}, func(m *model) bool { return m.screen == screenMetadata && len(m.events()) == 5 }},
		{"and return twice", []string{"3", "enter", "enter", "esc"}, func(m *model) bool { return m.screen == screenTopics && m.item == "orders" && m.filter.empty() }},
		{"a digit forgets the way", []string{"3", "enter", "3", "esc"}, func(m *model) bool { return m.screen == screenTopics && m.item == "" }},
		{"groups of a topic", []string{"3", "enter", "c"}, func(m *model) bool { return m.screen == screenGroups && m.groupList.size() == 3 }},
		{"groups of a type", []string{"4", "/", "t", "y", "p", "e", ":", "s", "h", "enter"}, func(m *model) bool { return m.groupList.size() == 1 }},
		{"groups of another topic", []string{"3", "end", "c"}, func(m *model) bool { return m.screen == screenGroups && m.groupList.size() == 0 }},
		{"open a group", []string{"4", "end", "enter"}, func(m *model) bool { return m.item == "billing" && m.positionList.size() == 1 }},
		{"leave a group", []string{"3", "enter", "c", "enter", "esc", "esc"}, func(m *model) bool { return m.screen == screenTopics && m.item == "orders" }},
		{"command of a group", []string{"4", "end"}, func(m *model) bool { return m.commandLine() == "chronikctl group describe billing -b 10.0.0.1:9092" }},
		{"slowest node", []string{"6", "s"}, func(m *model) bool { return m.latencyList.current().ID == 2 }},
		{"topics by health", []string{"3", "s", "s"}, func(m *model) bool { return m.topicList.current().worst == offline }},
		{"topics of the past", []string{"5", "home", "pgdown", "enter", "3"}, func(m *model) bool { return m.topicList.size() == 2 && m.topicList.rows[0].Rate < 0 }},
		{"command of a topic", []string{"3", "end"}, func(m *model) bool { return m.commandLine() == "chronikctl topic describe payments -b 10.0.0.1:9092" }},
		{"command of a partition", []string{"3", "enter"}, func(m *model) bool { return m.commandLine() == "chronikctl partition status orders -b 10.0.0.1:9092" }},
		{"command", []string{"5", "!"}, func(m *model) bool {
			return m.commandLine() == "chronikctl metadata tail --from 12 --entity partition/orders/1 --diff -b 10.0.0.1:9092"
		}},
		{"undo", []string{"5", "!"}, func(m *model) bool {
			e := *m.selected()
			e.Author = metadata.Author{Principal: "User:anna"}
			m.snap.Events[m.cursor] = e
			return m.commandLine() == "chronikctl cluster rollback --undo 12 -b 10.0.0.1:9092"
		}},
		{"keys go to the prompt", []string{"/", "q", "5"}, func(m *model) bool { return m.input == "q5" && m.screen == screenOverview }},
		{"prompt edits", []string{"/", "a", "b", "backspace"}, func(m *model) bool { return m.input == "a" }},
		{"prompt closes", []string{"/", "a", "esc"}, func(m *model) bool { return m.prompt == promptNone && m.filter.empty() }},
	}
	for _, c := range cases {
		if m := press(testModel(80, 24), c.keys...); !c.want(m) {
			t.Errorf("%s: %v gave cursor %d follow %v as of %d screen %d input %q events %d", c.name, c.keys, m.cursor, m.follow, m.asOf, m.screen, m.input, len(m.events()))
		}
	}
	if cmd := testModel(80, 24).key("q", "q"); cmd == nil {
		t.Error("q does not quit")
	}
}

func TestPauseHoldsTheFrame(t *testing.T) {
	m := press(testModel(80, 24), "space")
	before := m.snap
	m.Update(SnapshotMsg{&Snapshot{Target: "new", HashOffset: -1}})
	if m.snap != before {
		t.Error("a paused screen has changed")
	}
	if press(m, "space"); m.snap.Target != "new" {
		t.Error("resuming did not show the latest snapshot")
	}
}

func TestGoTo(t *testing.T) {
	for input, want := range map[string]int64{"3": 3, "15:04:05": 5, "-34s": 5, "999": 12, "1,000": 12} {
		m := typed(press(testModel(120, 32), "5", "@"), input)
		if m.cursor != want || m.prompt != promptNone {
			t.Errorf("@%s: offset %d, want %d (%s)", input, m.cursor, want, m.notice)
		}
	}
	for _, input := range []string{"nonsense", "-5h"} {
		if m := typed(press(testModel(120, 32), "@"), input); m.notice == "" || m.prompt != promptGoto {
			t.Errorf("@%s was accepted", input)
		}
	}
}

func TestFilter(t *testing.T) {
	for text, want := range map[string]int{"": 13, "topic": 3, "!topic": 10, "type:UpdateIsr": 2, "entity:orders !type:Isr": 3, "what:LED": 1, "broker/[12]": 2, "offset:^1[0-2]$": 3, "nothing-at-all": 0} {
		f, err := parseFilter(text)
		if err != nil {
			t.Errorf("%q: %v", text, err)
			continue
		}
		n := 0
		for _, e := range testModelShared().snap.Events {
			if f.match(e) {
				n++
			}
		}
		if n != want {
			t.Errorf("%q lets %d events through, want %d", text, n, want)
		}
	}
	for _, bad := range []string{"(", "tpye:x"} {
		if _, err := parseFilter(bad); err == nil {
			t.Errorf("%q was accepted", bad)
		}
	}
}

// The images around an event are the same whether they are kept or built again.
func TestImagesAroundEvents(t *testing.T) {
	c := newCollector("x", false)
	for _, in := range inputs() {
		c.take(in)
	}
	b := &LogBatch{}
	for o := int64(13); o < 13+3*foldEvery; o++ {
		ev := &metadata.ConfigChanged{Resource: metadata.ResourceTopic, Name: "orders", Set: map[string]string{"retention.ms": fmt.Sprint(o)}}
		b.Entries = append(b.Entries, LogInput{Offset: o, Key: ev.Key(), Kind: "event", Value: metadata.AppendEvent(nil, ev)})
	}
	c.take(Input{Log: b})
	s, fold, kept := c.snapshot(), logreader.NewFold(0), 0
	for i := range s.Events {
		e := &s.Events[i]
		if e.before != nil {
			kept++
		}
		want := fold.Apply(e.Entry)
		if before, after := s.around(e); before.Hash() != want.Before.Hash() || after.Hash() != want.After.Hash() || after.Offset() != e.Offset {
			t.Errorf("event %d: images at %d and %d", e.Offset, before.Offset(), after.Offset())
		}
	}
	if kept != len(s.Events)/foldEvery+1 || s.FoldErr != "" {
		t.Errorf("%d of %d events have an image; %s", kept, len(s.Events), s.FoldErr)
	}
}

// TestRingIsBoundedAndCounts floods the collector. Memory stays bounded, dropped events are counted, and older snapshots do not change.
func TestRingIsBoundedAndCounts(t *testing.T) {
	c := newCollector("x", false)
	for _, in := range inputs() {
		c.take(in)
	}
	old := c.snapshot()
	first, n := old.Events[0], len(old.Events)
	for i := range int64(3) {
		b := &LogBatch{}
		for j := range int64(5000) {
			b.Entries = append(b.Entries, LogInput{Offset: 13 + i*5000 + j, Kind: "noop"})
		}
		c.take(Input{At: epoch.Add(time.Hour), Log: b})
	}
	s := c.snapshot()
	if n := len(s.Events); n > maxEvents || n <= maxEvents-foldEvery || s.Dropped != int64(13+15_000-n) || s.FoldErr != "" || s.Image.Offset() != 15_012 {
		t.Errorf("%d events, %d dropped, %q", len(s.Events), s.Dropped, s.FoldErr)
	}
	if len(old.Events) != n || old.Events[0].Offset != first.Offset || old.Events[0].Key != first.Key {
		t.Error("an older snapshot has changed")
	}
	m := newModel("plain", false, screenMetadata)
	m.width, m.height = 120, 32
	m.show(s)
	if !strings.Contains(m.render(), "dropped "+cli.Count(s.Dropped)) {
		t.Error("the number of dropped events is not shown")
	}
	c.take(Input{Log: &LogBatch{Entries: []LogInput{{Offset: 20, Kind: "noop"}}}})
	if got := c.snapshot(); len(got.Events) != len(s.Events) {
		t.Error("an entry that was read twice is shown twice")
	}
}

// TestRecordingShowsTheSameAgain records inputs and replays them.
func TestRecordingShowsTheSameAgain(t *testing.T) {
	var file bytes.Buffer
	in := make(chan Input)
	out := recordTo(&file, "10.0.0.1:9092", in, func(err error) { t.Error(err) })
	go func() {
		for _, i := range inputs()[1:] {
			in <- i
		}
		close(in)
	}()
	live := newCollector("10.0.0.1:9092", true)
	for i := range out {
		live.take(i)
	}
	h, next, err := readRecording(bytes.NewReader(file.Bytes()))
	if err != nil || h.Target != "10.0.0.1:9092" {
		t.Fatal(h, err)
	}
	again := newCollector(h.Target, true)
	ch := make(chan Input, inputBound)
	go func() {
		defer close(ch)
		if err := replay(t.Context(), next, 0, ch); err != nil {
			t.Error(err)
		}
	}()
	for i := range ch {
		again.take(i)
	}
	for _, keys := range [][]string{{"1"}, {"2"}, {"3"}, {"3", "enter", "down"}, {"4"}, {"4", "enter"}, {"5"}, {"6"}} {
		a, b := newModel("plain", false, screenOverview), newModel("plain", false, screenOverview)
		for m, c := range map[*model]*collector{a: live, b: again} {
			m.width, m.height = 120, 32
			m.show(c.snapshot())
			press(m, keys...)
		}
		if a.render() != b.render() || keys[0] == "5" && !strings.Contains(a.render(), "UpdateIsr") {
			t.Errorf("the replay differs after %v:\n%s\n---\n%s", keys, a.render(), b.render())
		}
	}
	for name, text := range map[string]string{"empty": "", "other": "{}\n", "version": `{"header":{"format":"chronik-top","version":9}}`, "garbage": "x"} {
		if _, _, err := readRecording(strings.NewReader(text)); err == nil {
			t.Errorf("%s was accepted", name)
		}
	}
	_, next, _ = readRecording(strings.NewReader(`{"header":{"format":"chronik-top","version":1}}` + "\nbroken\n"))
	if _, err := next(); err == nil || errors.Is(err, io.EOF) {
		t.Errorf("a broken line: %v", err)
	}
}

// TestProgramOnAReplay runs the real program on a recording, with keys from a pipe.
func TestProgramOnAReplay(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	pr, pw := io.Pipe()
	var out bytes.Buffer
	m := newModel("mono", false, screenOverview)
	p := tea.NewProgram(m, tea.WithContext(ctx), tea.WithInput(pr), tea.WithOutput(&out), tea.WithoutSignalHandler(), tea.WithWindowSize(120, 32))
	ch := make(chan Input, 100)
	for _, in := range inputs() {
		ch <- in
	}
	close(ch)
	go func() {
		newCollector("", true).run(ctx, ch, time.Now, func(s *Snapshot) { p.Send(SnapshotMsg{s}) })
		for _, k := range "5[q" {
			fmt.Fprintf(pw, "%c", k)
			time.Sleep(150 * time.Millisecond)
		}
	}()
	final, err := p.Run()
	if err != nil {
		t.Fatal(err)
	}
	got := final.(*model)
	if got.screen != screenMetadata || got.cursor != 11 || !strings.Contains(out.String(), "METADATA LOG") {
		t.Errorf("screen %d, cursor %d", got.screen, got.cursor)
	}
}

func runTool(t *testing.T, args ...string) (int, string, string) {
	t.Helper()
	var out, errOut bytes.Buffer
	env := &cli.Env{In: strings.NewReader(""), Out: &out, Err: &errOut, Now: time.Now, Getenv: func(string) string { return "" }}
	return cli.Run(t.Context(), env, Tool, args), out.String(), errOut.String()
}

func TestOnce(t *testing.T) {
	cl, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(2, "orders"))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	b := strings.Join(cl.ListenAddrs(), ",")
	code, out, errOut := runTool(t, "--once", "-b", b, "--interval", "100ms")
	if code != 0 || !strings.Contains(out, "HEALTHY") || !strings.Contains(out, "orders") || !strings.Contains(out, "no metadata log") || strings.Contains(out, "\x1b") {
		t.Errorf("exit code %d\n%s%s", code, out, errOut)
	}
	code, out, _ = runTool(t, "--once", "-b", b, "-o", "json", "--interval", "100ms")
	if code != 0 || !strings.Contains(out, `"kind": "TopSnapshot"`) || !strings.Contains(out, `"name": "orders"`) {
		t.Errorf("exit code %d\n%s", code, out)
	}
	for screen, want := range map[string]string{"nodes": "OPERATIONS", "topics": "● ok", "groups": "no groups", "latency": "do not report latencies", "metadata": "no metadata log"} {
		if code, out, errOut := runTool(t, "--once", "-b", b, "--screen", screen); code != 0 || !strings.Contains(out, want) {
			t.Errorf("%s: exit code %d\n%s%s", screen, code, out, errOut)
		}
	}
	if code, out, _ := runTool(t, "--once", "-b", "127.0.0.1:1"); code != cli.ExitUnreachable || out != "" {
		t.Errorf("exit code %d, %q", code, out)
	}
}

func TestOnceOfARecording(t *testing.T) {
	path := filepath.Join(t.TempDir(), "r.jsonl")
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	in := make(chan Input)
	out := recordTo(f, "10.0.0.1:9092", in, func(err error) { t.Error(err) })
	go func() {
		for _, i := range inputs()[1:] {
			in <- i
		}
		close(in)
	}()
	for range out {
	}
	f.Close()
	code, text, errOut := runTool(t, "--once", "--replay", path, "--speed", "0")
	if code != cli.ExitNo || !strings.Contains(text, "DEGRADED") || !strings.Contains(text, "node 3") {
		t.Errorf("exit code %d, want 10 for a cluster that is not healthy\n%s%s", code, text, errOut)
	}
	_, painted, _ := runTool(t, "--once", "--replay", path, "--speed", "0", "--color", "always")
	if !strings.Contains(painted, "\x1b[38;") || strings.Contains(painted, "·[") {
		t.Errorf("the colours are printed as text:\n%q", painted)
	}
}

func TestUsage(t *testing.T) {
	for _, args := range [][]string{{}, {"--screen", "x"}, {"--theme", "x"}, {"--record", "a", "--replay", "b"}, {"--speed", "-1"}, {"--interval", "1ms"}, {"--once", "-o", "csv"}} {
		if code, out, errOut := runTool(t, args...); code != cli.ExitUsage || out != "" || errOut == "" {
			t.Errorf("%v: exit code %d, %q, %q", args, code, out, errOut)
		}
	}
	if code, _, _ := runTool(t, "--once", "--replay", "/nonexistent"); code != cli.ExitFailed {
		t.Errorf("exit code %d", code)
	}
}
