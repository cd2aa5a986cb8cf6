package chroniktest

import (
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/meta/datadir"
)

// breakFiles makes the writes of a node to the open files in one of its directories fail, by making their descriptors read-only.
func breakFiles(t testing.TB, c *Cluster, id int, dir string) {
	dir, err := filepath.EvalSymlinks(filepath.Join(c.configs[id-1].DataDir, dir))
	check(t, err)
	links, err := filepath.Glob("/proc/self/fd/*")
	check(t, err)
	for _, link := range links {
		if path, _ := os.Readlink(link); filepath.Dir(path) == dir {
			readOnly, err := os.Open(path)
			check(t, err)
			fd, _ := strconv.Atoi(filepath.Base(link))
			check(t, syscall.Dup3(int(readOnly.Fd()), fd, syscall.O_CLOEXEC))
			check(t, readOnly.Close())
		}
	}
}

// This test replaces descriptors, so it does not run in parallel with others.
func TestFatalErrorFailsTheTest(t *testing.T) {
	for want, test := range map[string]func(testing.TB){
		"wal": func(t testing.TB) {
			c := Start(t, Topic("orders", 1))
			produce(t, c, "a")
			breakFiles(t, c, 1, datadir.WAL)
			client := connect(t, c)
			defer client.Close()
			client.Produce(t.Context(), &kgo.Record{Topic: "orders"}, nil)
			<-c.members[0].stopped
		},
		// Raft panics if it cannot store a new term. Whichever node leads, the restarts of the other two bring an election or a write.
		"raft": func(t testing.TB) {
			c := Start(t, Nodes(3))
			breakFiles(t, c, 3, datadir.Raft)
			c.StopNode(t, 1)
			c.StopNode(t, 2)
			c.members[0] = launch(c.configs[0], c.report)
			<-c.members[2].stopped
		},
	} {
		got := record(t, test)
		if _, cause, _ := strings.Cut(got, "fatal error, stopping"); !strings.Contains(got, errFatal.Error()) || !strings.Contains(cause, want) {
			t.Errorf("want a fatal error of %s, got:\n%s", want, got)
		}
	}
}

func TestNodeTakesLittleSpace(t *testing.T) {
	t.Parallel()
	c := Start(t, Topic("orders", 3))
	produce(t, c, "a")
	c.StopNode(t, 1)
	c.StartNode(t, 1)
	expect(t, c, "a")
	c.StopNode(t, 1)
	var used int64
	check(t, filepath.Walk(c.configs[0].DataDir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil {
			used += info.Sys().(*syscall.Stat_t).Blocks * 512
		}
		return err
	}))
	if used > 4<<20 {
		t.Errorf("the node takes %d bytes", used)
	}
}
