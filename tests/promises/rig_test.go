package promises

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

const (
	patience = 90 * time.Second // for any one step
	password = "correct horse"
)

var tools = []string{"chronik-server", "chronikctl", "chronik-bench", "chronik-top"}

func TestMain(m *testing.M) {
	// The tests mostly wait, so by default more of them run at once than a small machine has cores.
	if err := flag.Set("test.parallel", "6"); err != nil {
		panic(err)
	}
	code := m.Run()
	testcluster.Cleanup()
	os.Exit(code)
}

// thisBuild returns the directory with the binaries of the working tree.
func thisBuild(t *testing.T) (dir string) {
	for _, name := range tools {
		dir = filepath.Dir(testcluster.Tool(t, name))
	}
	return dir
}

// building keeps parallel tests from each compiling a release that is not in the cache yet.
var building sync.Mutex

// releaseBuild returns the directory with the binaries of a commit. Releases before the last are left to the soak.
func releaseBuild(t *testing.T, commit string) string {
	if which := os.Getenv("CHRONIK_RELEASES"); which != "" && which != "all" {
		t.Fatalf("CHRONIK_RELEASES is %q; it must be all or empty", which)
	} else if which == "" && commit != releases[0].commit && commit != *surfaceOf {
		t.Skipf("needs the earlier release %s: set CHRONIK_RELEASES=all, as the soak does", commit)
	}
	building.Lock()
	defer building.Unlock()
	return strings.TrimSpace(output(t, "../../scripts/release-binaries.sh", commit))
}

func output(t *testing.T, name string, args ...string) string {
	t.Helper()
	var stderr strings.Builder
	cmd := exec.CommandContext(t.Context(), name, args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s %v: %v\n%s", name, args, err, &stderr)
	}
	return string(out)
}

// rig runs the binaries of one build in a home directory of their own.
type rig struct {
	*testcluster.Cluster
	t        *testing.T
	bin, dir string
	env      []string
	nodeEnv  []string // for the nodes that start founds
	racks    bool     // each node has a rack of its own
}

func newRig(t *testing.T, bin string) *rig {
	r := &rig{t: t, bin: bin, dir: t.TempDir()}
	r.env = []string{"HOME=" + r.dir, "PASSWORD=" + password}
	return r
}

func (r *rig) check(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) setenv(name, value string) { r.env = append(r.env, name+"="+value) }

// start founds a cluster with the settings that a release of this metadata.version knows. From version 3 on, users log in at $LOGIN.
func (r *rig) start(nodes, version int) {
	config := func(node int) string {
		text := "wal_max_bytes = 268435456\n[kafka]\ngroup.initial.rebalance.delay.ms = 0\noffsets.topic.num.partitions = 3\n"
		if r.racks {
			text += fmt.Sprintf("broker.rack = 'r%d'\n", node)
		}
		if version >= 2 {
			text += "transaction.state.log.num.partitions = 3\nlog.cleaner.backoff.ms = 200\n"
		}
		if version >= 4 {
			text += "share.coordinator.state.topic.num.partitions = 3\n"
		}
		if version >= 3 {
			login := testcluster.FreeAddress(r.t)
			r.setenv("LOGIN", login)
			text += fmt.Sprintf("listeners = 'PLAINTEXT://KAFKA,SASL_PLAINTEXT://%s'\n", login)
		}
		return text
	}
	o := testcluster.Options{Binary: filepath.Join(r.bin, "chronik-server"), NodeConfig: config, Env: r.nodeEnv}
	if nodes == 1 {
		o.Config = strings.ReplaceAll(config(0), "KAFKA", testcluster.FreeAddress(r.t))
		r.Cluster = &testcluster.Cluster{Nodes: []*testcluster.Server{testcluster.Start(r.t, o)}}
	} else {
		r.Cluster = testcluster.StartCluster(r.t, nodes, o)
	}
	r.setenv("CHRONIK_BOOTSTRAP", r.Nodes[0].Kafka)
	r.setenv("DATA", r.Nodes[0].Dir)
	r.await("chronikctl status")
}

// eachNode calls f for all nodes at once.
func (r *rig) eachNode(f func(*testcluster.Server) error) {
	r.t.Helper()
	var wg sync.WaitGroup
	errs := make([]error, len(r.Nodes))
	for i, s := range r.Nodes {
		wg.Go(func() { errs[i] = f(s) })
	}
	wg.Wait()
	r.check(errors.Join(errs...))
}

func (r *rig) client(options ...kgo.Opt) *kgo.Client {
	c, err := kgo.NewClient(append(options, kgo.SeedBrokers(r.Addresses()...), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.MetadataMinAge(50*time.Millisecond), kgo.FetchMaxWait(200*time.Millisecond))...)
	r.check(err)
	r.t.Cleanup(c.Close)
	return c
}

// step returns the context for one step.
func (r *rig) step() context.Context {
	ctx, cancel := context.WithTimeout(r.t.Context(), patience)
	r.t.Cleanup(cancel)
	return ctx
}

// shell runs a command line. Of the test's own environment it sees only PATH.
func (r *rig) shell(line string, env ...string) (stdout, stderr string, code int) {
	r.t.Helper()
	var out, errOut strings.Builder
	cmd := exec.CommandContext(r.step(), "bash", "-c", line)
	cmd.Dir, cmd.Stdout, cmd.Stderr, cmd.WaitDelay = r.dir, &out, &errOut, 10*time.Second
	cmd.Env = append(append([]string{"PATH=" + r.bin + ":" + os.Getenv("PATH")}, r.env...), env...)
	if err := cmd.Run(); cmd.ProcessState.ExitCode() < 0 {
		r.t.Fatalf("%s: %v\n%s%s", line, err, &out, &errOut)
	}
	return out.String(), errOut.String(), cmd.ProcessState.ExitCode()
}

func (r *rig) try(line string, env ...string) (string, error) {
	r.t.Helper()
	out, stderr, code := r.shell(line, env...)
	if code != 0 {
		return "", fmt.Errorf("%s: exit code %d\n%s%s", line, code, out, stderr)
	}
	return out, nil
}

// must returns the output of a command line that has to succeed.
func (r *rig) must(line string, env ...string) string {
	r.t.Helper()
	out, err := r.try(line, env...)
	r.check(err)
	return out
}

// await repeats a command line until it succeeds.
func (r *rig) await(line string, env ...string) (out string) {
	r.t.Helper()
	r.eventually(func() (err error) {
		out, err = r.try(line, env...)
		return err
	})
	return out
}

func (r *rig) expect(line, want string) {
	r.t.Helper()
	if got := r.await(line); got != want {
		r.t.Errorf("%s prints %q, want %q", line, got, want)
	}
}

func (r *rig) decode(line string, into any) {
	r.t.Helper()
	r.check(json.Unmarshal([]byte(r.must(line)), into))
}

func (r *rig) eventually(f func() error) {
	r.t.Helper()
	poll.Until(r.t, patience, "the cluster", f)
}
