package security

import (
	"crypto/tls"
	"errors"
	"flag"
	"net"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/chronik-io/chronik/internal/testkit/prerequisite"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

var floodAddresses = flag.Int("flood-addresses", 1, "the number of loopback addresses that TestFlood connects from")

// While 10,000 connections are opened that never authenticate, and afterwards, other clients do so at their first attempt.
func TestFlood(t *testing.T) {
	for name, setting := range map[string]string{"password": `listeners = "SASL_SSL://KAFKA"`, "certificate": `"ssl.client.auth" = "required"`} {
		t.Run(name, func(t *testing.T) {
			dir := authority(t, 1)
			s := testcluster.StartCluster(t, 1, testcluster.Options{NodeConfig: func(int) string {
				return tlsKeys(dir, "node1") + "kafka = { " + setting + " }\n"
			}}).Nodes[0]
			(&broker{t: t, root: dial(t, "unix", s.Dir+"/admin.sock")}).createUser("anna")
			config := clientTLS(t, dir, "anna")
			config.ServerName = "127.0.0.1"
			login := func() time.Duration {
				began := time.Now()
				nc := tls.Client(dial(t, "tcp", s.Kafka), config)
				if name == "password" {
					must(t, logIn(t.Context(), nc, scram.Auth{User: "anna", Pass: "secret"}.AsSha256Mechanism()))
				}
				_, err := ask(nc, kmsg.NewPtrMetadataRequest())
				must(t, err)
				return time.Since(began)
			}
			measure := func(when string) {
				var took []time.Duration
				for range 50 {
					took = append(took, login())
				}
				slices.Sort(took)
				rss, _ := s.Memory("VmRSS") // 0 where it is unknown
				t.Logf("%s: median login %v, slowest %v, %d MiB resident", when, took[len(took)/2], slices.Max(took), rss>>20)
			}
			measure("before")
			for i := range 10_000 {
				var d net.Dialer
				if n := i % *floodAddresses; n > 0 {
					d.LocalAddr = &net.TCPAddr{IP: net.IPv4(127, 1, byte(n>>8), byte(n))}
				}
				nc, err := d.Dial("tcp", s.Kafka)
				if errors.Is(err, syscall.EMFILE) {
					prerequisite.Missing(t, "the limit of open files is too low")
				}
				must(t, err)
				t.Cleanup(func() { _, _ = nc.(*net.TCPConn).SetLinger(0), nc.Close() }) // a reset frees the port at once
				if i%500 == 0 {
					login()
				}
			}
			measure("after")
		})
	}
}
