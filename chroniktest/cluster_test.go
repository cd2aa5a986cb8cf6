package chroniktest

import (
	"context"
	"errors"
	"fmt"
	"net"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

func connect(t testing.TB, c *Cluster, options ...kgo.Opt) *kgo.Client {
	t.Helper()
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(c.Addrs()...), kgo.MetadataMinAge(50*time.Millisecond))...)
	check(t, err)
	return client
}

func within(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	return ctx
}

func produce(t testing.TB, c *Cluster, value string) {
	t.Helper()
	client := connect(t, c)
	defer client.Close()
	check(t, client.ProduceSync(within(t), &kgo.Record{Topic: "orders", Key: []byte("k"), Value: []byte(value)}).FirstErr())
}

// expect reads the topic as a new group.
func expect(t testing.TB, c *Cluster, want ...string) {
	t.Helper()
	client := connect(t, c, kgo.ConsumeTopics("orders"), kgo.ConsumerGroup(fmt.Sprint(want)), kgo.FetchMaxWait(50*time.Millisecond))
	defer client.Close()
	var got []string
	for ctx := within(t); len(got) < len(want); {
		fetches := client.PollFetches(ctx)
		check(t, fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
	}
	if !slices.Equal(got, want) {
		t.Errorf("read %q, want %q", got, want)
	}
}

// recorder is a test that may fail. Its parent passes.
type recorder struct {
	testing.TB
	mu       sync.Mutex // guards failed and output
	failed   bool
	output   string
	cleanups []func()
}

func (r *recorder) Logf(format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.output += fmt.Sprintf(format+"\n", args...)
}

func (r *recorder) Errorf(format string, args ...any) {
	r.Logf(format, args...)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.failed = true
}

func (r *recorder) Failed() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.failed
}

func (r *recorder) Fatalf(format string, args ...any) { r.Errorf(format, args...); runtime.Goexit() }
func (r *recorder) Cleanup(f func())                  { r.cleanups = append(r.cleanups, f) }

// record runs test and its cleanups, and returns what they printed.
func record(t *testing.T, test func(testing.TB)) string {
	r := &recorder{TB: t}
	var running sync.WaitGroup
	running.Go(func() { test(r) })
	running.Wait()
	for _, f := range slices.Backward(r.cleanups) {
		f()
	}
	return r.output
}

func TestRestartKeepsRecordsAndPort(t *testing.T) {
	t.Parallel()
	c := Start(t, Topic("orders", 2))
	produce(t, c, "a")
	c.StopNode(t, 1)
	if _, err := net.Dial("tcp", c.Addrs()[0]); runtime.GOOS == "linux" && !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("connecting to a stopped node: %v", err)
	}
	c.StartNode(t, 1)
	produce(t, c, "b")
	expect(t, c, "a", "b")
}

func TestThreeNodes(t *testing.T) {
	t.Parallel()
	c := Start(t, Nodes(3), Topic("orders", 3))
	c.StopNode(t, 1)
	produce(t, c, "a")
	c.StartNode(t, 1)
	c.StopNode(t, 2) // node 1 has caught up, so two replicas are in sync
	produce(t, c, "b")
	c.StartNode(t, 2)
	for id := 1; id <= 3; id++ {
		c.StopNode(t, id)
	}
	for id := 1; id <= 3; id++ {
		c.StartNode(t, id)
	}
	expect(t, c, "a", "b")
}

func TestOptions(t *testing.T) {
	t.Parallel()
	client := connect(t, Start(t, Topic("orders", 4, "cleanup.policy=compact", "retention.ms=7d", "segment.bytes=64MiB"),
		Setting("num.partitions", "7"), Setting("log.roll.ms", "1h30m")))
	defer client.Close()
	admin := kadm.NewClient(client)
	topics, err := admin.ListTopics(within(t), "orders")
	if err != nil || len(topics["orders"].Partitions) != 4 {
		t.Errorf("topics: %v, %v", topics, err)
	}
	ofTopic, err := admin.DescribeTopicConfigs(within(t), "orders")
	check(t, err)
	ofBroker, err := admin.DescribeBrokerConfigs(within(t), 1)
	check(t, err)
	got := map[string]string{}
	for _, s := range slices.Concat(ofTopic[0].Configs, ofBroker[0].Configs) {
		got[s.Key] = s.MaybeValue()
	}
	for name, want := range map[string]string{"cleanup.policy": "compact", "num.partitions": "7", "group.initial.rebalance.delay.ms": "0",
		"retention.ms": "604800000", "segment.bytes": "67108864", "log.roll.ms": "5400000"} {
		if got[name] != want {
			t.Errorf("%s is %q, want %q", name, got[name], want)
		}
	}
}

func TestMistakesFailTheTest(t *testing.T) {
	t.Parallel()
	for want, test := range map[string]func(testing.TB){
		"not 2":                  func(t testing.TB) { Start(t, Nodes(2)) },
		"0 partitions":           func(t testing.TB) { Start(t, Topic("a", 0)) },
		"NAME=VALUE":             func(t testing.TB) { Start(t, Topic("a", 1, "compact")) },
		"no.such.thing":          func(t testing.TB) { Start(t, Topic("a", 1, "no.such.thing=1")) },
		"num.partition":          func(t testing.TB) { Start(t, Setting("num.partition", "1")) },
		"one plaintext listener": func(t testing.TB) { Start(t, Setting("listeners", "PLAINTEXT://127.0.0.1:0")) },
		"cannot stop node 2":     func(t testing.TB) { Start(t).StopNode(t, 2) },
		"cannot start node 1":    func(t testing.TB) { Start(t).StartNode(t, 1) },
	} {
		if got := record(t, test); !strings.Contains(got, want) {
			t.Errorf("want a failure with %q, got %q", want, got)
		}
	}
}

func TestLogOnlyAfterFailure(t *testing.T) {
	t.Parallel()
	if got := record(t, func(t testing.TB) { Start(t) }); got != "" {
		t.Errorf("a passing test printed %s", got)
	}
	if got := record(t, func(t testing.TB) { Start(t); t.Errorf("wrong") }); !strings.Contains(got, "msg=started") {
		t.Errorf("a failing test printed %q", got)
	}
	var r report
	for i := range 3000 {
		fmt.Fprintf(&r, "%1000d\n", i)
	}
	if len(r.log) > maxLogBytes || !strings.HasSuffix(string(r.log), " 2999\n") {
		t.Errorf("the log has %d bytes, or lacks its last line", len(r.log))
	}
}

func TestProcessIsLeftAlone(t *testing.T) {
	for name, value := range map[string]string{"GOGC": "", "GOMEMLIMIT": "", "CHRONIK_NODE_ID": "9", "CHRONIK_PEERS": "nonsense", "CHRONIK_KAFKA_WRONG": "1"} {
		t.Setenv(name, value)
	}
	const percent, limit = 123, 1 << 40
	defer debug.SetGCPercent(debug.SetGCPercent(percent))
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(limit))
	c := Start(t, Topic("orders", 1))
	produce(t, c, "a")
	c.StopNode(t, 1)
	if p, l := debug.SetGCPercent(percent), debug.SetMemoryLimit(limit); p != percent || l != limit {
		t.Errorf("GOGC is %d and GOMEMLIMIT %d", p, l)
	}
}

// BenchmarkStart measures the time until Start returns, without the stop.
func BenchmarkStart(b *testing.B) {
	for _, c := range []struct {
		name    string
		options []Option
	}{{"one", nil}, {"topic", []Option{Topic("orders", 3)}}, {"three", []Option{Nodes(3)}}} {
		b.Run(c.name, func(b *testing.B) {
			for b.Loop() {
				cluster := Start(b, c.options...)
				b.StopTimer()
				for id := range cluster.Addrs() {
					cluster.StopNode(b, id+1)
				}
				b.StartTimer()
			}
		})
	}
}
