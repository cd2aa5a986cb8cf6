//go:build !old

package clients

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
)

// This file has what the tests of run.sh's suite "store" share: three nodes with a directory as their store. All use the same ports, so the
// tests run one after the other.

const siteSettings = `[store]
url = %q
%s
[kafka]
"log.retention.check.interval.ms" = 500
"offsets.topic.num.partitions" = 3
"transaction.state.log.num.partitions" = 3
"share.coordinator.state.topic.num.partitions" = 3
`

// site is an application, and the machines of its cluster. The field chronik is the cluster that runs on them now.
type site struct {
	*migration
	dir      string
	disks    string // of the nodes, with their logs and pids
	store    string
	settings string
}

// newSite starts a cluster. intervals are lines of its section [store].
func newSite(t *testing.T, intervals ...string) *site {
	parent := os.Getenv("CHRONIK_SITES")
	if parent == "" {
		t.Skip("CHRONIK_SITES is not set: run tests/clients/run.sh store")
	}
	dir := filepath.Join(parent, t.Name())
	s := &site{migration: newApplication(t), dir: dir, disks: filepath.Join(dir, "nodes"), store: filepath.Join(dir, "store")}
	s.settings, s.explain = fmt.Sprintf(siteSettings, s.store, strings.Join(intervals, "\n")), s.complaints
	s.must(os.MkdirAll(s.store, 0o700))
	t.Cleanup(func() { s.nodes("kill") })
	s.startEmpty()
	return s
}

func (s *site) nodes(args ...string) {
	s.t.Helper()
	cmd := exec.Command("store/nodes.sh", args...)
	cmd.Env = append(os.Environ(), "DATA="+s.disks, "SETTINGS="+s.settings)
	if out, err := cmd.CombinedOutput(); err != nil {
		s.t.Fatalf("nodes.sh %s: %v\n%s%s", args[0], err, out, s.complaints())
	}
}

// crash kills the nodes. It closes the test's own clients, which would create their topics in the next cluster.
func (s *site) crash() {
	s.nodes("kill")
	if s.chronik != nil {
		s.chronik.producer.close()
		s.chronik.admin.Close()
	}
}

// startEmpty kills the nodes, deletes their disks and founds a new cluster at the same addresses.
func (s *site) startEmpty() {
	s.crash()
	s.must(os.RemoveAll(s.disks))
	s.startNodes()
	s.awaitLog("the cluster owns its store")
}

func (s *site) startNodes() {
	port, err := strconv.Atoi(os.Getenv("BASE_PORT"))
	s.must(err)
	s.chronik = connectTo(s.t, fmt.Sprintf("127.0.0.1:%d,127.0.0.1:%d,127.0.0.1:%d", port, port+1, port+2), franz)
	s.nodes("start")
}

func (s *site) clusterID() string {
	m, err := s.chronik.admin.BrokerMetadata(within(s.t, patience))
	s.must(err)
	return m.Cluster
}

// logs returns what the three nodes have logged.
func (s *site) logs() (all string) {
	for n := 1; n <= 3; n++ {
		text, _ := os.ReadFile(filepath.Join(s.disks, fmt.Sprintf("node%d.log", n))) // it is missing before the start
		all += string(text)
	}
	return all
}

func (s *site) awaitLog(text string) {
	s.t.Helper()
	s.await("a node to log", func() error {
		if !strings.Contains(s.logs(), text) {
			return fmt.Errorf("none has logged %q", text)
		}
		return nil
	})
}

// complaints returns the latest warnings and errors of the nodes.
func (s *site) complaints() string {
	lines := slices.DeleteFunc(slices.Sorted(strings.Lines(s.logs())), func(l string) bool { return strings.Contains(l, "level=INFO") })
	return strings.Join(lines[max(0, len(lines)-40):], "")
}

// backup runs a subcommand of chronikctl backup. The error has all that it printed.
func (s *site) backup(args ...string) ([]byte, error) {
	var stderr strings.Builder
	cmd := exec.CommandContext(within(s.t, 5*patience), "../../bin/chronikctl", slices.Concat([]string{"backup"}, args, []string{"-b", s.chronik.servers})...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("backup %s: %w\n%s%s", args[0], err, out, &stderr)
	}
	return out, err
}

func (s *site) mustBackup(args ...string) {
	s.t.Helper()
	if _, err := s.backup(args...); err != nil {
		s.t.Fatalf("%v%s", err, s.complaints())
	}
}

// newestComplete returns the number of the newest complete backup that `backup list` shows, or 0.
func (s *site) newestComplete(args ...string) (number int, err error) {
	var doc struct {
		Items []struct {
			Number int
			State  string
		}
	}
	out, err := s.backup(append([]string{"list", "-o", "json"}, args...)...)
	if json.Unmarshal(out, &doc) != nil { // a backup that expires during the listing changes only the exit code
		return 0, fmt.Errorf("no list in %q: %v", out, err)
	}
	for _, b := range doc.Items {
		if b.State == "complete" {
			number = max(number, b.Number)
		}
	}
	return number, nil
}

// tiered returns the settings of a topic that keeps records on disk for so many milliseconds.
func tiered(localMs string) map[string]*string {
	return map[string]*string{"remote.storage.enable": new("true"), "local.retention.ms": &localMs}
}

// offload waits until all records of the input have left the disks, and keeps later ones there. It returns the local starts.
func (s *site) offload() []int64 {
	ends, err := offsetsOf(s.t, s.chronik.admin.ListEndOffsets, s.input)
	s.must(err)
	s.await("the records to leave the disks", func() error {
		starts, err := offsetsOf(s.t, s.chronik.admin.ListLocalLogStartOffsets, s.input)
		if err == nil && !slices.Equal(starts, ends) {
			err = fmt.Errorf("these begin at %v, and the log ends at %v", starts, ends)
		}
		return err
	})
	altered, err := s.chronik.admin.AlterTopicConfigs(within(s.t, patience), []kadm.AlterConfig{{Name: "local.retention.ms", Value: new("86400000")}}, s.input)
	s.must(err)
	s.must(altered[0].Err)
	return ends
}

// awaitNumbers waits until results returns each number from first to the last one written, and fails if it has another or has one twice.
func (s *site) awaitNumbers(who string, first int, results func() ([]string, error)) {
	s.t.Helper()
	s.await(who, func() error {
		values, err := results()
		if err != nil {
			return err
		}
		for n := range first {
			values = append(values, strconv.Itoa(n))
		}
		v := compareNumbers(values, s.written)
		if len(v.repeated)+len(v.extra) > 0 {
			s.t.Fatalf("%s, which begins at %d: %v", who, first, v.err())
		}
		return v.err()
	})
}

// collector keeps the events of one client.
type collector struct{ history }

func (c *collector) report(e event) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.events = append(c.events, e)
}

// all returns the numbers of the events of one kind.
func (c *collector) all(what string) (numbers []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, e := range c.events {
		if e.what == what {
			numbers = append(numbers, strconv.Itoa(e.number))
		}
	}
	return numbers
}

// numbers returns all as a function for awaitNumbers.
func (c *collector) numbers(what string) func() ([]string, error) {
	return func() ([]string, error) { return c.all(what), nil }
}
