package backup

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/remote/backup/catalog"
	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
	"github.com/chronik-io/chronik/internal/testkit/teststore"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl"
)

func TestMain(m *testing.M) {
	code := m.Run()
	testcluster.Cleanup()
	os.Exit(code)
}

const config = `[kafka]
"log.retention.check.interval.ms" = "200"
"offsets.topic.num.partitions" = "3"
"transaction.state.log.num.partitions" = "1"
"share.coordinator.state.topic.num.partitions" = "1"
`

// rig is a cluster with a store.
type rig struct {
	*testing.T
	*testcluster.Cluster
	ctx   context.Context
	store objstore.Store
}

func start(t *testing.T, nodes int, store objstore.Store, env []string) *rig {
	r := &rig{T: t, store: store, Cluster: testcluster.StartCluster(t, nodes, testcluster.Options{Config: config, Env: env})}
	var cancel context.CancelFunc
	r.ctx, cancel = context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	return r
}

// startWithDir starts a cluster whose store is a directory.
func startWithDir(t *testing.T, nodes int, interval time.Duration, more ...string) *rig {
	dir, env := teststore.Dir(t)
	return start(t, nodes, dir, append(append(env, teststore.Intervals(interval, time.Hour, 50)...), more...))
}

// try runs chronikctl, and returns all that it has printed.
func (r *rig) try(line string) (string, int) {
	var out bytes.Buffer
	env := &cli.Env{In: strings.NewReader(""), Out: &out, Err: &out, Getenv: func(string) string { return "" }, Now: time.Now}
	code := cli.Run(r.ctx, env, ctl.Tool, append(strings.Fields(line), "-b", strings.Join(r.Addresses(), ",")))
	return out.String(), code
}

func matches(out string, wanted []string) bool {
	for _, w := range wanted {
		if !strings.Contains(out, w) {
			return false
		}
	}
	return true
}

// want runs a command, which must exit with the code and print the texts.
func (r *rig) want(code int, line string, wanted ...string) string {
	r.Helper()
	out, got := r.try(line)
	if r.Logf("$ chronikctl %s\n%s", line, out); got != code || !matches(out, wanted) {
		r.Fatalf("exit code %d, want %d and %q", got, code, wanted)
	}
	return out
}

// await repeats a command until it prints the texts.
func (r *rig) await(line string, wanted ...string) {
	r.Helper()
	var out string
	r.until(func() bool { out, _ = r.try(line); return matches(out, wanted) }, func() string { return fmt.Sprintf("%s lacks %q:\n%s", line, wanted, out) })
}

func (r *rig) until(done func() bool, what func() string) {
	r.Helper()
	for !done() {
		if pause.For(r.ctx, 50*time.Millisecond) != nil {
			r.Fatal(what())
		}
	}
}

func (r *rig) must(err error) {
	if r.Helper(); err != nil {
		r.Fatal(err)
	}
}

func (r *rig) client(o ...kgo.Opt) *kgo.Client {
	cl, err := kgo.NewClient(append(o, kgo.SeedBrokers(r.Addresses()...), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(20*time.Millisecond))...)
	r.must(err)
	r.Cleanup(cl.Close)
	return cl
}

func (r *rig) produce(cl *kgo.Client, topic string, partition int32, n int) {
	r.Helper()
	records := make([]*kgo.Record, n)
	for i := range records {
		records[i] = &kgo.Record{Topic: topic, Partition: partition, Value: fmt.Appendf(nil, "record %d", i)}
	}
	r.must(cl.ProduceSync(r.ctx, records...).FirstErr())
}

// listed returns the cluster's folder and the backups that a restore would find.
func (r *rig) listed() (string, []catalog.Entry) {
	r.Helper()
	clusters, err := catalog.Clusters(r.ctx, r.store)
	r.must(err)
	entries, err := catalog.List(r.ctx, r.store, clusters[0])
	r.must(err)
	return clusters[0], entries
}

// newest returns the stored ends by "topic/partition" and the offsets by "group topic/partition" of the newest backup in the store.
func (r *rig) newest() map[string]int64 {
	r.Helper()
	cluster, entries := r.listed()
	d, err := catalog.Read(r.ctx, r.store, cluster, entries[len(entries)-1].ID)
	r.must(err)
	im, err := d.Image(r.ctx, r.store)
	r.must(err)
	all := map[string]int64{}
	for h, err := range d.ReadHeads(r.ctx, r.store) {
		if r.must(err); h.Head != nil && h.Head.End > 0 {
			all[fmt.Sprintf("%s/%d", im.TopicByID(h.Topic).Name, h.Partition)] = h.Head.End
		}
	}
	for g, err := range d.ReadGroups(r.ctx, r.store) {
		r.must(err)
		for _, o := range g.Offsets {
			if o.Offset > 0 {
				all[fmt.Sprintf("%s %s/%d", g.ID, im.TopicByID(o.Topic).Name, o.Partition)] = o.Offset
			}
		}
	}
	return all
}

// files returns the files of a directory store that match a pattern below the cluster's folder.
func (r *rig) files(pattern string) []string {
	r.Helper()
	all, err := filepath.Glob(filepath.Join(r.store.String(), "*", pattern))
	if r.must(err); len(all) == 0 {
		r.Fatalf("no file matches %s", pattern)
	}
	return all
}
