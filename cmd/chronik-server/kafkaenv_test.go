package main

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"go.yaml.in/yaml/v3"

	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

const composeFiles = "../../tests/deploy/container/testdata"

// composeEnvironments returns the variables of the services of a Compose file that run Kafka, by service.
func composeEnvironments(t *testing.T, file string) map[string][]string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(composeFiles, file))
	if err != nil {
		t.Fatal(err)
	}
	var compose struct {
		Services map[string]struct {
			Image       string
			Environment any
		}
	}
	if err := yaml.Unmarshal(text, &compose); err != nil {
		t.Fatal(err)
	}
	all := map[string][]string{}
	for name, s := range compose.Services {
		if !strings.Contains(s.Image, "kafka:") {
			continue
		}
		list, _ := s.Environment.([]any)
		for _, entry := range list {
			all[name] = append(all[name], fmt.Sprint(entry))
		}
		table, _ := s.Environment.(map[string]any)
		for key, value := range table {
			all[name] = append(all[name], fmt.Sprintf("%s=%v", key, value))
		}
	}
	return all
}

func setenv(t *testing.T, environ ...string) {
	for _, entry := range environ {
		name, value, _ := strings.Cut(entry, "=")
		t.Setenv(name, value)
	}
}

func TestTypicalComposeFilesAreUnderstood(t *testing.T) {
	for _, c := range []struct{ file, service, want string }{
		{"apache-single.yml", "kafka", "node 1 of 1 in /var/lib/kafka/data: [{DOCKER PLAINTEXT 0.0.0.0:19092 kafka:19092} {HOST PLAINTEXT 0.0.0.0:9092 localhost:9092}]"},
		{"apache-three.yml", "kafka-2", "node 2 of 3 in /tmp/kraft-combined-logs: [{PLAINTEXT PLAINTEXT 0.0.0.0:19092 kafka-2:19092} {PLAINTEXT_HOST PLAINTEXT 0.0.0.0:9092 localhost:39092}]"},
		{"apache-tuned.yml", "kafka", "node 0 of 1 in /var/lib/kafka/data: [{PLAINTEXT PLAINTEXT 0.0.0.0:9092 kafka:9092} {EXTERNAL PLAINTEXT 0.0.0.0:9094 localhost:9094}]"},
		{"confluent-kraft.yml", "broker", "node 1 of 1 in /var/lib/kafka/data: [{PLAINTEXT PLAINTEXT broker:29092 broker:29092} {PLAINTEXT_HOST PLAINTEXT 0.0.0.0:9092 localhost:9092}]"},
		{"confluent-zookeeper.yml", "kafka", "node 1 of 1 in /var/lib/kafka/data: [{PLAINTEXT PLAINTEXT 0.0.0.0:9092 kafka:9092} {PLAINTEXT_HOST PLAINTEXT 0.0.0.0:29092 localhost:29092}]"},
	} {
		t.Run(c.file, func(t *testing.T) {
			setenv(t, composeEnvironments(t, c.file)[c.service]...)
			plain, err := loadConfig("", nil)
			if err != nil || plain.Bind.Kafka != "127.0.0.1:9092" || len(plain.Kafka)+len(plain.Peers)+len(plain.Notes)+len(plain.FoundAs) > 0 {
				t.Fatalf("the variables were read without being asked for: %+v, %v", plain, err)
			}
			t.Setenv(kafkaEnvVariable, "true")
			got, err := loadConfig("", nil)
			if err != nil {
				t.Fatal(err)
			}
			if text := fmt.Sprintf("node %d of %d in %s: %v", got.NodeID, got.Nodes(), got.DataDir, got.Listeners()); text != c.want {
				t.Errorf("got  %s\nwant %s", text, c.want)
			}
		})
	}
}

func clusterID(t *testing.T, s *testcluster.Server) string {
	t.Helper()
	m, err := kadm.NewClient(client(t, s)).BrokerMetadata(within(t, 30*time.Second))
	if err != nil {
		t.Fatal(err)
	}
	return m.Cluster
}

// Each node gets a loopback address in place of its container, so the ports are those of the file.
func TestThreeNodesOfAComposeFileFoundTheirCluster(t *testing.T) {
	network := fmt.Sprintf("127.%d.%d.", 1+rand.IntN(250), rand.IntN(250))
	for service, environ := range composeEnvironments(t, "apache-three.yml") {
		hosts := strings.NewReplacer("kafka-", network, "://:", "://"+strings.Replace(service, "kafka-", network, 1)+":")
		cmd := exec.Command(testcluster.Binary(t), "start", "--kafka-env", "--http", "off", "--data-dir", t.TempDir())
		cmd.Env, cmd.Stderr = strings.Split(hosts.Replace(strings.Join(environ, "\n")), "\n"), t.Output()
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _, _ = cmd.Process.Kill(), cmd.Wait() })
	}
	s := &testcluster.Server{Kafka: network + "2:19092"}
	admin, ctx := kadm.NewClient(client(t, s)), within(t, time.Minute)
	poll.Until(t, time.Minute, "a topic", func() error { _, err := admin.CreateTopic(ctx, 1, 3, nil, "t"); return err })
	produce(t, s, "t", 0, 10)
	consume(t, s, "t", 10)
	if id := clusterID(t, s); id != "q1Sh-9_ISia_zwGINzRvyQ" {
		t.Errorf("the cluster has the id %s", id)
	}
}

func TestOneNodeKeepsItsClusterID(t *testing.T) {
	s := testcluster.Start(t, testcluster.Options{Args: []string{"--kafka-env"}, Env: []string{"CLUSTER_ID=first", "KAFKA_HEAP_OPTS=-Xmx1g"}})
	if id := clusterID(t, s); id != "first" {
		t.Errorf("the cluster has the id %s", id)
	}
	if err := s.Stop(); err != nil {
		t.Fatal(err)
	}
	if n := strings.Count(s.Log(), "KAFKA_HEAP_OPTS"); n != 1 {
		t.Errorf("the ignored variable is %d times in the log:\n%s", n, s.Log())
	}
	t.Setenv("CLUSTER_ID", "second")
	out, code := command(t, "start", "--kafka-env", "--data-dir", s.Dir, "--kafka", s.Kafka, "--wal", s.WAL, "--raft", s.Raft, "--http", "off")
	if code != exitFailed || !strings.Contains(out, `environment CLUSTER_ID is "second"`) {
		t.Errorf("exit code %d: %s", code, out)
	}
	s.Restart()
}

// A formatted founder would serve alone, beside the cluster of its peers.
func TestFormatRefusesANodeWithPeers(t *testing.T) {
	for _, peers := range []string{"CHRONIK_PEERS=1@a,2@b,3@c", "CHRONIK_PEERS=2@b", "KAFKA_CONTROLLER_QUORUM_VOTERS=1@a:1,2@b:1,3@c:1"} {
		t.Run(peers, func(t *testing.T) {
			setenv(t, peers, "KAFKA_NODE_ID=1")
			if out, code := command(t, "format", "--kafka-env", "--data-dir", t.TempDir()); code != exitFailed || !strings.Contains(out, "has peers") {
				t.Errorf("exit code %d: %s", code, out)
			}
		})
	}
}

func TestDataOfKafkaIsRefusedAndUntouched(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "bootstrap.checkpoint"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	setenv(t, "KAFKA_LOG_DIRS="+dir, "KAFKA_LISTENERS=PLAINTEXT://127.0.0.1:0")
	for _, args := range [][]string{{"start"}, {"format"}, {"config", "check"}} {
		if out, code := command(t, append(args, "--kafka-env")...); code != exitUsage || !strings.Contains(out, "holds data of Kafka") {
			t.Errorf("%s: exit code %d: %s", args, code, out)
		}
	}
	if entries, err := os.ReadDir(dir); err != nil || len(entries) != 1 {
		t.Errorf("the directory holds %v: %v", entries, err)
	}
}
