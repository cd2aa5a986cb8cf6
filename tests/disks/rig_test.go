package disks

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
	"github.com/chronik-io/chronik/internal/uuid"
)

const (
	mib    = 1 << 20
	within = 90 * time.Second
)

const quickUpkeep = `
[kafka]
"log.retention.check.interval.ms" = 1000
"log.cleaner.backoff.ms" = 500
"group.initial.rebalance.delay.ms" = 0
`

func TestMain(m *testing.M) { testcluster.Main(m) }

// setup describes a cluster.
type setup struct {
	nodes      int
	fileSystem string // tmpfs, ext4 or btrfs; a plain directory if empty
	diskBytes  int64
	top, kafka string // lines of the nodes' file: at the top, and in [kafka]
}

// rig is a running cluster and a client.
type rig struct {
	*testcluster.Cluster
	t      *testing.T
	client *kgo.Client
}

func start(t *testing.T, s setup) *rig {
	t.Helper()
	if testing.Short() {
		t.Skip("it runs in the soak")
	}
	dir := t.TempDir()
	for i := 1; i <= s.nodes && s.fileSystem != ""; i++ {
		testcluster.Mount(t, filepath.Join(dir, fmt.Sprint("node", i)), s.fileSystem, s.diskBytes)
	}
	return startIn(t, dir, s)
}

// startIn is start for disks that are prepared in dir, as node1 and so on.
func startIn(t *testing.T, dir string, s setup) *rig {
	t.Helper()
	c := testcluster.StartCluster(t, s.nodes, testcluster.Options{Dir: dir, Config: s.top + quickUpkeep + s.kafka + "\n"})
	client, err := kgo.NewClient(kgo.SeedBrokers(c.Addresses()...), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DisableIdempotentWrite(),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(250_000), kgo.MetadataMinAge(100*time.Millisecond),
		kgo.MaxProduceRequestsInflightPerBroker(16)) // so that bulk is placed, and reaches segments at once
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	r := &rig{Cluster: c, t: t, client: client}
	r.awaitHealthy()
	return r
}

// await repeats check until it succeeds.
func (r *rig) await(what string, check func() error) {
	r.t.Helper()
	poll.Until(r.t, within, what, check)
}

func (r *rig) awaitHealthy() {
	r.t.Helper()
	r.await("a healthy cluster", func() error { _, err := r.try("status"); return err })
}

// awaitStatus waits until status reports a fault with the text, and returns its output.
func (r *rig) awaitStatus(text string) (out string) {
	r.t.Helper()
	r.await("the status "+text, func() (err error) {
		if out, err = r.try("status"); err == nil || !strings.Contains(out, text) {
			return fmt.Errorf("status says:\n%s", out)
		}
		return nil
	})
	return out
}

// try runs chronikctl, and returns its output. Any exit code but 0 is an error.
func (r *rig) try(line string) (string, error) { return r.Expect(r.t.Context(), 0, line) }

// do is like try, but an error ends the test.
func (r *rig) do(line string) string {
	r.t.Helper()
	out, err := r.try(line)
	if err != nil {
		r.t.Fatal(err)
	}
	return out
}

// write produces records to partition 0 with acks=all. The key may be nil.
func (r *rig) write(topic string, key []byte, count, size int, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(r.t.Context(), limit)
	defer cancel()
	value, records := bytes.Repeat([]byte("x"), size), make([]*kgo.Record, count)
	for i := range records {
		records[i] = &kgo.Record{Topic: topic, Key: key, Value: value}
	}
	return r.client.ProduceSync(ctx, records...).FirstErr()
}

// segments returns a node's segment files of partition 0, oldest first.
func (r *rig) segments(s *testcluster.Server, topic string) []string {
	r.t.Helper()
	topics, err := kadm.NewClient(r.client).ListTopicsWithInternal(r.t.Context(), topic)
	if err = errors.Join(err, topics.Error()); err != nil {
		r.t.Fatalf("describe %s: %v", topic, err)
	}
	return s.Segments(uuid.UUID(topics[topic].ID), 0)
}
