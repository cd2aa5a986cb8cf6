package security

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/security/certs"
	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/chronik-io/chronik/internal/testkit/prerequisite"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

// machines are three nodes on loopback addresses of their own, and somebody who types commands.
type machines struct {
	t     *testing.T
	dir   string
	env   []string
	ports [3]string // for clients, for nodes, and for Raft; the same on each machine
	logs  [3]*log
}

// log is the output of a process.
type log struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *log) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(b)
}

func (l *log) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

func newMachines(t *testing.T) *machines {
	t.Helper()
	m := &machines{t: t, dir: t.TempDir()}
	testcluster.Tool(t, "chronik-server")
	m.env = append(os.Environ(), "PATH="+filepath.Dir(testcluster.Tool(t, "chronikctl"))+":"+os.Getenv("PATH"), "HOME="+m.dir, "XDG_CONFIG_HOME="+m.dir, "XDG_CACHE_HOME="+m.dir,
		"CHRONIK_HTTP=off", "CHRONIK_NEW_PASSWORD=a secret", "CHRONIK_PASSWORD=a secret")
	l, err := net.Listen("tcp", "127.0.0.3:0")
	if err != nil {
		prerequisite.Missing(t, "this machine has only one loopback address: %v", err)
	}
	_ = l.Close()
	for i := range m.ports {
		_, m.ports[i], _ = net.SplitHostPort(testcluster.FreeAddress(t))
	}
	return m
}

// types executes a command line, and returns its output, which must match a pattern.
func (m *machines) types(line, want string) string {
	m.t.Helper()
	ctx, cancel := context.WithTimeout(m.t.Context(), time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", "-c", line)
	cmd.Dir, cmd.Env = m.dir, m.env
	out, err := cmd.CombinedOutput()
	if err != nil || !regexp.MustCompile(want).Match(out) {
		m.t.Fatalf("$ %s\n%s\nerror %v; want a match of %s", line, out, err, want)
	}
	m.t.Logf("$ %s\n%s", line, out)
	return string(out)
}

// start writes the configuration of a node and starts it.
func (m *machines) start(id int) {
	m.t.Helper()
	var peers []string
	for p := range 3 {
		ip := fmt.Sprintf("127.0.0.%d", p+1)
		peers = append(peers, fmt.Sprintf("{ id = %d, kafka = %q, wal = %q, raft = %q }", p+1, ip+":"+m.ports[0], ip+":"+m.ports[1], ip+":"+m.ports[2]))
	}
	ip := fmt.Sprintf("127.0.0.%d", id)
	text := fmt.Sprintf("node_id = %d\ndata_dir = \"data%d\"\ntls = { ca = \"certs/ca.crt\", cert = \"certs/node%d.crt\", key = \"certs/node%d.key\" }\n"+
		"bind = { kafka = %q, wal = %q, raft = %q }\npeers = [ %s ]\n", id, id, id, id, ip+":"+m.ports[0], ip+":"+m.ports[1], ip+":"+m.ports[2], strings.Join(peers, ", "))
	if err := os.WriteFile(filepath.Join(m.dir, fmt.Sprintf("node%d.toml", id)), []byte(text), 0o600); err != nil {
		m.t.Fatal(err)
	}
	cmd := exec.Command("bash", "-c", fmt.Sprintf("exec chronik-server start --config node%d.toml", id))
	out := &log{}
	m.logs[id-1] = out
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = m.dir, m.env, out, out
	if err := cmd.Start(); err != nil {
		m.t.Fatal(err)
	}
	m.t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait() // it was killed
		if m.t.Failed() {
			m.t.Logf("log of node %d:\n%s", id, out)
		}
	})
}

// awaits returns the first match in the log of a node.
func (m *machines) awaits(id int, pattern string) (found []string) {
	m.t.Helper()
	re := regexp.MustCompile(pattern)
	poll.True(m.t, 30*time.Second, fmt.Sprintf("node %d to log %s", id, pattern), func() bool {
		found = re.FindStringSubmatch(m.logs[id-1].String())
		return found != nil
	})
	return found
}

// Three machines get TLS from the start. Nobody can use the cluster until there is a super user, whose creation the log suggests.
func TestThreeMachines(t *testing.T) {
	m := newMachines(t)
	m.types("chronikctl cert create-ca --dir certs", "certs/ca.crt.*certs/ca.key")
	m.types("for i in 1 2 3; do chronikctl cert create-node --id $i --host 127.0.0.$i --dir certs; done", "certs/node3.crt.*certs/node3.key")
	for id := range 3 {
		m.start(id + 1)
	}
	var next string
	for id := range 3 {
		next = m.awaits(id+1, `msg="ready, closed to clients" next="([^"]+)"`)[1]
	}
	m.types(strings.Replace(next, "NAME", "admin", 1), "admin.*super user")
	dirs := []string{filepath.Join(m.dir, "data1"), filepath.Join(m.dir, "data2"), filepath.Join(m.dir, "data3")}
	awaitApplied(t, dirs...)
	m.types(fmt.Sprintf("chronikctl profile add prod -b 127.0.0.1:%[1]s,127.0.0.2:%[1]s --ca certs/ca.crt --user admin", m.ports[0]), "")
	m.types("chronikctl cluster status --exit-when-healthy", `HEALTHY .*tolerates 1 further failure[\s\S]*CERT[\s\S]*396 d`)
	m.types("chronikctl cluster security status", "enabled[\\s\\S]*super users: admin")

	// An application gets what it needs, and nothing else.
	m.types("chronikctl user create shop && chronikctl topic create orders secrets && chronikctl acl create shop write orders", "created")
	awaitApplied(t, dirs...)
	m.types("echo 1 | chronikctl --user shop produce orders", "")
	m.types("echo 1 | chronikctl --user shop produce secrets && exit 1 || exit 0", "(?i)permission|authoriz|not allowed|denied")
	m.types("chronikctl user delete admin --yes && exit 1 || exit 0", "last super user cannot be removed")

	// Mistakes are reported at once.
	m.types("echo 1 | CHRONIK_PASSWORD=wrong chronikctl produce orders --create; test $? = 4", "refused the user name or the password")
	m.types("! chronikctl cert revoke ca", "not the name of a node or a client")
	m.types("! chronikctl cert create-node --id 4 --host 0.0.0.0", "only an address to listen on")

	// A certificate ends soon, and the status says how to renew it.
	_, err := certs.CreateNode(filepath.Join(m.dir, "certs"), 2, []string{"127.0.0.2"}, 100, time.Now().Add(-88*24*time.Hour))
	must(t, err)
	m.awaits(2, `certificate loaded`)
	status := m.types("chronikctl cluster status", "▲ the certificate of node 2 expires in 11 days")
	renew := regexp.MustCompile(`next: (chronikctl cert create-node --id 2 --host 127\.0\.0\.2)\n`).FindStringSubmatch(status)
	if renew == nil {
		t.Fatal("the status does not say how to renew it")
	}
	m.types(renew[1], "certs/node2.crt")
	m.awaits(2, `certificate loaded[\s\S]*certificate loaded`)
	if out := m.types("chronikctl cluster status", "HEALTHY"); strings.Contains(out, "certificate") {
		t.Errorf("after the renewal:\n%s", out)
	}
}
