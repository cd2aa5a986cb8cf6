package claim

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/testkit/testcluster"
	"github.com/chronik-io/chronik/internal/testkit/teststore"
)

func TestMain(m *testing.M) {
	code := m.Run()
	testcluster.Cleanup()
	os.Exit(code)
}

// rig is a cluster with the tiered topic "t", which has one partition.
type rig struct {
	*testing.T
	ctx     context.Context
	cluster *testcluster.Cluster
	store   string
}

func (r *rig) must(err error) {
	if r.Helper(); err != nil {
		r.Fatal(err)
	}
}

func (r *rig) until(attempt func() error) {
	r.Helper()
	for err := attempt(); err != nil; err = attempt() {
		if r.ctx.Err() != nil {
			r.Fatalf("%v\n%s", err, r.cluster.Nodes[0].Log())
		}
		time.Sleep(50 * time.Millisecond)
	}
}

// ctl repeats a command until its output contains want.
func (r *rig) ctl(want string, args ...string) {
	r.Helper()
	r.until(func() error {
		args := append([]string{"-b", strings.Join(r.cluster.Addresses(), ",")}, args...)
		out, err := exec.CommandContext(r.ctx, testcluster.Tool(r.T, "chronikctl"), args...).CombinedOutput()
		if r.Logf("%s\n%s", args[2:], out); err != nil || !strings.Contains(string(out), want) {
			return fmt.Errorf("%s: %v, and no %q", args, err, want)
		}
		return nil
	})
}

func (r *rig) connect() *kgo.Client {
	client, err := kgo.NewClient(kgo.SeedBrokers(r.cluster.Addresses()...), kgo.MetadataMinAge(50*time.Millisecond))
	r.must(err)
	return client
}

// write produces a batch for each value, and returns the log end.
func (r *rig) write(values ...string) (end int64) {
	client := r.connect()
	defer client.Close()
	for _, v := range values {
		record := &kgo.Record{Topic: "t", Value: []byte(v)}
		r.must(client.ProduceSync(r.ctx, record).FirstErr())
		end = record.Offset + 1
	}
	return end
}

// offload writes values, and waits until they have left the leader's disk.
func (r *rig) offload(values ...string) {
	end, client := r.write(values...), r.connect()
	defer client.Close()
	r.until(func() error {
		starts, err := kadm.NewClient(client).ListLocalLogStartOffsets(r.ctx, "t")
		if at, _ := starts.Lookup("t", 0); err == nil && at.Offset < end {
			return fmt.Errorf("the disk has the log from %+v on", at)
		}
		return err
	})
}

func (r *rig) expect(want ...string) {
	r.Helper()
	records, err := testcluster.ReadAll(r.ctx, r.cluster.Addresses()[0], "t", 1)
	var got []string
	for _, record := range records {
		got = append(got, string(record.Value))
	}
	if err != nil || !slices.Equal(got, want) {
		r.Fatalf("read %v, want %v: %v", got, want, err)
	}
}

// objects returns the files of the store whose paths contain a text.
func (r *rig) objects(text string) (paths []string) {
	r.must(filepath.WalkDir(r.store, func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() && strings.Contains(path, text) { // files come and go
			paths = append(paths, path)
		}
		return nil
	}))
	return paths
}

// stopped calls fn for each node's directory while no node runs.
func (r *rig) stopped(fn func(node int, dir string)) {
	var killed sync.WaitGroup
	for _, s := range r.cluster.Nodes {
		killed.Go(s.Kill)
	}
	killed.Wait()
	started := make(chan error)
	for i, s := range r.cluster.Nodes {
		fn(i, s.Dir)
	}
	for _, s := range r.cluster.Nodes {
		go func() { started <- s.TryRestart() }()
	}
	for range r.cluster.Nodes {
		r.must(<-started)
	}
}

func (r *rig) killAndRestart() { r.stopped(func(int, string) {}) }

func (r *rig) awaitLog(text string) {
	r.Helper()
	r.until(func() error {
		if slices.ContainsFunc(r.cluster.Nodes, func(s *testcluster.Server) bool { return strings.Contains(s.Log(), text) }) {
			return nil
		}
		return fmt.Errorf("no node has logged %q", text)
	})
}

func TestOldDisksChangeNothingUntilTheyClaim(t *testing.T) {
	if testing.Short() {
		t.Skip("restarts three nodes four times, and waits for sweeps")
	}
	testcluster.Tool(t, "chronikctl")
	dir, env := teststore.Dir(t)
	r := &rig{T: t, store: dir.String(), cluster: testcluster.StartCluster(t, 3, testcluster.Options{
		Config: "[kafka]\n\"log.retention.check.interval.ms\" = \"200\"\n", Env: append(env, teststore.Intervals(0, time.Second, 100)...)})}
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	r.ctx = ctx
	r.ctl("", "topic", "create", "t", "-c", "remote.storage.enable=true", "-c", "local.retention.ms=1")
	r.offload("a", "b")
	copies := t.TempDir()
	r.stopped(func(node int, dir string) {
		r.must(exec.Command("cp", "-a", dir, filepath.Join(copies, fmt.Sprint(node))).Run())
	})
	r.offload("c", "d")
	r.ctl("", "topic", "create", "later")
	r.ctl("", "backup", "now")

	var before []string
	r.stopped(func(node int, dir string) {
		before = r.objects("")
		r.must(os.RemoveAll(dir))
		r.must(os.Rename(filepath.Join(copies, fmt.Sprint(node)), dir))
	})
	r.write("x", "y", "z") // in the epoch of c and d, or a nearby one
	r.awaitLog(`cannot sweep the store`)
	r.ctl("t-0 differs from the store", "store", "claim", "--dry-run")
	if after := r.objects(""); !slices.Equal(before, after) {
		t.Fatalf("the old copy has changed the store from %v to %v", before, after)
	}
	cluster := filepath.Base(filepath.Dir(r.objects("/owner")[0]))
	r.ctl("The cluster owns", "store", "claim", "--accept-data-loss", cluster)
	r.killAndRestart()
	r.ctl("nothing to claim", "store", "claim", "--dry-run")
	r.ctl("nothing to claim", "store", "claim", "--yes")
	r.offload("e")
	r.expect("a", "b", "c", "d", "e")

	r.ctl("", "backup", "now")
	chunk := r.objects(".chunk")[0]
	orphan := filepath.Join(filepath.Dir(chunk), "0000000000000001-00000000-0000000000000000.chunk")
	r.must(os.WriteFile(orphan, []byte("x"), 0o600))
	r.until(func() error { // one manifest of each backup stays
		if left := r.objects(".manifest"); len(left) > 2 || len(r.objects(orphan)) > 0 {
			return fmt.Errorf("the store still has the orphan, or %v", left)
		}
		return nil
	})
	r.ctl("", "backup", "verify", "1")
	r.ctl("", "backup", "verify", "2")
	r.killAndRestart()
	r.expect("a", "b", "c", "d", "e")
}
