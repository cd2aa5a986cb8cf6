package realkafka

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// The releases that mirrors are tested with.
const (
	Newest = "4.3.1"
	Oldest = "3.0.2"
)

// isOld reports whether a release is older than 4.0, and so has ZooKeeper and Log4j 1.
func isOld(release string) bool { return release < "4" }

// Jars returns the directory with the broker of a release, and loads it if necessary.
func Jars(t testing.TB, release string) string {
	t.Helper()
	module, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", "github.com/chronik-io/chronik").Output()
	if err != nil {
		t.Fatalf("find the repository: %v", err)
	}
	root := strings.TrimSpace(string(module))
	cache := os.Getenv("CHRONIK_CLIENTS_DIR")
	if cache == "" {
		cache = filepath.Join(root, ".venv", "clients")
	}
	dir := filepath.Join(cache, "broker-"+release)
	args := []string{dir, "org.apache.kafka:kafka_2.13:" + release, "org.apache.kafka:kafka-tools:" + release}
	if !isOld(release) {
		for _, artifact := range []string{"log4j-core", "log4j-slf4j-impl", "log4j-1.2-api"} {
			args = append(args, "org.apache.logging.log4j:"+artifact+":2.24.3")
		}
	}
	if out, err := exec.Command(filepath.Join(root, "scripts", "need-jars.sh"), args...).CombinedOutput(); err != nil {
		t.Fatalf("load Kafka %s: %v\n%s", release, err, out)
	}
	return dir
}
