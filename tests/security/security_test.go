// Package security tests clusters with TLS and authentication as processes, and the commands of docs/security.md as they are written there.
package security

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/security/certs"
	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

func TestMain(m *testing.M) { testcluster.Main(m) }

// authority creates the certificates of n nodes and of the client anna.
func authority(t *testing.T, n int) string {
	t.Helper()
	dir := t.TempDir()
	if _, err := certs.CreateAuthority(dir, time.Now()); err != nil {
		t.Fatal(err)
	}
	for id := range n {
		renew(t, dir, id+1, 10)
	}
	if _, err := certs.CreateClient(dir, "anna", 10, time.Now()); err != nil {
		t.Fatal(err)
	}
	return dir
}

func renew(t *testing.T, dir string, id, days int) {
	t.Helper()
	if _, err := certs.CreateNode(dir, int32(id), []string{"127.0.0.1"}, days, time.Now()); err != nil {
		t.Fatal(err)
	}
}

// tlsKeys returns the configuration of a node's certificate.
func tlsKeys(dir, name string) string {
	return fmt.Sprintf("tls = { ca = %q, cert = %q, key = %q }\n", filepath.Join(dir, "ca.crt"), filepath.Join(dir, name+".crt"), filepath.Join(dir, name+".key"))
}

func clientTLS(t *testing.T, dir, name string) *tls.Config {
	t.Helper()
	pem, err := os.ReadFile(filepath.Join(dir, "ca.crt"))
	if err != nil {
		t.Fatal(err)
	}
	c := &tls.Config{RootCAs: x509.NewCertPool()}
	c.RootCAs.AppendCertsFromPEM(pem)
	if name != "" {
		pair, err := tls.LoadX509KeyPair(filepath.Join(dir, name+".crt"), filepath.Join(dir, name+".key"))
		if err != nil {
			t.Fatal(err)
		}
		c.Certificates = []tls.Certificate{pair}
	}
	return c
}

func client(t *testing.T, addresses []string, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	c, err := kgo.NewClient(append(opts, kgo.SeedBrokers(addresses...), kgo.AllowAutoTopicCreation(), kgo.DefaultProduceTopic("t"))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

func produce(ctx context.Context, c *kgo.Client) error {
	ctx, cancel := context.WithTimeout(ctx, 15*time.Second)
	defer cancel()
	return c.ProduceSync(ctx, &kgo.Record{Value: []byte("v")}).FirstErr()
}

// Three nodes speak mutual TLS with each other, and with clients that need a certificate. All certificates are replaced under load.
func TestCluster(t *testing.T) {
	dir := authority(t, 3)
	c := testcluster.StartCluster(t, 3, testcluster.Options{Config: "kafka = { \"ssl.client.auth\" = \"required\", \"authorizer.class.name\" = \"\" }\n",
		NodeConfig: func(i int) string { return tlsKeys(dir, fmt.Sprintf("node%d", i+1)) }})
	anna := client(t, c.Addresses(), kgo.DialTLSConfig(clientTLS(t, dir, "anna")))
	if err := produce(t.Context(), anna); err != nil {
		t.Fatal(err)
	}
	nobody := client(t, c.Addresses(), kgo.DialTLSConfig(clientTLS(t, dir, "")), kgo.RecordDeliveryTimeout(2*time.Second))
	if err := produce(t.Context(), nobody); err == nil {
		t.Error("a client without a certificate wrote a record")
	}
	ctx, stop := context.WithCancel(t.Context())
	var written atomic.Int64
	done := make(chan error, 1)
	go func() {
		for ctx.Err() == nil {
			if err := produce(t.Context(), anna); err != nil {
				done <- err
				return
			}
			written.Add(1)
		}
		done <- nil
	}()
	for id := range 3 {
		renew(t, dir, id+1, 100)
	}
	for _, s := range c.Nodes {
		await(t, "certificate loaded", s)
	}
	before := written.Load()
	c.Nodes[0].Kill() // the connections to the new process use the new certificates
	c.Nodes[0].Restart()
	poll.True(t, 20*time.Second, "records after the certificates were replaced", func() bool { return written.Load() >= before+20 })
	stop()
	if err := <-done; err != nil {
		t.Errorf("produce while certificates were replaced: %v", err)
	}
}

// await waits for a line in a node's log.
func await(t *testing.T, text string, s *testcluster.Server) {
	t.Helper()
	poll.True(t, 20*time.Second, "the log line "+text, func() bool { return strings.Contains(s.Log(), text) })
}

// A running cluster gets TLS between its nodes in two rounds of restarts: first the ports accept both, then only TLS. Clients continue.
func TestIntroduceTLS(t *testing.T) {
	dir := authority(t, 3)
	c := testcluster.StartCluster(t, 3, testcluster.Options{})
	plain := client(t, c.Addresses())
	round := func(extra string) {
		for i, s := range c.Nodes {
			if err := s.Stop(); err != nil {
				t.Fatal(err)
			}
			s.SetConfig(func(old string) string {
				if _, first, ok := strings.Cut(old, "# tls\n"); ok {
					old = first
				}
				return fmt.Sprintf("%s%s%s# tls\n%s", extra, tlsKeys(dir, fmt.Sprintf("node%d", i+1)), "kafka = { listeners = \"PLAINTEXT://"+s.Kafka+"\" }\n", old)
			})
			s.Restart()
			if err := produce(t.Context(), plain); err != nil {
				t.Fatalf("after the restart of node %d with %q: %v", i+1, extra, err)
			}
		}
	}
	round("insecure = [\"wal\", \"raft\"]\n")
	round("")
}

// A client's certificate, or that of another node, opens no port between nodes.
func TestForeignCertificates(t *testing.T) {
	dir := authority(t, 3)
	c := testcluster.StartCluster(t, 3, testcluster.Options{NodeConfig: func(i int) string { return tlsKeys(dir, fmt.Sprintf("node%d", i+1)) }})
	source, err := certs.Open(certs.Files{CA: filepath.Join(dir, "ca.crt"), Cert: filepath.Join(dir, "node1.crt"), Key: filepath.Join(dir, "node1.key")}, nil)
	if err != nil {
		t.Fatal(err)
	}
	nc, err := source.Nodes(false).Dial(t.Context(), c.Nodes[1].WAL)
	if err != nil {
		t.Fatalf("a node's certificate: %v", err)
	}
	defer func() { _ = nc.Close() }()
	if err := certs.VerifyNode(nc, 2); err != nil {
		t.Error(err)
	}
	if err := certs.VerifyNode(nc, 3); err == nil {
		t.Error("node 2 passes for node 3")
	}
	for _, port := range []string{c.Nodes[1].WAL, c.Nodes[1].Raft} {
		config := clientTLS(t, dir, "anna")
		config.InsecureSkipVerify = true
		nc, err := tls.Dial("tcp", port, config)
		if err != nil {
			continue
		}
		if err := nc.SetDeadline(time.Now().Add(30 * time.Second)); err != nil {
			t.Fatal(err)
		}
		_, _ = nc.Write([]byte("CHRP")) // the server may have closed the connection
		if _, err := nc.Read(make([]byte, 1)); err == nil || !strings.Contains(err.Error(), "remote error") {
			t.Errorf("a client's certificate on %s: %v", port, err)
		}
		_ = nc.Close()
	}
}

// The certificate of a client and that of a node are revoked without restarts: their connections end, and new ones are refused.
func TestRevoke(t *testing.T) {
	dir := authority(t, 3)
	c := testcluster.StartCluster(t, 3, testcluster.Options{Config: "kafka = { \"ssl.client.auth\" = \"required\", \"authorizer.class.name\" = \"\" }\n",
		NodeConfig: func(i int) string { return tlsKeys(dir, fmt.Sprintf("node%d", i+1)) }})
	if _, err := certs.CreateClient(dir, "ben", 10, time.Now()); err != nil {
		t.Fatal(err)
	}
	anna, ben := client(t, c.Addresses(), kgo.DialTLSConfig(clientTLS(t, dir, "anna"))), client(t, c.Addresses(), kgo.DialTLSConfig(clientTLS(t, dir, "ben")))
	for _, each := range []*kgo.Client{anna, ben} {
		if err := produce(t.Context(), each); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"ben", "node3"} {
		if _, _, err := certs.Revoke(dir, name, time.Now()); err != nil {
			t.Fatal(err)
		}
	}
	// Each node reloads on its own.
	poll.True(t, 30*time.Second, "the refusal of a revoked client", func() bool { return ben.Ping(t.Context()) != nil })
	await(t, "certificate is revoked: CN=ben", c.Nodes[0])
	await(t, "certificate is revoked: CN=node3", c.Nodes[0])
	if err := produce(t.Context(), anna); err != nil { // two nodes are enough
		t.Errorf("the other client: %v", err)
	}
	renew(t, dir, 3, 10) // a new certificate brings the node back
	poll.Until(t, 30*time.Second, "a healthy cluster", func() error {
		out, err := exec.CommandContext(t.Context(), testcluster.Tool(t, "chronikctl"), "-b", "unix:"+c.Nodes[0].Dir+"/admin.sock", "cluster", "status").CombinedOutput()
		if err != nil {
			return fmt.Errorf("%w:\n%s", err, out)
		}
		return nil
	})
}
