//go:build deploy

package floods

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/budget"
	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

const settings = `[kafka]
"authorizer.class.name" = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
"super.users" = "User:ANONYMOUS"
"group.initial.rebalance.delay.ms" = 0
`

func docker(t *testing.T, input io.Reader, args ...string) string {
	t.Helper()
	cmd := exec.Command("docker", args...)
	cmd.Stdin = input
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("docker %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return strings.TrimSpace(string(out))
}

// importImage returns an image that has only the server.
func importImage(t *testing.T) string {
	program, err := os.ReadFile(testcluster.Binary(t))
	if err != nil {
		t.Fatal(err)
	}
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	err = w.WriteHeader(&tar.Header{Name: "chronik-server", Mode: 0o755, Size: int64(len(program))})
	_, written := w.Write(program)
	if err := errors.Join(err, written, w.Close()); err != nil {
		t.Fatal(err)
	}
	image := docker(t, &archive, "import", "-")
	t.Cleanup(func() { docker(t, nil, "rmi", image) })
	return image
}

// node is a server in a container of 256 MiB, without swap.
type node struct {
	t           *testing.T
	id          string
	kafka, http string
}

func startNode(t *testing.T, image string) *node {
	n := &node{t: t, kafka: testcluster.FreeAddress(t), http: testcluster.FreeAddress(t)}
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "node.toml"), []byte(settings), 0o600); err != nil {
		t.Fatal(err)
	}
	n.id = docker(t, nil, "create", "--memory", "256m", "--memory-swap", "256m", "--network", "host",
		"--user", fmt.Sprint(os.Getuid()), "--volume", dir+":/node", image,
		"/chronik-server", "start", "--config", "/node/node.toml", "--data-dir", "/node/data",
		"--kafka", n.kafka, "--http", n.http, "--wal", testcluster.FreeAddress(t), "--raft", testcluster.FreeAddress(t))
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("end of the node's log:\n%s", docker(t, nil, "logs", "--tail", "30", n.id))
		}
		docker(t, nil, "rm", "--force", n.id)
	})
	n.start()
	if log := docker(t, nil, "logs", n.id); !strings.Contains(log, "limit_bytes=268435456 source=container") {
		t.Fatalf("the node does not see the limit of its container:\n%s", log)
	}
	return n
}

func (n *node) start() {
	n.t.Helper()
	docker(n.t, nil, "start", n.id)
	poll.Until(n.t, 2*time.Minute, "the node is ready", func() error {
		n.mustRun()
		if ready, err := n.metric("chronik_ready"); ready != 1 {
			return errors.Join(errors.New("not ready"), err)
		}
		return nil
	})
}

func (n *node) kill() { docker(n.t, nil, "kill", n.id) }

func (n *node) mustRun() {
	n.t.Helper()
	const format = "running {{.State.Running}}, out of memory {{.State.OOMKilled}}"
	if state := docker(n.t, nil, "inspect", "--format", format, n.id); state != "running true, out of memory false" {
		n.t.Fatal(state)
	}
}

func (n *node) metric(name string) (float64, error) {
	client := http.Client{Timeout: time.Minute}
	resp, err := client.Get("http://" + n.http + "/metrics")
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	found := regexp.MustCompile(`(?m)^` + regexp.QuoteMeta(name) + ` (\S+)$`).FindSubmatch(body)
	if found == nil {
		return 0, errors.Join(fmt.Errorf("no metric %s", name), err)
	}
	return strconv.ParseFloat(string(found[1]), 64)
}

// resists reports whether the budget of a kind has refused or evicted something.
func (n *node) resists(kind budget.Kind) (bool, error) {
	var errs []error
	read := func(name string) float64 {
		value, err := n.metric(fmt.Sprintf("chronik_budget_%s{kind=%q}", name, kind))
		errs = append(errs, err)
		return value
	}
	acted := read("refused_total")+read("evicted_total") > 0
	return acted, errors.Join(errs...)
}

// peakMiB returns the most resident memory of the node so far, including its code.
func (n *node) peakMiB() string {
	pid := docker(n.t, nil, "inspect", "--format", "{{.State.Pid}}", n.id)
	status, _ := os.ReadFile("/proc/" + pid + "/status")
	found := regexp.MustCompile(`VmHWM:\s*(\d+)`).FindSubmatch(status)
	if found == nil { // the engine has other process ids
		return "unknown"
	}
	kib, _ := strconv.Atoi(string(found[1]))
	return strconv.Itoa(kib >> 10)
}

// ctl runs chronikctl, and returns its output whatever its exit code.
func (n *node) ctl(args ...string) string {
	out, _ := exec.Command(testcluster.Tool(n.t, "chronikctl"), append([]string{"-b", n.kafka}, args...)...).CombinedOutput()
	return string(out)
}
