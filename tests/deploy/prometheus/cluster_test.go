//go:build deploy

package prometheus

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/security/certs"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
	"github.com/chronik-io/chronik/internal/testkit/teststore"
	"github.com/chronik-io/chronik/internal/tools/health"
)

const patience = 2 * time.Minute

func TestMain(m *testing.M) { testcluster.Main(m) }

func TestPromtool(t *testing.T) {
	t.Parallel()
	for _, args := range [][]string{{"check", "config", root + "/deploy/monitoring/prometheus.yml"}, {"test", "rules", "alerts_test.yml"}} {
		if out, err := exec.Command("promtool", args...).CombinedOutput(); err != nil {
			t.Errorf("promtool %v: %v\n%s", args, err, out)
		}
	}
}

// Prometheus scrapes three nodes with TLS and ACLs under load, and has no credentials.
func TestDashboardHasDataAndAKilledNodeFiresOneAlert(t *testing.T) {
	t.Parallel()
	c, dir := startSecureCluster(t)
	p := startPrometheus(t, c)
	startLoad(t, c, dir)
	startMirror(t, c, dir)
	p.await(t, patience, `count(chronik_status{verdict="HEALTHY"} == 1) == 3 and on () count(chronik_group_lag_records)`)
	checkDashboard(t, p)

	c.Nodes[2].Kill()
	killed := time.Now()
	p.await(t, 3*time.Minute+patience, `ALERTS{alertname="ChronikNodeDown",alertstate="firing",chronik_cluster="main",node_id="3"}`)
	t.Logf("the alert fired %v after the kill", time.Since(killed).Round(time.Second))
	if fired := p.await(t, 0, `max_over_time(ALERTS{alertstate="firing"}[1h])`); len(fired) != 1 {
		t.Errorf("these alerts have fired: %v", fired)
	}
	p.requireHealthyRules(t)
	for _, r := range rules(t) {
		for _, name := range metricsIn(r.Expr) {
			p.await(t, 0, "count(last_over_time("+name+"[1h]))")
		}
	}
	compareWithStatus(t, p, c, dir)

	c.Nodes[2].Restart()
	p.await(t, patience, `count(chronik_status{verdict="HEALTHY"} == 1) == 3 unless on () ALERTS{alertstate="firing"}`)
}

// startSecureCluster returns a cluster in which only the client admin may do anything, and the folder of the certificates.
func startSecureCluster(t *testing.T) (*testcluster.Cluster, string) {
	dir := t.TempDir()
	must := func(_ any, err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	must(certs.CreateAuthority(dir, time.Now()))
	must(certs.CreateClient(dir, "admin", 365, time.Now()))
	for id := range int32(3) {
		must(certs.CreateNode(dir, id+1, []string{"127.0.0.1"}, 365, time.Now()))
	}
	_, store := teststore.Dir(t) // so that its panels have data
	return testcluster.StartCluster(t, 3, testcluster.Options{Env: store,
		Config: `kafka = { "ssl.client.auth" = "required", "super.users" = "User:CN=admin", "num.partitions" = 6 }` + "\n",
		NodeConfig: func(i int) string {
			node := filepath.Join(dir, fmt.Sprint("node", i+1))
			return fmt.Sprintf("tls = { ca = %q, cert = %q, key = %q }\n", filepath.Join(dir, "ca.crt"), node+".crt", node+".key")
		}}), dir
}

// startMirror copies a topic from another cluster, so that the panels of mirrors have data.
func startMirror(t *testing.T, c *testcluster.Cluster, dir string) {
	source := testcluster.Start(t, testcluster.Options{})
	for _, args := range [][]string{
		{"-b", source.Kafka, "topic", "create", "copied"},
		{"-b", source.Kafka, "produce", "copied"},
		{"-b", c.Nodes[0].Kafka, "--ca", filepath.Join(dir, "ca.crt"), "--cert", filepath.Join(dir, "admin.crt"), "mirror", "create", "--from", source.Kafka},
	} {
		cmd := exec.Command(testcluster.Tool(t, "chronikctl"), args...)
		cmd.Stdin = strings.NewReader("a record\n")
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("chronikctl %v: %v\n%s", args, err, out)
		}
	}
}

// startLoad writes records and reads them in a group until the test ends.
func startLoad(t *testing.T, c *testcluster.Cluster, dir string) {
	pair, err := tls.LoadX509KeyPair(filepath.Join(dir, "admin.crt"), filepath.Join(dir, "admin.key"))
	if err != nil {
		t.Fatal(err)
	}
	config := &tls.Config{RootCAs: x509.NewCertPool(), Certificates: []tls.Certificate{pair}}
	if pem, err := os.ReadFile(filepath.Join(dir, "ca.crt")); err != nil || !config.RootCAs.AppendCertsFromPEM(pem) {
		t.Fatalf("read the authority: %v", err)
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(c.Addresses()...), kgo.DialTLSConfig(config), kgo.AllowAutoTopicCreation(),
		kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"), kgo.AutoCommitInterval(time.Second))
	if err != nil {
		t.Fatal(err)
	}
	ctx := t.Context()
	var wg sync.WaitGroup
	wg.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			client.Produce(ctx, &kgo.Record{Topic: "orders", Key: fmt.Append(nil, i), Value: make([]byte, 100)}, nil)
			time.Sleep(200 * time.Millisecond)
		}
	})
	wg.Go(func() {
		for ctx.Err() == nil {
			client.PollFetches(ctx)
		}
	})
	t.Cleanup(func() { wg.Wait(); client.Close() })
}

// checkDashboard runs every query with the variables that Grafana would substitute.
func checkDashboard(t *testing.T, p *server) {
	d := readDashboard(t)
	var clusters []string
	for _, v := range d.Templating.List {
		if m := matches(`^label_values\((\w+), chronik_cluster\)$`, v.Query); v.Name == "cluster" && len(m) == 1 {
			if err := p.get("label/chronik_cluster/values", url.Values{"match[]": m}, &clusters); err != nil {
				t.Fatal(err)
			}
		}
	}
	if len(clusters) != 1 {
		t.Fatalf("the variable cluster offers %v", clusters)
	}
	queries, variables := 0, strings.NewReplacer("$cluster", clusters[0], "$__rate_interval", "1m")
	for _, panel := range d.Panels {
		for _, q := range panel.Targets {
			p.await(t, patience, variables.Replace(q.Expr))
			queries++
		}
	}
	t.Logf("%d queries of the dashboard have data", queries)
	p.await(t, patience, `sum(rate(chronik_topic_records_out_total{topic="orders"}[1m])) > 0`)
}

// compareWithStatus checks that the metrics have the verdict and the findings of chronikctl status.
func compareWithStatus(t *testing.T, p *server, c *testcluster.Cluster, dir string) {
	out, err := exec.Command(testcluster.Tool(t, "chronikctl"), "status", "-o", "json", "-b", c.Nodes[0].Kafka,
		"--ca", filepath.Join(dir, "ca.crt"), "--cert", filepath.Join(dir, "admin.crt")).Output()
	var status health.Status
	if json.Unmarshal(out, &status) != nil || status.State != health.Degraded {
		t.Fatalf("chronikctl status: %v\n%s", err, out)
	}
	p.await(t, patience, `count(chronik_status{verdict="DEGRADED"} == 1) == 2`)
	var want, got []string
	for _, f := range status.Findings {
		want = append(want, string(f.Code))
	}
	for _, x := range p.await(t, 0, "chronik_cluster:chronik_findings:max > 0") {
		got = append(got, x.Metric["code"])
	}
	slices.Sort(want)
	if slices.Sort(got); !slices.Equal(got, want) {
		t.Errorf("the metrics have the findings %v, and status has %v", got, want)
	}
}
