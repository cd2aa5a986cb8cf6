package store

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
	"github.com/chronik-io/chronik/internal/testkit/teststore"
)

func TestMain(m *testing.M) {
	// The tests mostly wait, so by default more of them run at once than a small machine has cores.
	if err := flag.Set("test.parallel", fmt.Sprint(max(6, runtime.GOMAXPROCS(0)))); err != nil {
		panic(err)
	}
	testcluster.Main(m)
}

const config = `[kafka]
"log.retention.check.interval.ms" = 200
"offsets.topic.num.partitions" = 3
"transaction.state.log.num.partitions" = 1
"share.coordinator.state.topic.num.partitions" = 1
"group.initial.rebalance.delay.ms" = 0
`

const (
	patience = 2 * time.Minute // for one wait, and by default for a test
	tiering  = "remote.storage.enable=true"
	anyCode  = testcluster.AnyCode
)

// tiered are the settings of a topic whose records leave the disks at once.
var tiered = []string{tiering, "local.retention.ms=1", "retention.ms=-1"}

// setup describes a cluster. Each field has a default.
type setup struct {
	nodes       int           // 1
	speedup     int           // 50
	backupEvery time.Duration // never
	sweepEvery  time.Duration // an hour
	top, kafka  string        // lines of the nodes' file: at the top, and in [kafka]
	nodeConfig  func(node int) string
	env         []string // may name another store, which the rig then does not look into

	// For start only:
	dir    string        // the store; a new directory
	within time.Duration // for the whole test; patience
}

// rig is a cluster with a store. Its methods end the test if they fail.
type rig struct {
	*testing.T
	*testcluster.Cluster
	bucket                 // if the store is on a server
	dir     string         // if it is a directory
	store   objstore.Store // either of them, without the proxy
	ctx     context.Context
	options []kgo.Opt // of all clients
	client  *kgo.Client
	admin   *kadm.Client
	ends    map[string][]int64 // of the records of write, by topic and partition
}

// newRig returns a rig without a store and without nodes.
func newRig(t *testing.T, within time.Duration) *rig {
	testcluster.Tool(t, "chronikctl") // building takes long
	testcluster.Binary(t)
	ctx, cancel := context.WithTimeout(t.Context(), within)
	t.Cleanup(cancel)
	return &rig{T: t, ctx: ctx, ends: map[string][]int64{}}
}

// start starts a cluster whose store is a directory.
func start(t *testing.T, s setup) *rig {
	r := newRig(t, cmp.Or(s.within, patience))
	r.dir = cmp.Or(s.dir, t.TempDir())
	r.store = objstore.NewDir(r.dir, objstore.DirOptions{})
	s.env = append([]string{"CHRONIK_STORE_URL=" + r.dir}, s.env...)
	r.found(s)
	return r
}

// found starts a new cluster on empty disks.
func (r *rig) found(s setup) {
	r.Cluster = testcluster.StartCluster(r, cmp.Or(s.nodes, 1), testcluster.Options{Config: s.top + config + s.kafka, NodeConfig: s.nodeConfig,
		Env: append(teststore.Intervals(s.backupEvery, cmp.Or(s.sweepEvery, time.Hour), cmp.Or(s.speedup, 50)), s.env...)})
	r.reconnect()
}

// in returns a rig for a subtest, on the same cluster. It has its own time limit, because a parallel subtest may wait long for its turn.
func (r *rig) in(t *testing.T) *rig {
	sub := newRig(t, patience)
	sub.Cluster, sub.dir, sub.store, sub.client, sub.admin = r.Cluster, r.dir, r.store, r.client, r.admin
	return sub
}

// long lets a test run in parallel with others, but not under -short.
func long(t *testing.T, reason string) {
	if t.Helper(); testing.Short() {
		t.Skip(reason)
	}
	t.Parallel()
}

func (r *rig) connect(o ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(slices.Concat([]kgo.Opt{kgo.SeedBrokers(r.Addresses()...), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.MetadataMinAge(50 * time.Millisecond), kgo.FetchMaxWait(200 * time.Millisecond), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.RetryBackoffFn(func(n int) time.Duration { return time.Duration(min(n, 20)) * 25 * time.Millisecond })}, r.options, o)...)
	r.must(err)
	r.Cleanup(client.Close)
	return client
}

// reconnect replaces the rig's client by one that knows no epochs and has no producer id.
func (r *rig) reconnect() {
	if r.client != nil {
		r.client.Close()
	}
	r.client = r.connect()
	r.admin = kadm.NewClient(r.client)
}

func (r *rig) must(err error) {
	if r.Helper(); err != nil {
		r.Fatal(err)
	}
}

// until repeats an attempt until it succeeds.
func (r *rig) until(what string, attempt func() error) {
	r.Helper()
	if err := poll.Within(r.ctx, patience, attempt); err != nil {
		r.Fatalf("waiting for %s: %v", what, err)
	}
}

// want runs chronikctl, which must exit with the code and print the texts. It returns the output.
func (r *rig) want(code int, line string, texts ...string) string {
	r.Helper()
	out, err := r.Expect(r.ctx, code, line, texts...)
	r.must(err)
	r.Logf("$ chronikctl %s\n%s", line, out)
	return out
}

// await is like want, but repeats the command.
func (r *rig) await(code int, line string, texts ...string) (out string) {
	r.Helper()
	r.until("a command", func() (err error) { out, err = r.Expect(r.ctx, code, line, texts...); return err })
	r.Logf("$ chronikctl %s\n%s", line, out)
	return out
}

// awaitWithout repeats a command until it no longer prints a text.
func (r *rig) awaitWithout(line, text string) {
	r.Helper()
	r.until(line, func() error {
		if out, code := r.Ctl(r.ctx, line); code < 0 || strings.Contains(out, text) {
			return errors.New(out)
		}
		return nil
	})
}

// background runs a command, and then sends its output. cancel kills it, and waits for that.
func (r *rig) background(line string) (printed <-chan string, cancel func()) {
	ctx, kill := context.WithCancel(r.ctx)
	result := make(chan string, 1)
	go func() {
		defer close(result)
		out, _ := r.Ctl(ctx, line)
		result <- out
	}()
	return result, func() { kill(); <-result }
}

// logged waits until a node has logged a line with the texts.
func (r *rig) logged(texts ...string) {
	r.Helper()
	if !poll.Reached(r.ctx, patience, func() bool { return r.Logged(texts...) }) {
		r.Fatalf("no node has logged %q", texts)
	}
}

func (r *rig) metadata() kadm.Metadata {
	r.Helper()
	m, err := kadm.NewClient(r.connect()).Metadata(r.ctx)
	r.must(err)
	return m
}

func (r *rig) inSync() error {
	topics, err := r.admin.ListTopics(r.ctx)
	for _, t := range topics {
		for _, p := range t.Partitions {
			if len(p.ISR) < len(p.Replicas) {
				return fmt.Errorf("%s-%d has the ISR %v", p.Topic, p.Partition, p.ISR)
			}
		}
	}
	return err
}

func (r *rig) eachNode(do func(*testcluster.Server) error) {
	r.Helper()
	var wg sync.WaitGroup
	errs := make([]error, len(r.Nodes))
	for i, s := range r.Nodes {
		wg.Go(func() { errs[i] = do(s) })
	}
	wg.Wait()
	r.must(errors.Join(errs...))
}

func (r *rig) killAll() { r.eachNode(func(s *testcluster.Server) error { s.Kill(); return nil }) }

func (r *rig) startAll() { r.eachNode((*testcluster.Server).TryRestart) }
