package security

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

// install atomically replaces a file in dir by the concatenation of the files of that name in other directories.
func install(t *testing.T, dir, name string, from ...string) {
	t.Helper()
	var all []byte
	for _, other := range from {
		b, err := os.ReadFile(filepath.Join(other, name))
		must(t, err)
		all = append(all, b...)
	}
	must(t, os.WriteFile(filepath.Join(dir, "next"), all, 0o600))
	must(t, os.Rename(filepath.Join(dir, "next"), filepath.Join(dir, name)))
}

// connectOnce opens a new connection to each address and sends a request, without retries.
func connectOnce(addresses []string, config *tls.Config) error {
	for _, address := range addresses {
		nc, err := tls.Dial("tcp", address, config)
		if err != nil {
			return err
		}
		_, err = ask(nc, kmsg.NewPtrApiVersionsRequest())
		_ = nc.Close()
		if err != nil {
			return err
		}
	}
	return nil
}

// The authority and all certificates are replaced in the three steps of docs/certificates.md, while a client produces and opens new connections.
func TestReplaceAuthority(t *testing.T) {
	dir, next := authority(t, 3), authority(t, 3)
	c := testcluster.StartCluster(t, 3, testcluster.Options{Config: "kafka = { \"ssl.client.auth\" = \"required\", \"authorizer.class.name\" = \"\" }\n",
		NodeConfig: func(i int) string { return tlsKeys(dir, fmt.Sprintf("node%d", i+1)) }})
	var config atomic.Pointer[tls.Config]
	config.Store(clientTLS(t, dir, "anna"))
	anna := client(t, c.Addresses(), kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
		return (&tls.Dialer{Config: config.Load()}).DialContext(ctx, network, address)
	}))
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	write := func() error { return anna.ProduceSync(ctx, kgo.StringRecord("v")).FirstErr() }
	work := func() { must(t, errors.Join(write(), connectOnce(c.Addresses(), config.Load()))) }
	finish := func(step int) { // works until all nodes have loaded the files; then the client does
		for _, s := range c.Nodes {
			for strings.Count(s.Log(), "certificate loaded") < step {
				work()
			}
		}
		config.Store(clientTLS(t, dir, "anna"))
		work()
	}
	work()

	install(t, dir, "ca.crt", dir, next)
	finish(1)
	old := config.Load()

	for _, name := range []string{"node1", "node2", "node3", "anna"} {
		install(t, dir, name+".crt", next)
		install(t, dir, name+".key", next)
	}
	finish(2)

	install(t, dir, "ca.crt", next)
	finish(3)
	if connectOnce(c.Addresses()[:1], old) == nil {
		t.Error("a certificate of the old authority was accepted")
	}
	c.Nodes[0].Kill() // the nodes connect to each other with the new authority alone
	c.Nodes[0].Restart()
	must(t, write())
}
