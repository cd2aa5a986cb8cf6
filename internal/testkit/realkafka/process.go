package realkafka

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/testkit/poll"
)

const (
	startTimeout = 3 * time.Minute // Java starts slowly on a busy machine
	shownLog     = 8 << 10         // bytes
)

// java returns a command that runs a class from the jars in a directory. Its options favour a quick start.
func java(jars, class string, args ...string) *exec.Cmd {
	return exec.Command("java", append([]string{
		"-Xmx512m", "-Xshare:auto", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC",
		"-Dlog4j.configuration=file:" + filepath.Join(jars, "log4j.properties"),
		"-Dlog4j2.configurationFile=" + filepath.Join(jars, "log4j2.properties"), "-cp", filepath.Join(jars, "*"), class,
	}, args...)...)
}

// process is a server that writes its output to a file.
type process struct {
	cmd    *exec.Cmd
	log    string
	exited chan struct{}
}

func startProcess(t testing.TB, cmd *exec.Cmd, log string) *process {
	t.Helper()
	out, err := os.OpenFile(log, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	defer out.Close()
	cmd.Stdout, cmd.Stderr = out, out
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	p := &process{cmd: cmd, log: log, exited: make(chan struct{})}
	go func() {
		_ = cmd.Wait() // await reports an exit that nobody asked for
		close(p.exited)
	}()
	t.Cleanup(func() {
		p.end(os.Kill)
		if text, _ := os.ReadFile(log); t.Failed() && len(text) > 0 {
			t.Logf("%s:\n%s", filepath.Base(log), text[max(0, len(text)-shownLog):])
		}
	})
	return p
}

// end sends a signal and waits for the exit.
func (p *process) end(s os.Signal) {
	_ = p.cmd.Process.Signal(s) // fails if it has exited
	<-p.exited
}

// await waits until ready returns nil.
func (p *process) await(t testing.TB, ready func() error) {
	t.Helper()
	poll.Until(t, startTimeout, filepath.Base(p.log), func() error {
		select {
		case <-p.exited:
			t.Fatalf("%s: the process exited: %v", filepath.Base(p.log), p.cmd.ProcessState)
		default:
		}
		return ready()
	})
}

func listens(address string) error {
	c, err := net.DialTimeout("tcp", address, time.Second)
	if err != nil {
		return err
	}
	return c.Close()
}
