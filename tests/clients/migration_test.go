//go:build !old

package clients

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// This file has what the tests of run.sh's suite "migration" share: one application's topics on both clusters, their mirror, and the checker.
// The suite "store" uses the topics and the checker without a mirror.

const (
	migrationPartitions = 3
	migrationBatch      = 30 // records, which reach every partition
)

// cluster is one side of a migration.
type cluster struct {
	servers  string // separated by commas
	admin    *kadm.Client
	producer producer
}

func (c *cluster) seeds() []string { return strings.Split(c.servers, ",") }

// migration moves one application. Its input is the numbers from 0 on, and its output must be the same numbers.
type migration struct {
	t                    *testing.T
	name                 string // of the mirror; part of the name of each topic and group that it copies
	input, output, group string
	kafka, chronik       *cluster
	written              int
	mayRepeat            bool // set where only "at least once" is promised
	// results returns the output so far. The default reads the committed records of the output topic.
	results func(*cluster) ([]string, error)
	// explain describes the state of the cluster when a wait fails.
	explain func() string
}

// newMigration creates the topics on Kafka. The library writes the input on both clusters.
func newMigration(t *testing.T, source *kafkaNode, l library) *migration {
	m := newApplication(t)
	m.kafka, m.chronik = connectTo(t, source.address, l), connectTo(t, os.Getenv("CHRONIK_BOOTSTRAP"), l)
	m.explain = func() string { status, _ := m.ctl("status", "--partitions"); return string(status) }
	m.create(m.kafka, m.input, nil)
	m.create(m.kafka, m.output, nil)
	return m
}

// newApplication chooses the names. The caller sets the clusters and explain.
func newApplication(t *testing.T) *migration {
	name := "m" + rand.Text()[:8]
	m := &migration{t: t, name: name, input: name + "-in", output: name + "-out", group: name + "-group"}
	m.results = func(c *cluster) ([]string, error) { return committedValues(t, c, m.output) }
	return m
}

func (m *migration) create(c *cluster, topic string, settings map[string]*string) {
	_, err := c.admin.CreateTopic(within(m.t, patience), migrationPartitions, -1, settings, topic)
	m.must(err)
	m.await("the leaders of "+topic, func() error { _, err := offsetsOf(m.t, c.admin.ListEndOffsets, topic); return err })
}

func connectTo(t *testing.T, servers string, l library) *cluster {
	c := &cluster{servers: servers}
	client, err := kgo.NewClient(kgo.SeedBrokers(c.seeds()...), kgo.MetadataMinAge(100*time.Millisecond))
	if err != nil {
		t.Fatal(err)
	}
	c.admin, c.producer = kadm.NewClient(client), l.newProducer(t, c.seeds(), producerOptions{codec: "lz4", idempotent: true})
	t.Cleanup(func() { c.producer.close(); client.Close() })
	return c
}

func (m *migration) must(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

// await repeats try until it succeeds. It ends the test if that takes too long, or if the application has failed.
func (m *migration) await(what string, try func() error) {
	m.t.Helper()
	for deadline := time.Now().Add(5 * patience); ; time.Sleep(500 * time.Millisecond) {
		err := try()
		if err == nil {
			return
		}
		if m.t.Failed() || time.Now().After(deadline) {
			m.t.Fatalf("waiting for %s: %v\n%s", what, err, m.explain())
		}
	}
}

// start runs an application until the returned function is called.
func (m *migration) start(run func(context.Context) error) (stop func()) {
	return background(m.t, func(ctx context.Context) {
		if err := run(ctx); err != nil {
			m.t.Error(err)
		}
	})
}

// write appends the next numbers to the input.
func (m *migration) write(c *cluster) {
	m.t.Helper()
	m.must(m.send(c))
}

func (m *migration) send(c *cluster) error {
	var all []message
	for range migrationBatch {
		all = append(all, message{key: strconv.Itoa(m.written), value: strconv.Itoa(m.written)})
		m.written++
	}
	return c.producer.send(within(m.t, patience), m.input, all)
}

// keepWriting writes until the returned function is called. Until then, nothing else may use m.written.
func (m *migration) keepWriting(c *cluster) (stop func()) {
	return m.start(func(ctx context.Context) (err error) {
		for ; ctx.Err() == nil && err == nil; time.Sleep(100 * time.Millisecond) {
			err = m.send(c)
		}
		return err
	})
}

// ctl runs a subcommand of chronikctl mirror for this mirror.
func (m *migration) ctl(verb string, args ...string) ([]byte, error) {
	name := "--mirror=" + m.name
	switch verb {
	case "create":
		name = "--name=" + m.name
	case "delete":
		name = m.name
	}
	var stderr strings.Builder
	cmd := exec.Command("../../bin/chronikctl", append([]string{"mirror", verb, name}, args...)...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("mirror %s: %w\n%s%s", verb, err, out, &stderr)
	}
	return out, err
}

func (m *migration) do(verb string, args ...string) {
	m.t.Helper()
	_, err := m.ctl(verb, args...)
	m.must(err)
}

type mirrorStatus struct {
	OffsetsAgeMs int64
	Topics       []struct{ Topic, State string }
	Groups       []struct{ Group, State string }
}

func (m *migration) status() (mirrorStatus, error) {
	var doc struct{ Mirrors []mirrorStatus }
	out, err := m.ctl("status", "-o", "json")
	if json.Unmarshal(out, &doc) != nil || len(doc.Mirrors) != 1 { // a finding changes the exit code, but not the output
		return mirrorStatus{}, errors.Join(err, fmt.Errorf("no status in %q", out))
	}
	return doc.Mirrors[0], nil
}

// creating is held while a mirror is created: a cluster checks only a few sources at once.
var creating sync.Mutex

// mirror creates the mirror, and waits for its first copy. It is deleted when the test ends.
func (m *migration) mirror() {
	m.t.Helper()
	creating.Lock()
	_, err := m.ctl("create", "--from", m.kafka.servers, "--topics", m.name+"-*", "--groups", "*"+m.name+"-*")
	creating.Unlock()
	m.must(err)
	m.t.Cleanup(func() {
		_, _ = m.ctl("failover", "--all", "--yes") // fails if nothing is read-only any more
		m.do("delete", "--yes")
	})
	m.await("the first copy", func() error {
		s, err := m.status()
		if err == nil && (len(s.Topics) == 0 || slices.ContainsFunc(s.Topics, func(t struct{ Topic, State string }) bool { return t.State != "following" })) {
			err = fmt.Errorf("topics: %v", s.Topics)
		}
		return err
	})
}

// awaitEqualOffsets waits until a round that began after this call has found the group's offsets equal (X9).
func (m *migration) awaitEqualOffsets() {
	m.t.Helper()
	since := time.Now()
	m.await("equal offsets", func() error {
		waited := time.Since(since).Milliseconds()
		s, err := m.status()
		if err == nil && (len(s.Groups) != 1 || s.Groups[0].State != "equal" || s.OffsetsAgeMs > waited) {
			err = fmt.Errorf("%d ms ago: %v", s.OffsetsAgeMs, s.Groups)
		}
		return err
	})
}

// awaitCopy waits until a topic has the same ends on both clusters.
func (m *migration) awaitCopy(topic string) {
	m.t.Helper()
	m.await("the copy of "+topic, func() error {
		there, err := offsetsOf(m.t, m.kafka.admin.ListEndOffsets, topic)
		here, err2 := offsetsOf(m.t, m.chronik.admin.ListEndOffsets, topic)
		if err = errors.Join(err, err2); err == nil && !slices.Equal(here, there) {
			err = fmt.Errorf("it ends at %v, and on Kafka at %v", here, there)
		}
		return err
	})
}

// judge compares the output so far with the input.
func (m *migration) judge(c *cluster) (verdict, error) {
	values, err := m.results(c)
	return compareNumbers(values, m.written), err
}

// awaitOutput waits until the output equals the input.
func (m *migration) awaitOutput(c *cluster) {
	m.t.Helper()
	m.await("the output", func() error {
		v, err := m.judge(c)
		if m.mayRepeat {
			v.repeated = nil
		}
		if err == nil && len(v.repeated)+len(v.extra) > 0 {
			m.t.Fatal(v.err())
		}
		return errors.Join(err, v.err())
	})
}

// finish writes more input on Chronik, and checks all output before and after the application has stopped.
func (m *migration) finish(stop func()) {
	m.t.Helper()
	for range 2 {
		m.write(m.chronik)
		m.awaitOutput(m.chronik)
	}
	stop()
	m.awaitOutput(m.chronik)
	v, err := m.judge(m.chronik)
	m.must(err)
	m.t.Logf("%d records, %d repeated", m.written, len(v.repeated))
}

// verdict is how an output differs from the input.
type verdict struct{ missing, repeated, extra []string }

// compareNumbers compares values with the numbers below n.
func compareNumbers(values []string, n int) (v verdict) {
	seen := make([]bool, n)
	for _, value := range values {
		switch i, err := strconv.Atoi(value); {
		case err != nil || i < 0 || i >= n:
			v.extra = append(v.extra, value)
		case seen[i]:
			v.repeated = append(v.repeated, value)
		default:
			seen[i] = true
		}
	}
	for i, found := range seen {
		if !found {
			v.missing = append(v.missing, strconv.Itoa(i))
		}
	}
	return v
}

func (v verdict) err() error {
	if len(v.missing)+len(v.repeated)+len(v.extra) == 0 {
		return nil
	}
	some := func(all []string) string { return fmt.Sprintf("%d %q", len(all), all[:min(len(all), 10)]) }
	return fmt.Errorf("missing: %s, repeated: %s, extra: %s", some(v.missing), some(v.repeated), some(v.extra))
}

func TestMigrationCheckerFindsEachFault(t *testing.T) {
	for values, want := range map[string]string{
		"2 0 1":        "<nil>",
		"0 2":          `missing: 1 ["1"], repeated: 0 [], extra: 0 []`,
		"0 1 2 1":      `missing: 0 [], repeated: 1 ["1"], extra: 0 []`,
		"0 1 2 3 -1 x": `missing: 0 [], repeated: 0 [], extra: 3 ["3" "-1" "x"]`,
	} {
		if got := fmt.Sprint(compareNumbers(strings.Fields(values), 3).err()); got != want {
			t.Errorf("%s: %s, want %s", values, got, want)
		}
	}
}

// offsetsOf returns an offset for each partition of a topic.
func offsetsOf(t *testing.T, list func(context.Context, ...string) (kadm.ListedOffsets, error), topic string) ([]int64, error) {
	listed, err := list(within(t, patience), topic)
	if err = errors.Join(err, listed.Error()); err != nil {
		return nil, err
	}
	if len(listed[topic]) != migrationPartitions {
		return nil, fmt.Errorf("%s has %d partitions", topic, len(listed[topic]))
	}
	offsets := make([]int64, migrationPartitions)
	listed.Each(func(o kadm.ListedOffset) { offsets[o.Partition] = o.Offset })
	return offsets, nil
}

func committedValues(t *testing.T, c *cluster, topic string) (values []string, err error) {
	records, err := committedRecords(t, c, topic)
	for _, r := range records {
		values = append(values, string(r.Value))
	}
	return values, err
}

// committedRecords reads a topic up to its last stable offsets.
func committedRecords(t *testing.T, c *cluster, topic string) (all []*kgo.Record, err error) {
	ends, err := offsetsOf(t, c.admin.ListCommittedOffsets, topic)
	if err != nil {
		return nil, err
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(c.seeds()...), kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords())
	if err != nil {
		return nil, err
	}
	defer client.Close()
	for ctx := within(t, patience/4); slices.Max(ends) > 0; {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return nil, fmt.Errorf("read %s to %v: %w", topic, ends, err)
		}
		fetches.EachRecord(func(r *kgo.Record) {
			if !r.Attrs.IsControl() {
				all = append(all, r)
			}
			if r.Offset+1 >= ends[r.Partition] {
				ends[r.Partition] = 0
			}
		})
	}
	return all, nil
}
