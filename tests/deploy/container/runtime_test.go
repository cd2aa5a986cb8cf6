//go:build deploy && linux

package container

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/testkit/poll"
)

// patience is how long anything may take.
const patience = 90 * time.Second

// options are those of docker run.
type options struct {
	hostname   string
	user       string
	env        []string
	mounts     []string // SOURCE:TARGET
	command    []string
	entrypoint []string
	readOnly   bool
}

// container is a process in a copy of the image.
type container struct {
	t *testing.T
	options
	place
	cmd     *exec.Cmd
	dir, id string // of the bundle, and in runc
	exited  chan struct{}
}

// create gives a container its place in the network. Without a host name it gets a random one, as in Docker.
func (n *network) create(name string, o options) *container {
	o.hostname, o.user = cmp.Or(o.hostname, strings.ToLower(rand.Text()[:12])), cmp.Or(o.user, image.Docker.Config.User)
	o.env = slices.Concat(image.Docker.Config.Env, []string{"HOSTNAME=" + o.hostname}, o.env)
	if o.entrypoint == nil && o.command == nil {
		o.command = image.Docker.Config.Cmd
	}
	if o.entrypoint == nil {
		o.entrypoint = image.Docker.Config.Entrypoint
	}
	for target := range image.Docker.Config.Volumes {
		if !slices.ContainsFunc(o.mounts, func(m string) bool { return strings.HasSuffix(m, ":"+target) }) {
			o.mounts = append(o.mounts, newVolume(n.t, target))
		}
	}
	return &container{t: n.t, options: o, place: n.join(name, o.hostname)}
}

// newVolume returns the mount of an empty volume. As in Docker, it has the owner of the image's directory, or root if there is none.
func newVolume(t *testing.T, target string) string {
	dir := filepath.Join(t.TempDir(), "volume")
	if _, err := os.Stat(image.root + target); err == nil {
		must(t, "cp", "--archive", image.root+target, dir)
	} else {
		must(t, "mkdir", dir)
	}
	return dir + ":" + target
}

// start runs the entrypoint in a fresh copy of the image. Only mounts keep what an earlier start has written.
func (c *container) start() *container {
	dir, id := c.t.TempDir(), "chronik-"+rand.Text()
	c.writeBundle(dir)
	log, err := os.Create(dir + "/log")
	if err != nil {
		c.t.Fatal(err)
	}
	defer log.Close()
	cmd := runc(dir, "run", "--bundle", dir, "--pid-file", dir+"/pid", id)
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		c.t.Fatal(err)
	}
	exited := make(chan struct{})
	c.cmd, c.dir, c.id, c.exited = cmd, dir, id, exited
	go func() { _ = cmd.Wait(); close(exited) }()
	c.t.Cleanup(func() {
		_ = runc(dir, "delete", "--force", id).Run() // it may have ended
		_ = cmd.Process.Kill()
		<-exited
		if c.t.Failed() {
			c.t.Logf("log of %s:\n%s", c.hostname, must(c.t, "cat", log.Name()))
		}
	})
	return c
}

// runc returns a command of the runtime, which keeps its state beside the bundle.
func runc(dir string, args ...string) *exec.Cmd {
	return exec.Command("runc", append([]string{"--root", dir + "/state"}, args...)...)
}

func (c *container) logs() string { return must(c.t, "cat", c.dir+"/log") }

// status returns what the kernel knows of the container's first process.
func (c *container) status() string {
	return must(c.t, "cat", "/proc/"+must(c.t, "cat", c.dir+"/pid")+"/status")
}

// exec is docker exec. It returns the output and the exit code.
func (c *container) exec(command ...string) (string, int) {
	cmd := runc(c.dir, append([]string{"exec", c.id}, command...)...)
	out, err := cmd.CombinedOutput()
	if exit := (*exec.ExitError)(nil); err != nil && !errors.As(err, &exit) {
		c.t.Fatal(err)
	}
	return string(out), cmd.ProcessState.ExitCode()
}

// await runs a command in the container until it exits with a code and prints a text.
func (c *container) await(code int, text string, command ...string) {
	c.t.Helper()
	poll.Until(c.t, patience, c.hostname, func() error {
		select {
		case <-c.exited:
			c.t.Fatalf("%s has ended: %v", c.hostname, c.cmd.ProcessState)
		case <-time.After(200 * time.Millisecond): // the container may still be starting
		}
		if out, got := c.exec(command...); got != code || !strings.Contains(out, text) {
			return fmt.Errorf("%s exits with %d, want %d and %q:\n%s", command, got, code, text, out)
		}
		return nil
	})
}

// awaitHealth waits for a result of the image's health check.
func (c *container) awaitHealth(code int, text string) {
	c.t.Helper()
	check := image.Docker.Config.Healthcheck.Test
	if len(check) < 2 || check[0] != "CMD" {
		c.t.Fatalf("the health check %q is missing or needs a shell", check)
	}
	c.await(code, text, check[1:]...)
}

func (c *container) awaitHealthy() {
	c.t.Helper()
	c.awaitHealth(0, "ok")
}

func (c *container) signal(s syscall.Signal) {
	if _, err := output(runc(c.dir, "kill", c.id, strconv.Itoa(int(s)))); err != nil {
		c.t.Fatal(err)
	}
}

// awaitExit waits until the container has ended with a code, and has logged a text.
func (c *container) awaitExit(code int, text string) {
	c.t.Helper()
	select {
	case <-c.exited:
	case <-time.After(patience):
		c.t.Fatalf("%s has not ended", c.hostname)
	}
	if got := c.cmd.ProcessState.ExitCode(); got != code || !strings.Contains(c.logs(), text) {
		c.t.Fatalf("%s has ended with %d, want %d and %q in its log", c.hostname, got, code, text)
	}
}

// stop is docker stop.
func (c *container) stop() {
	c.t.Helper()
	c.signal(syscall.SIGTERM)
	c.awaitExit(0, "stopped cleanly")
}
