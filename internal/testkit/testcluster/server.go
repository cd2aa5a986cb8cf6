package testcluster

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

const (
	startTimeout = 60 * time.Second
	maxLog       = 1 << 20 // bytes of a process's log to keep
)

// Options configures Start.
type Options struct {
	Dir    string   // data directory; a temporary directory if empty
	Config string   // content of the configuration file; no file if empty
	Args   []string // additional flags of the start command
	Env    []string // additional environment variables
	Binary string   // path of the server; built from this repository if empty
	// KernelPorts lets the kernel choose the ports. By default they are outside the range that the kernel uses for clients. A client
	// that dials a stopped server on a port in that range may get this very port, connect to itself, and prevent the server from starting.
	KernelPorts bool
	// NodeConfig returns what follows Config in the configuration of the node at an index, where KAFKA stands for the node's address for
	// clients; it may be nil. Proxied connects the nodes through Cluster.Net. Both are for StartCluster only.
	NodeConfig func(node int) string
	Proxied    bool
}

// Server is a server process.
type Server struct {
	Kafka, WAL, Raft, HTTP  string // bound addresses
	ProxiedWAL, ProxiedRaft string // where other nodes reach WAL and Raft if Options.Proxied is set
	Dir                     string
	ReadyMs                 int64 // as reported by the server
	StartTook               time.Duration

	o      Options
	t      testing.TB
	up     func()     // called before the process starts; may be nil
	down   func()     // called when the process has exited
	mu     sync.Mutex // guards the fields below
	cmd    *exec.Cmd
	exited chan struct{}
	err    error // how the process exited; valid once exited is closed
	log    logTail
}

// buildDir returns the directory for binaries, created once per test binary.
var buildDir = sync.OnceValues(func() (string, error) { return os.MkdirTemp("", "chronik-test-") })

// builds compile the server and the tools, each at most once per test binary.
var builds = map[string]func() (string, error){
	"chronik-server": sync.OnceValues(func() (string, error) { return compile("chronik-server") }),
	"chronikctl":     sync.OnceValues(func() (string, error) { return compile("chronikctl") }),
	"chronik-bench":  sync.OnceValues(func() (string, error) { return compile("chronik-bench") }),
	"chronik-top":    sync.OnceValues(func() (string, error) { return compile("chronik-top") }),
}

// compile builds a command, unless CHRONIK_TEST_TOOLS names a directory with all of them.
func compile(name string) (string, error) {
	if dir := os.Getenv("CHRONIK_TEST_TOOLS"); dir != "" {
		return filepath.Join(dir, name), nil
	}
	dir, err := buildDir()
	if err != nil {
		return "", err
	}
	path := filepath.Join(dir, name)
	cmd := exec.Command("go", "build", "-o", path, "github.com/chronik-io/chronik/cmd/"+name)
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build %s: %w\n%s", name, err, out)
	}
	return path, nil
}

// Tool returns the path of a command built from this repository: chronik-server, chronikctl, chronik-bench or chronik-top.
func Tool(t testing.TB, name string) string {
	t.Helper()
	build, ok := builds[name]
	if !ok {
		t.Fatalf("unknown command %q", name)
	}
	path, err := build()
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// Binary returns the path of a server built from this repository, or the value of CHRONIK_TEST_BINARY if set.
func Binary(t testing.TB) string {
	t.Helper()
	if path := os.Getenv("CHRONIK_TEST_BINARY"); path != "" {
		return path
	}
	return Tool(t, "chronik-server")
}

// Main is the TestMain of a package that starts servers.
func Main(m *testing.M) {
	m.Run()
	Cleanup()
}

// Cleanup removes the built binaries.
func Cleanup() {
	if dir, err := buildDir(); err == nil {
		_ = os.RemoveAll(dir) // leftovers are in the temporary directory
	}
}

// Start starts a server and waits until it is ready.
func Start(t testing.TB, o Options) *Server {
	t.Helper()
	if o.Dir == "" {
		o.Dir = filepath.Join(t.TempDir(), "data")
	}
	if o.Binary == "" {
		o.Binary = Binary(t)
	}
	s := &Server{t: t, o: o, Dir: o.Dir}
	for _, address := range []*string{&s.Kafka, &s.WAL, &s.Raft, &s.HTTP} {
		*address = "127.0.0.1:0"
		if !o.KernelPorts {
			*address = FreeAddress(t)
		}
	}
	t.Cleanup(func() {
		s.Kill()
		if t.Failed() {
			t.Logf("log of the server:\n%s", s.Log())
		}
	})
	s.Restart()
	return s
}

// Restart starts the process again with the same directory and ports, and waits until it is ready.
func (s *Server) Restart() {
	s.t.Helper()
	if err := s.TryRestart(); err != nil {
		s.t.Fatalf("start chronik-server: %v\n%s", err, s.Log())
	}
}

// TryRestart is like Restart, but returns an error if the start fails.
func (s *Server) TryRestart() error { return s.TryRestartWith() }

// TryRestartWith is like TryRestart, with more flags for this start only.
func (s *Server) TryRestartWith(flags ...string) error {
	args := []string{"start", "--data-dir", s.Dir, "--wal", s.WAL, "--raft", s.Raft, "--http", s.HTTP}
	if !strings.Contains(s.o.Config, "listeners") { // which contain the address
		args = append(args, "--kafka", s.Kafka)
	}
	if s.o.Config != "" {
		path := filepath.Join(s.t.TempDir(), "node.toml")
		if err := os.WriteFile(path, []byte(s.o.Config), 0o600); err != nil {
			return err
		}
		args = append(args, "--config", path)
	}
	cmd := exec.Command(s.o.Binary, slices.Concat(args, s.o.Args, flags)...)
	cmd.Env = append(os.Environ(), s.o.Env...)
	cmd.Stderr = &s.log
	out, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if s.up != nil {
		s.up()
	}
	begin := time.Now()
	if err := cmd.Start(); err != nil {
		return err
	}
	exited := make(chan struct{})
	s.mu.Lock()
	s.cmd, s.exited, s.err = cmd, exited, nil
	s.mu.Unlock()
	ready := make(chan string, 1)
	go func() {
		scan := bufio.NewScanner(out)
		for scan.Scan() {
			select {
			case ready <- scan.Text():
			default:
				fmt.Fprintln(&s.log, scan.Text())
			}
		}
		_, _ = io.Copy(io.Discard, out)
		err := cmd.Wait()
		if s.down != nil {
			s.down()
		}
		s.mu.Lock()
		s.err = err
		s.mu.Unlock()
		close(exited)
	}()
	select {
	case line := <-ready:
		s.StartTook = time.Since(begin)
		return s.parseReady(line)
	case <-exited:
		return fmt.Errorf("process ended before it was ready: %w", s.exitError())
	case <-time.After(startTimeout):
		s.Kill()
		return fmt.Errorf("not ready within %v", startTimeout)
	}
}

var field = regexp.MustCompile(`(\w+)=("[^"]*"|\S+)`)

// parseReady parses the line that a server prints when it is ready.
func (s *Server) parseReady(line string) error {
	values := map[string]string{}
	for _, m := range field.FindAllStringSubmatch(line, -1) {
		values[m[1]] = strings.Trim(m[2], `"`)
	}
	if values["msg"] != "ready" {
		return fmt.Errorf("not a ready line: %q", line)
	}
	s.Kafka, s.WAL, s.Raft, s.HTTP = values["kafka"], values["wal"], values["raft"], values["http"]
	var err error
	s.ReadyMs, err = strconv.ParseInt(values["ms"], 10, 64)
	return err
}

// SetConfig changes the configuration file for the next start.
func (s *Server) SetConfig(change func(old string) string) { s.o.Config = change(s.o.Config) }

// SetEnv replaces Options.Env for the next start.
func (s *Server) SetEnv(env []string) { s.o.Env = env }

// SetBinary changes the path of the server for the next start.
func (s *Server) SetBinary(path string) { s.o.Binary = path }

// Pid returns the process ID, also after the process has exited; 0 before the first start.
func (s *Server) Pid() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.cmd == nil {
		return 0
	}
	return s.cmd.Process.Pid
}

// Kill sends SIGKILL and waits until the process has exited. It does nothing if the process has exited before.
func (s *Server) Kill() { _ = s.Signal(syscall.SIGKILL, startTimeout) }

// Stop sends SIGTERM, waits until the process has exited, and returns how it exited.
func (s *Server) Stop() error { return s.Signal(syscall.SIGTERM, startTimeout) }

// Signal sends a signal and waits until the process has exited. It returns how it exited, or an error if it is still running after within.
func (s *Server) Signal(sig syscall.Signal, within time.Duration) error {
	s.mu.Lock()
	cmd, exited := s.cmd, s.exited
	s.mu.Unlock()
	if cmd == nil {
		return nil
	}
	if err := cmd.Process.Signal(sig); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	select {
	case <-exited:
		return s.exitError()
	case <-time.After(within):
		return fmt.Errorf("still running %v after %v", within, sig)
	}
}

// Exited returns a channel that is closed when the process has exited.
func (s *Server) Exited() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.exited
}

// StoppedCleanly reports whether the process has exited with code 0.
func (s *Server) StoppedCleanly() bool { return closed(s.Exited()) && s.exitError() == nil }

func (s *Server) exitError() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.err
}

// Log returns the last part of the process's output.
func (s *Server) Log() string { return s.log.String() }

// Get sends a GET request to the HTTP port.
func (s *Server) Get(path string) (status int, body string, err error) {
	client := http.Client{Timeout: 10 * time.Second}
	resp, err := client.Get("http://" + s.HTTP + path)
	if err != nil {
		return 0, "", err
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	return resp.StatusCode, string(b), err
}

// Memory returns the bytes of a field in /proc/PID/status, such as VmRSS.
func (s *Server) Memory(field string) (int64, error) {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", s.Pid()))
	if err != nil {
		return 0, err
	}
	for line := range strings.Lines(string(b)) {
		if rest, ok := strings.CutPrefix(line, field+":"); ok {
			kb, err := strconv.ParseInt(strings.TrimSuffix(strings.TrimSpace(rest), " kB"), 10, 64)
			return kb << 10, err
		}
	}
	return 0, errors.New("no " + field)
}

// logTail is a writer that keeps the end of the output.
type logTail struct {
	mu sync.Mutex
	b  bytes.Buffer
}

// Write implements io.Writer.
func (l *logTail) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.b.Len()+len(p) > maxLog {
		l.b.Next(l.b.Len() / 2)
	}
	return l.b.Write(p)
}

// String returns the output that was kept.
func (l *logTail) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}
