package ctl

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/tools/cli"
)

func recordClient(t *testing.T, sh shell, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	kc, err := kgo.NewClient(append(opts, kgo.SeedBrokers(sh.addrs...), kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(kc.Close)
	return kc
}

func produceAll(t *testing.T, kc *kgo.Client, records ...*kgo.Record) {
	t.Helper()
	if err := kc.ProduceSync(t.Context(), records...).FirstErr(); err != nil {
		t.Fatal(err)
	}
}

func TestProduceReadsWhatConsumePrints(t *testing.T) {
	t.Parallel()
	_, sh := newShell(t, kfake.SeedTopics(3, "from", "to"))
	old := time.UnixMilli(1577836800123)
	want := []*kgo.Record{
		{Timestamp: time.UnixMilli(-1)},
		{Timestamp: time.UnixMilli(0), Key: []byte{}, Value: []byte{}},
		{Timestamp: old, Key: []byte{0xff, 0}, Value: []byte("a\r\n\x00\u2028\u009b\ufffd\\ud800😀")},
		{Timestamp: old.Add(-time.Hour), Key: []byte("null"), Value: []byte{0xc3}, Headers: []kgo.RecordHeader{
			{Key: "b", Value: []byte("1")}, {Key: "a"}, {Key: "b", Value: []byte{}}, {Key: "", Value: []byte{0xfe}}, {Key: "\xff", Value: []byte("x")}}},
	}
	for _, r := range want {
		r.Topic, r.Partition = "from", 2
	}
	produceAll(t, recordClient(t, sh), want...)
	sh.in = sh.run(t, "consume", "from", "-o", ":end", "-o", "jsonl").out
	if r := sh.run(t, "produce", "to", "-f", "jsonl"); r.code != 0 || r.err != "" {
		t.Fatalf("%+v", r)
	}
	got := recordClient(t, sh, kgo.ConsumeTopics("to"))
	for _, w := range want {
		g := got.PollRecords(t.Context(), 1).Records()[0]
		if !reflect.DeepEqual([]any{g.Key, g.Value, g.Partition, g.Timestamp.UnixMilli()}, []any{w.Key, w.Value, int32(2), w.Timestamp.UnixMilli()}) ||
			len(g.Headers)+len(w.Headers) > 0 && !reflect.DeepEqual(g.Headers, w.Headers) {
			t.Errorf("got %#v\nwant %#v", g, w)
		}
	}
	if r := sh.run(t, "produce", "to"); !strings.Contains(r.err, "-f jsonl") {
		t.Errorf("no warning without the format: %+v", r)
	}
}

func TestProducePlacesJSONLines(t *testing.T) {
	t.Parallel()
	_, sh := newShell(t, kfake.SeedTopics(1, "one"), kfake.SeedTopics(3, "three"), kfake.AllowAutoTopicCreation())
	sh.in = `{"topic":"three","partition":0,"value":"a"}` + "\n\n" + `{"topic":"three","partition":2,"value":"b","timestamp":"2020-01-01T00:00:00Z"}`
	for _, c := range []struct {
		args, want string
		code       int
	}{
		{"-o jsonl", `{"topic":"three","partition":2,"offset":0,"line":3}`, 0},
		{"three -p 1 -o jsonl", `{"topic":"three","partition":1,"offset":1,"line":3}`, 0},
		{"one", "line 3: topic one has no partition 2, only 0 to 0 (1 record written before it)", 1},
		{"one --ignore partition,timestamp -o jsonl", `{"topic":"one","partition":0,"offset":2,"line":3}`, 0},
		{"new --create --ignore partition -o jsonl", `"line":3}`, 0},
		{"one --ignore key", "must be partition or timestamp", cli.ExitUsage},
		{"one -k a", "cannot be combined", cli.ExitUsage},
	} {
		if r := sh.run(t, strings.Fields("produce -f jsonl "+c.args)...); r.code != c.code || !strings.Contains(r.out+r.err, c.want) {
			t.Errorf("%s: %+v", c.args, r)
		}
	}
	if r := sh.run(t, "consume", "one", "-o", ":end", "-o", "jsonl"); strings.Count(r.out, "\n") != 3 || strings.Contains(r.out, `"2020-`) {
		t.Errorf("%+v", r)
	}
	for in, want := range map[string]string{`{"value":"a"}`: "line 1: it has no topic", `{"topic":"none","value":"a"}`: "line 1: topic none: the topic does not exist"} {
		sh.in = in
		if r := sh.run(t, "produce", "-f", "jsonl"); r.code != cli.ExitFailed || !strings.Contains(r.err, want) {
			t.Errorf("%s: %+v", in, r)
		}
	}
}

func TestConsumeFromBeginning(t *testing.T) {
	t.Parallel()
	_, sh := newShell(t, kfake.SeedTopics(1, "orders"))
	sh.in = "a\nb\n"
	sh.run(t, "produce", "orders")
	for i, want := range []string{"a\n", "b\n"} {
		r := sh.run(t, "consume", "orders", "--from-beginning", "-g", "billing", "-n", "1")
		if r.code != 0 || r.out != want || strings.Contains(r.err, "group seek billing orders --to start") != (i == 1) {
			t.Errorf("%+v", r)
		}
	}
	for offset, code := range map[string]int{":end": 0, "start:1": 0, "end": 2, "1:end": 2, "@-1h:": 2} {
		if r := sh.run(t, "consume", "orders", "--from-beginning", "-o", offset); r.code != code || code == 0 && !strings.HasPrefix(r.out, "a\n") {
			t.Errorf("-o %s: %+v", offset, r)
		}
	}
}

// The last records before the open transaction are aborted, and their marker comes after it. No record tells the consumer that it is done.
func TestConsumeCommittedEndsAtAnOpenTransaction(t *testing.T) {
	t.Parallel()
	_, sh := newShell(t, kfake.SeedTopics(1, "orders"))
	begin := func(value string) *kgo.Client {
		kc := recordClient(t, sh, kgo.TransactionalID(value), kgo.DefaultProduceTopic("orders"))
		if err := kc.BeginTransaction(); err != nil {
			t.Fatal(err)
		}
		produceAll(t, kc, kgo.StringRecord(value))
		return kc
	}
	end := func(kc *kgo.Client, how kgo.TransactionEndTry) {
		if err := kc.EndTransaction(t.Context(), how); err != nil {
			t.Fatal(err)
		}
	}
	expect := func(args, out, hint string) {
		t.Helper()
		if r := sh.run(t, strings.Fields("consume orders "+args)...); r.code != 0 || fmt.Sprint(strings.Fields(r.out)) != out || !strings.Contains(r.err, hint) {
			t.Errorf("%s: %+v", args, r)
		}
	}
	end(begin("committed"), kgo.TryCommit)
	aborted, open := begin("aborted"), begin("open")
	end(aborted, kgo.TryAbort)
	expect("-o :end", "[committed aborted open]", "")
	expect("-o :end --read-committed", "[committed]", "orders-0 at offset 3")
	end(open, kgo.TryCommit)
	expect("-o :end --read-committed", "[committed open]", "")
	expect("-g billing -n 2 --read-committed", "[committed open]", "")
}
