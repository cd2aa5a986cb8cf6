//go:build deploy && linux

package container

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// network is a machine with a bridge for containers. The machine is a namespace too, so published ports can have their real numbers.
type network struct {
	t       *testing.T
	machine place
	hosts   string // the file with the names of all containers
	joined  int
}

// place is where a program can run: a network namespace, and the names that resolve in it.
type place struct{ name, ip, hosts string }

func (p place) path() string { return "/run/netns/" + p.name }

var namespaces atomic.Int32

func newNamespace(t *testing.T) string {
	name := fmt.Sprintf("chronik-container-%d-%d", os.Getpid(), namespaces.Add(1))
	must(t, "ip", "netns", "add", name)
	t.Cleanup(func() { must(t, "ip", "netns", "delete", name) })
	must(t, "ip", "-n", name, "link", "set", "lo", "up")
	return name
}

func newNetwork(t *testing.T) *network {
	n := &network{t: t, hosts: filepath.Join(t.TempDir(), "hosts"), machine: place{newNamespace(t), "172.30.0.1", filepath.Join(t.TempDir(), "hosts")}}
	addHost(t, n.hosts, "127.0.0.1", "localhost")
	addHost(t, n.machine.hosts, "127.0.0.1", "localhost")
	must(t, "ip", "-n", n.machine.name, "link", "add", "bridge0", "up", "type", "bridge")
	must(t, "ip", "-n", n.machine.name, "address", "add", n.machine.ip+"/24", "dev", "bridge0")
	return n
}

func addHost(t *testing.T, file, ip string, names ...string) {
	f, err := os.OpenFile(file, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := fmt.Fprintln(f, ip, strings.Join(names, " ")); err != nil {
		t.Fatal(err)
	}
}

// join returns a new place on the bridge.
func (n *network) join(names ...string) place {
	n.joined++
	p, link := place{newNamespace(n.t), fmt.Sprint("172.30.0.", n.joined+1), n.hosts}, fmt.Sprint("veth", n.joined)
	must(n.t, "ip", "-n", n.machine.name, "link", "add", link, "type", "veth", "peer", "name", "eth0", "netns", p.name)
	must(n.t, "ip", "-n", n.machine.name, "link", "set", link, "master", "bridge0", "up")
	must(n.t, "ip", "-n", p.name, "address", "add", p.ip+"/24", "dev", "eth0")
	must(n.t, "ip", "-n", p.name, "link", "set", "eth0", "up")
	addHost(n.t, n.hosts, p.ip, names...)
	return p
}

// within calls open on a thread in the namespace of a place. The thread ends afterwards; sockets stay in their namespace.
func within[T any](p place, open func() (T, error)) (result T, err error) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread()
		var f *os.File
		if f, err = os.Open(p.path()); err != nil {
			return
		}
		defer f.Close()
		if err = unix.Setns(int(f.Fd()), unix.CLONE_NEWNET); err == nil {
			result, err = open()
		}
	}()
	<-done
	return result, err
}

// dial connects from the machine to an IP address and a port.
func (n *network) dial(address string) (net.Conn, error) {
	return within(n.machine, func() (net.Conn, error) { return net.DialTimeout("tcp", address, 10*time.Second) })
}

// publish forwards a port of the machine to a container's address on the bridge, as docker-proxy does.
func (n *network) publish(port string, to place, target int) {
	l, err := within(n.machine, func() (net.Listener, error) { return net.Listen("tcp4", "127.0.0.1:"+port) })
	if err != nil {
		n.t.Fatal(err)
	}
	n.t.Cleanup(func() { l.Close() })
	go func() {
		for client, err := l.Accept(); err == nil; client, err = l.Accept() {
			go n.forward(client, fmt.Sprint(to.ip, ":", target))
		}
	}()
}

func (n *network) forward(client net.Conn, address string) {
	defer client.Close()
	server, err := n.dial(address)
	if err != nil {
		return
	}
	go func() {
		defer server.Close()
		_, _ = io.Copy(server, client)
	}()
	_, _ = io.Copy(client, server)
}

// kcat runs the host's kcat at a place.
func (p place) kcat(t *testing.T, input string, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, "nsenter", append([]string{"--net=" + p.path(), "unshare", "--mount",
		"sh", "-c", `mount --bind "$0" /etc/hosts && exec kcat "$@"`, p.hosts}, args...)...)
	cmd.Stdin = strings.NewReader(input)
	out, err := output(cmd)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// write produces a record that names its topic, which is created automatically.
func (p place) write(t *testing.T, address, topic string, flags ...string) {
	t.Helper()
	p.kcat(t, "for "+topic+"\n", append(flags, "-b", address, "-P", "-t", topic, "-X", "acks=all", "-X", "enable.idempotence=true")...)
}

// read consumes the record of write as a new group.
func (p place) read(t *testing.T, address, topic string, flags ...string) {
	t.Helper()
	group := fmt.Sprint("group-", time.Now().UnixNano())
	if got := p.kcat(t, "", append(flags, "-b", address, "-q", "-c", "1", "-X", "auto.offset.reset=earliest", "-G", group, topic)...); got != "for "+topic {
		t.Fatalf("read %q from topic %s at %s", got, topic, address)
	}
}
