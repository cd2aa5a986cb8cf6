package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/remote/objstore/s3"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
	"github.com/chronik-io/chronik/internal/testkit/teststore"
)

const config = `wal_max_bytes = 268435456
[kafka]
"log.retention.check.interval.ms" = 200
"offsets.topic.num.partitions" = 3
`

// tiered are the flags of a topic whose records leave the disks at once.
const tiered = " -c remote.storage.enable=true -c local.retention.ms=1 -c retention.ms=-1"

// server is an S3 server with the bucket and the keys of package teststore.
type server struct {
	endpoint      string
	pause, resume func()
}

// rig is a cluster with a prefix of its own on a server.
type rig struct {
	*testing.T
	*testcluster.Cluster
	ctx     context.Context
	server  server
	proxy   *proxy
	bucket  string         // that the nodes are given
	keys    string         // their file
	objects objstore.Store // the prefix, without the proxy
	client  *kgo.Client
	admin   *kadm.Client
	ends    map[string][]int64 // of the acknowledged records, by topic and partition
}

// newRig returns a rig without nodes.
func newRig(t *testing.T, s server) *rig {
	testcluster.Tool(t, "chronikctl") // building takes long
	testcluster.Binary(t)
	r := &rig{T: t, server: s, proxy: newProxy(t, s.endpoint), bucket: teststore.Bucket, ends: map[string][]int64{},
		keys: teststore.KeysFile(t, teststore.AccessKey, teststore.SecretKey)}
	var cancel context.CancelFunc
	r.ctx, cancel = context.WithTimeout(t.Context(), 5*time.Minute)
	t.Cleanup(cancel)
	c, err := s3.NewClient(s3.Options{Endpoint: s.endpoint, Region: "us-east-1", KeysFile: teststore.KeysFile(t, teststore.AccessKey, teststore.SecretKey)})
	r.must(err)
	t.Cleanup(c.Close)
	r.objects = c.Open(teststore.Bucket, path.Base(t.Name()))
	return r
}

// found starts a new cluster on empty disks.
func (r *rig) found(nodes int, sweepEvery time.Duration) {
	env := teststore.BucketEnv("s3://"+r.bucket+"/"+path.Base(r.Name()), r.proxy.endpoint, r.keys)
	r.Cluster = testcluster.StartCluster(r, nodes, testcluster.Options{Config: config, Env: append(env, teststore.Intervals(0, sweepEvery, 10)...)})
	r.client = r.connect()
	r.admin = kadm.NewClient(r.client)
}

func (r *rig) connect(o ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(o, kgo.SeedBrokers(r.Addresses()...), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.UnknownTopicRetries(-1),
		kgo.MetadataMinAge(50*time.Millisecond), kgo.FetchMaxWait(200*time.Millisecond), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.AlwaysRetryEOF(), kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond }))...)
	r.must(err)
	r.Cleanup(client.Close)
	return client
}

func (r *rig) must(err error) {
	if r.Helper(); err != nil {
		r.Fatal(err)
	}
}

// until repeats an attempt until it succeeds.
func (r *rig) until(what string, attempt func() error) {
	r.Helper()
	deadline := time.Now().Add(2 * time.Minute)
	for err := attempt(); err != nil; err = attempt() {
		if r.ctx.Err() != nil || time.Now().After(deadline) {
			r.Fatalf("%s: %v", what, err)
		}
		time.Sleep(100 * time.Millisecond)
	}
}

func hasAll(text string, wanted []string) bool {
	return !slices.ContainsFunc(wanted, func(w string) bool { return !strings.Contains(text, w) })
}

// want runs a command, which must exit with the code and print the texts.
func (r *rig) want(code int, line string, wanted ...string) {
	r.Helper()
	out, got := r.Ctl(r.ctx, line)
	if r.Logf("$ chronikctl %s\n%s", line, out); got != code || !hasAll(out, wanted) {
		r.Fatalf("exit code %d, want %d and %q", got, code, wanted)
	}
}

// await repeats a command until it exits with the code and prints the texts.
func (r *rig) await(code int, line string, wanted ...string) {
	r.Helper()
	r.until(line, func() error {
		out, got := r.Ctl(r.ctx, line)
		if got != code || !hasAll(out, wanted) {
			return fmt.Errorf("exit code %d, want %d and %q:\n%s", got, code, wanted, out)
		}
		r.Logf("$ chronikctl %s\n%s", line, out)
		return nil
	})
}

// logged waits until a node has logged a line with the texts.
func (r *rig) logged(wanted ...string) {
	r.Helper()
	r.until("wait for a line in the log", func() error {
		for _, s := range r.Nodes {
			for line := range strings.Lines(s.Log()) {
				if hasAll(line, wanted) {
					r.Log(line)
					return nil
				}
			}
		}
		return fmt.Errorf("none has %q", wanted)
	})
}

// create creates a topic. A tiered one is refused until the cluster has set up its store.
func (r *rig) create(topic string, partitions int, flags string) {
	r.Helper()
	r.await(0, fmt.Sprintf("topic create %s -p %d%s", topic, partitions, flags))
	r.ends[topic] = make([]int64, partitions)
}

func value(topic string, partition int32, offset int64) []byte {
	return bytes.Repeat(fmt.Appendf(nil, "%s/%d/%d ", topic, partition, offset), 100)
}

// write appends n records to each partition.
func (r *rig) write(topic string, n int64) {
	r.Helper()
	var records []*kgo.Record
	for p, end := range r.ends[topic] {
		for offset := end; offset < end+n; offset++ {
			records = append(records, &kgo.Record{Topic: topic, Partition: int32(p), Value: value(topic, int32(p), offset)})
		}
		r.ends[topic][p] += n
	}
	r.must(r.client.ProduceSync(r.ctx, records...).FirstErr())
}

// read checks that one consumer gets all records of all partitions from an offset on, without being reset.
func (r *rig) read(topic string, from int64) {
	r.Helper()
	next, starts := slices.Repeat([]int64{from}, len(r.ends[topic])), map[int32]kgo.Offset{}
	for p := range next {
		starts[int32(p)] = kgo.NewOffset().At(from)
	}
	c := r.connect(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: starts}), kgo.ConsumeResetOffset(kgo.NoResetOffset()))
	defer c.Close()
	for !slices.Equal(next, r.ends[topic]) {
		fetches := c.PollFetches(r.ctx)
		if err := fetches.Err(); err != nil {
			r.Fatalf("read %s at %v: %v", topic, next, err)
		}
		for _, got := range fetches.Records() {
			if got.Offset != next[got.Partition] || !bytes.Equal(got.Value, value(topic, got.Partition, got.Offset)) {
				r.Fatalf("%s-%d: got %.40q at offset %d, want offset %d", topic, got.Partition, got.Value, got.Offset, next[got.Partition])
			}
			next[got.Partition]++
		}
	}
}

// localStarts returns the oldest offset on the disk of each partition's leader.
func (r *rig) localStarts(topic string) (starts []int64) {
	r.Helper()
	r.until("list the local starts", func() error {
		listed, err := r.admin.ListLocalLogStartOffsets(r.ctx, topic)
		starts = make([]int64, len(listed[topic]))
		listed.Each(func(o kadm.ListedOffset) { starts[o.Partition] = o.Offset })
		return errors.Join(err, listed.Error())
	})
	return starts
}

// offload waits until all records have left the leaders' disks.
func (r *rig) offload(topic string) {
	r.Helper()
	r.until("offload "+topic, func() error {
		if starts := r.localStarts(topic); !slices.Equal(starts, r.ends[topic]) {
			return fmt.Errorf("the disks begin at %v, the logs end at %v", starts, r.ends[topic])
		}
		return nil
	})
}

// onDisk checks that the leaders' disks have all records from an offset on.
func (r *rig) onDisk(topic string, from int64) {
	r.Helper()
	if starts := r.localStarts(topic); slices.Max(starts) > from {
		r.Fatalf("the disks of %s begin at %v, after offset %d", topic, starts, from)
	}
	r.read(topic, from)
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

// killAtChunk runs begin, and kills all nodes while they write their nth chunk since. That request still reaches the server.
func (r *rig) killAtChunk(n int64, begin func()) {
	r.Helper()
	var count atomic.Int64
	reached, killed := make(chan struct{}), make(chan struct{})
	defer close(killed)
	defer r.proxy.set(nil)
	r.proxy.set(func(_ http.ResponseWriter, req *http.Request) bool {
		if req.Method != http.MethodPut || !strings.HasSuffix(req.URL.Path, ".chunk") {
			return true
		}
		at := count.Add(1)
		if at == n {
			close(reached)
		} else if at > n {
			<-killed
		}
		return true
	})
	begin()
	select {
	case <-reached:
		r.killAll()
	case <-r.ctx.Done():
		r.Fatalf("only %d chunks were written", count.Load())
	}
}

// setKeys replaces the nodes' file with the credentials.
func (r *rig) setKeys(accessKey, secretKey string) {
	r.must(os.Rename(teststore.KeysFile(r, accessKey, secretKey), r.keys))
}

// list returns the objects below a folder whose names end with a text.
func (r *rig) list(folder, suffix string) (all []objstore.Object) {
	r.Helper()
	for after, more := "", true; more; {
		page, next, err := r.objects.List(r.ctx, folder, after)
		if r.must(err); len(page) > 0 {
			after = page[len(page)-1].Name
		}
		all, more = append(all, page...), next
	}
	return slices.DeleteFunc(all, func(o objstore.Object) bool { return !strings.HasSuffix(o.Name, suffix) })
}

// folder returns the folder of the only cluster in the store.
func (r *rig) folder() string { return strings.TrimSuffix(r.list("", "/owner")[0].Name, "owner") }

// unchanged returns a function that checks that a folder has the same objects as now.
func (r *rig) unchanged(folder string) (check func()) {
	before := r.list(folder, "")
	return func() {
		if r.Helper(); !slices.Equal(r.list(folder, ""), before) {
			r.Errorf("the %d objects in %s have changed", len(before), folder)
		}
	}
}
