package testcluster

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"time"
)

const attachWithin = 30 * time.Second

// Hang is a delay of syncs that outlasts every test.
const Hang = 30 * time.Minute

// CanTrace returns why the syncs of a server cannot be changed on this machine, or nil. It needs strace, and the permission to attach to
// another process of the same user, which kernel.yama.ptrace_scope may withhold.
var CanTrace = sync.OnceValue(func() error {
	sibling := exec.Command("sleep", "60")
	if err := sibling.Start(); err != nil {
		return err
	}
	defer func() {
		_ = sibling.Process.Kill() // it may have ended
		_ = sibling.Wait()
	}()
	t, err := inject(sibling.Process.Pid, "error=EIO")
	if err == nil {
		t.Detach()
	}
	return err
})

// Tracer is a strace process that changes the syncs of a server until Detach is called or the server ends.
type Tracer struct {
	cmd  *exec.Cmd
	once sync.Once
}

// DelaySyncs makes each sync of the running process wait before it begins.
func (s *Server) DelaySyncs(by time.Duration) (*Tracer, error) {
	return s.trace(fmt.Sprintf("delay_enter=%d", by.Microseconds()))
}

// FailSync makes the next sync of each thread of the running process fail with EIO.
func (s *Server) FailSync() (*Tracer, error) { return s.trace("error=EIO:when=1") }

func (s *Server) trace(rule string) (*Tracer, error) {
	t, err := inject(s.Pid(), rule)
	if err == nil {
		s.t.Cleanup(t.Detach) // before the server is killed, whose end strace would delay
	}
	return t, err
}

// inject attaches to a process. rule is what follows the system calls in strace's inject option.
func inject(pid int, rule string) (*Tracer, error) {
	cmd := exec.Command("strace", "-f", "-o", os.DevNull, "-e", "trace=fdatasync,fsync", "-e", "inject=fdatasync,fsync:"+rule, "-p", strconv.Itoa(pid))
	cmd.Env = append(os.Environ(), "LC_ALL=C")
	stderr, err := cmd.StderrPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	t, said := &Tracer{cmd: cmd}, make(chan string, 1)
	go func() {
		r := bufio.NewReader(stderr)
		line, _ := r.ReadString('\n') // without a line, strace has not attached
		said <- line
		_, _ = io.Copy(io.Discard, r)
	}()
	select {
	case line := <-said:
		if strings.Contains(line, " attached") {
			return t, nil
		}
		t.Detach()
		return nil, fmt.Errorf("strace cannot attach: %q", line)
	case <-time.After(attachWithin):
		t.Detach()
		return nil, errors.New("strace does not attach")
	}
}

// Detach ends the fault: the kernel continues the syncs that were waiting. It may be called repeatedly.
func (t *Tracer) Detach() {
	t.once.Do(func() {
		_ = t.cmd.Process.Kill() // it may have ended together with the server
		_ = t.cmd.Wait()
	})
}
