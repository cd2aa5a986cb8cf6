package disks

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/chronik-io/chronik/internal/testkit/prerequisite"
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
		mount(t, filepath.Join(dir, fmt.Sprint("node", i)), s.fileSystem, s.diskBytes)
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

// mount puts a new file system at path until the test ends.
func mount(t *testing.T, path, kind string, size int64) {
	t.Helper()
	if err := os.Mkdir(path, 0o700); err != nil {
		t.Fatal(err)
	}
	image := path + ".img"
	create, attach := []string{"truncate", "-s", fmt.Sprint(size), image}, []string{"mount", "-o", "loop", image, path}
	steps, known := map[string][][]string{
		"tmpfs": {{"mount", "-t", "tmpfs", "-o", fmt.Sprint("size=", size), "tmpfs", path}},
		"ext4":  {create, {"mkfs.ext4", "-q", "-m", "0", image}, attach}, // without blocks that only root may use
		"btrfs": {create, {"mkfs.btrfs", "-q", image}, attach},
	}[kind]
	if !known {
		t.Fatalf("unknown file system %q", kind)
	}
	for _, step := range steps {
		if out, err := exec.Command(step[0], step[1:]...).CombinedOutput(); err != nil {
			prerequisite.Missing(t, "%v: %v: %s", step, err, out)
		}
	}
	t.Cleanup(func() {
		if out, err := exec.Command("umount", "-l", path).CombinedOutput(); err != nil {
			t.Errorf("unmount %s: %v: %s", path, err, out)
		}
	})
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

// free returns the free bytes of a node's disk.
func (r *rig) free(s *testcluster.Server) int64 {
	r.t.Helper()
	var st syscall.Statfs_t
	if err := syscall.Statfs(s.Dir, &st); err != nil {
		r.t.Fatal(err)
	}
	return int64(st.Bavail) * int64(st.Bsize)
}

// leave lets another program's file grow until at most that many bytes are free on a node's disk, or nothing more can be written.
func (r *rig) leave(s *testcluster.Server, free int64) {
	r.t.Helper()
	f, err := os.OpenFile(filepath.Join(s.Dir, "other"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		r.t.Fatal(err)
	}
	defer f.Close()
	block := make([]byte, 16*mib)
	for excess := r.free(s) - free; excess > 0 && len(block) > 0; excess = r.free(s) - free {
		_, err := f.Write(block[:min(excess, int64(len(block)))])
		if err = errors.Join(err, f.Sync()); errors.Is(err, syscall.ENOSPC) {
			block = block[:len(block)/16]
		} else if err != nil {
			r.t.Fatal(err)
		}
	}
}
