package kafkaenv

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/config/rendezvous"
)

func TestFoundersFromZooKeeper(t *testing.T) {
	three := func(words string) string { // the address and the host name of each
		w := strings.Fields(words)
		var f rendezvous.Founders
		for i := range 3 {
			f = append(f, rendezvous.Member{ID: int32(i + 1), Address: w[2*i], Hostname: w[2*i+1]})
		}
		return string(f.Encode())
	}
	const second = zooKeeper + "KAFKA_BROKER_ID=2 "
	for _, c := range []struct{ name, variables, stored, want string }{
		{"not met yet", second, "", "node_id 2"},
		{"no address", "KAFKA_ZOOKEEPER_CONNECT=zk", "", "PLAINTEXT://box:9092"},
		{"9093 is for clients", second + "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://k:9093", three("a:1 x k:9093 y c:1 z"), "advertise.raft k:5001"},
		{"containers on one machine", second, three("k:1 x k:2 box k:3 z"), "advertise.wal box:9291"},
		{"one network", second, three("k:1 box k:2 box k:3 box"), "advertise.raft k:5101"},
		{"renamed container", second, three("k:1 x k:2 y k:3 z"), "set hostname: y"},
		{"other id", zooKeeper + "KAFKA_BROKER_ID=4", three("a:1 x k:1 y c:1 z"), "correct KAFKA_BROKER_ID"},
		{"bad host", second, three("a$:1 x k:1 y c:1 z"), "founder 1 has the host"},
		{"damaged", second, "[]", "is damaged"},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := t.TempDir()
			if c.stored != "" {
				if err := os.WriteFile(filepath.Join(dir, rendezvous.File), []byte(c.stored), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			var got string
			if loaded, err := load(t, c.variables+" KAFKA_LOG_DIRS="+dir); err != nil {
				got = err.Error()
			} else {
				got = report(t, loaded)
			}
			if !strings.Contains(got, c.want) {
				t.Errorf("no %q in %s", c.want, got)
			}
		})
	}
}
