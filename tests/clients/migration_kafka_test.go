//go:build !old

package clients

import (
	"context"
	"io"
	"net"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// kafkaNode is the source of a test's migrations.
type kafkaNode struct {
	address string
	kill    func()
}

// startKafka runs kafka.sh until the test ends.
func startKafka(t *testing.T) *kafkaNode {
	if os.Getenv("CHRONIK_APPLICATIONS") == "" {
		t.Skip("CHRONIK_APPLICATIONS is not set: run tests/clients/run.sh 3 migration")
	}
	clients, controller := listen(t), listen(t)
	port := func(l net.Listener) string { l.Close(); return strings.TrimPrefix(l.Addr().String(), "127.0.0.1:") }
	cmd := exec.Command("./kafka.sh", t.TempDir(), port(clients), port(controller))
	var log strings.Builder
	cmd.Stdout, cmd.Stderr, cmd.WaitDelay = &log, &log, time.Second
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	exited := make(chan struct{})
	go func() { _ = cmd.Wait(); close(exited) }() // it ends by a signal
	k := &kafkaNode{address: clients.Addr().String(), kill: func() { _ = cmd.Process.Kill(); <-exited }}
	t.Cleanup(func() {
		if k.kill(); t.Failed() {
			t.Logf("Kafka's log:\n%s", log.String()[max(0, log.Len()-4000):])
		}
	})
	a := connectTo(t, k.address, franz).admin
	for ctx := within(t, 3*patience); ; {
		// This also starts the group coordinator. While it loads, no mirror can be created.
		if _, err := a.FetchOffsets(ctx, "nobody"); err == nil {
			return k
		}
		select {
		case <-exited:
			t.Fatal("Kafka has ended")
		case <-ctx.Done():
			t.Fatal("Kafka does not answer")
		case <-time.After(200 * time.Millisecond):
		}
	}
}

func listen(t *testing.T) net.Listener {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// alias is an address that leads to another one, as a name in DNS does. A change affects only new connections.
type alias struct {
	address string
	target  atomic.Pointer[string]
	used    atomic.Bool // a client has connected
}

func newAlias(t *testing.T, target string) *alias {
	l := listen(t)
	a := &alias{address: l.Addr().String()}
	a.target.Store(&target)
	background(t, func(ctx context.Context) {
		context.AfterFunc(ctx, func() { l.Close() })
		var forwarding sync.WaitGroup
		defer forwarding.Wait()
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			a.used.Store(true)
			forwarding.Go(func() { forward(ctx, client, *a.target.Load()) })
		}
	})
	return a
}

// forward passes bytes on until either side or ctx ends.
func forward(ctx context.Context, client net.Conn, target string) {
	defer client.Close()
	server, err := net.Dial("tcp", target)
	if err != nil {
		return
	}
	defer server.Close()
	ctx, end := context.WithCancel(ctx)
	go func() { _, _ = io.Copy(client, server); end() }()
	go func() { _, _ = io.Copy(server, client); end() }()
	<-ctx.Done()
}
