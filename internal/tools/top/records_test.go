package top

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

const hostile = "\x1b]0;title\a\x1b[2J\u009b31m\u202e\r\n\xff"

// recordsModel returns a model that is live and shows the records of orders.
func recordsModel(w, h int) *model {
	m := testModel(w, h)
	m.snap.Replay, m.records.wanted = false, make(watches, 1)
	press(m, "3", "r")
	at := epoch.Add(38 * time.Second)
	kept := withRecords(nil, []*kgo.Record{{Offset: 7, Timestamp: at.Add(-48 * time.Hour), Key: []byte("anna")},
		{Offset: 8, Timestamp: at, Key: []byte(hostile), Value: []byte(hostile), Headers: []kgo.RecordHeader{{Key: hostile, Value: []byte(hostile)}}}}, 1, 9, undecoded)
	kept = withRecords(kept, []*kgo.Record{{Partition: 2, Offset: 1_196_449, Timestamp: at.Add(-time.Second), Key: []byte("ben"),
		Value: []byte(`{"order":4711,"items":[` + strings.Repeat(`{"name":"Tee","count":2},`, 200) + `]}`), Headers: []kgo.RecordHeader{{Key: "trace", Value: []byte("4bf92f")}}}}, 2, 0, undecoded)
	m.Update(recordsMsg{watch: m.records.watch.number, records: kept, skipped: 48_000})
	return m
}

func TestRecordsMatchGoldens(t *testing.T) {
	for _, s := range [][2]int{{40, 10}, {80, 24}, {120, 32}} {
		golden(t, fmt.Sprintf("records-%dx%d", s[0], s[1]), recordsModel(s[0], s[1]).render())
	}
}

func TestRecordsCannotSteerTheTerminal(t *testing.T) {
	m := press(recordsModel(200, 60), "down")
	wantOnScreen(t, m, `value   \x1b]0;title\x07\x1b[2J\u{9b}31m\u{202e}\r\n\xff`)
	if got := m.render(); strings.ContainsAny(got, "\x1b\a\r\u009b\u202e\ufffd") {
		t.Errorf("%q", got)
	}
}

func TestRecordsAreReadOnlyWhileShownLive(t *testing.T) {
	m := recordsModel(80, 24)
	first := <-m.records.wanted
	for _, step := range []struct{ key, topic, text string }{{"esc", "", "TOPICS"}, {"r", "orders", "reading the newest records"}, {"@", "", "shown only live"}, {"0", "orders", "reading"}, {"1", "", "NODES"}} {
		if press(m, step.key); step.key == "@" {
			typed(m, "8")
		}
		m.Update(recordsMsg{watch: first.number, trouble: "a late answer"})
		wantOnScreen(t, m, step.text)
		if got := <-m.records.wanted; got.topic != step.topic || m.records.shown != nil {
			t.Errorf("after %s: reads %q, shows %v", step.key, got.topic, m.records.shown)
		}
	}
	wantOnScreen(t, press(testModel(80, 24), "3", "enter", "r"), "a recording contains no records")
}

func TestRecordsStandStillWhilePausedOrSelected(t *testing.T) {
	for hold, release := range map[string]string{"space": "space", "down": "home"} {
		m := press(recordsModel(80, 24), hold)
		m.Update(recordsMsg{watch: m.records.watch.number, records: []record{{value: "later"}}})
		wantOnScreen(t, m, "ben")
		wantOnScreen(t, press(m, release), "later")
	}
}

func TestKeptRecordsAreBounded(t *testing.T) {
	var read []*kgo.Record
	large := bytes.Repeat([]byte("x"), 1<<20)
	for i := range 3 * maxRecords {
		read = append(read, &kgo.Record{Offset: int64(i), Key: large, Value: large, Headers: make([]kgo.RecordHeader, 100)})
	}
	kept := withRecords(withRecords(nil, read[:maxRecords], 1, 0, undecoded), read[maxRecords:], 2, 0, undecoded)
	if r := kept[0]; len(kept) != maxRecords || r.offset != 3*maxRecords-1 || len(r.value) > valueBytes+3 || len(r.key) > keyBytes+3 || len(r.headers) != maxHeaders+1 {
		t.Errorf("%d records, the first at %d with %d and %d bytes and %d headers", len(kept), r.offset, len(r.key), len(r.value), len(r.headers))
	}
	if rest := restForRecords(5*recordBytesPerSecond, 0, nil); rest != 5*time.Second {
		t.Errorf("rests for %s after a large batch", rest)
	}
}

func TestRecordsOfACluster(t *testing.T) {
	cl, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "orders", "secret"))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	client, err := metaclient.OpenTarget("chronik-top", metaclient.Target{Bootstrap: cl.ListenAddrs()})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if err := client.Kafka().ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte("hello")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	var deny atomic.Bool
	cl.Control(func(r kmsg.Request) (kmsg.Response, error, bool) {
		cl.KeepControl()
		switch r := r.(type) {
		case *kmsg.FindCoordinatorRequest:
			t.Error("the reader looks for a group")
		case *kmsg.FetchRequest:
			resp := r.ResponseKind().(*kmsg.FetchResponse)
			resp.Topics = []kmsg.FetchResponseTopic{{Partitions: []kmsg.FetchResponseTopicPartition{{ErrorCode: kerr.TopicAuthorizationFailed.Code}}}}
			return resp, nil, deny.Load()
		}
		return nil, nil, false
	})
	ctx, cancel := context.WithCancel(t.Context())
	wanted, got, ended := make(watches, 1), make(chan recordsMsg, 1000), make(chan struct{})
	go func() {
		defer close(ended)
		readRecords(ctx, client, new(decoding), wanted, func(msg recordsMsg) { got <- msg })
	}()
	defer func() { cancel(); <-ended }()
	for i, c := range [][2]string{{"orders", "hello"}, {"gone", "does not exist"}, {"secret", "may not read"}} {
		deny.Store(c[0] == "secret")
		wanted.put(watch{c[0], i})
		msg := <-got
		for msg.watch != i {
			msg = <-got
		}
		if !strings.Contains(fmt.Sprint(msg.records, msg.trouble), c[1]) {
			t.Errorf("%s: %+v", c[0], msg)
		}
	}
}
