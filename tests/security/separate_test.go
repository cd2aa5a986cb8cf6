package security

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
	"github.com/chronik-io/chronik/internal/textfile"
)

// Nodes, the certificates that clients see, and clients each have their own authority. Status shows a certificate that a node refuses to load.
func TestSeparateAuthorities(t *testing.T) {
	nodes, public, apps := authority(t, 3), authority(t, 3), authority(t, 0)
	c := testcluster.StartCluster(t, 3, testcluster.Options{Config: "kafka = { \"ssl.client.auth\" = \"required\", \"authorizer.class.name\" = \"\" }\n",
		NodeConfig: func(i int) string {
			name := fmt.Sprintf("node%d", i+1)
			return strings.TrimSuffix(tlsKeys(nodes, name), " }\n") + fmt.Sprintf(", clients = { ca = %q, cert = %q, key = %q } }\n",
				filepath.Join(apps, "ca.crt"), filepath.Join(public, name+".crt"), filepath.Join(public, name+".key"))
		}})
	for _, dir := range []string{apps, nodes, public} {
		config := clientTLS(t, dir, "anna")
		config.RootCAs = clientTLS(t, public, "").RootCAs
		if err := connectOnce(c.Addresses(), config); (err == nil) != (dir == apps) {
			t.Fatalf("a client of the authority in %s: %v", dir, err)
		}
		if dir == apps {
			must(t, produce(t.Context(), client(t, c.Addresses(), kgo.DialTLSConfig(config))))
		}
	}

	trusted, err := os.ReadFile(filepath.Join(public, "ca.crt"))
	must(t, err)
	saved := filepath.Join(t.TempDir(), "saved.crt")
	must(t, os.WriteFile(saved, []byte(textfile.Mark+string(trusted)+string(trusted[:100])), 0o600))
	awaitStatus := func(want ...string) {
		t.Helper()
		poll.Until(t, time.Minute, "the status", func() error {
			out, err := exec.CommandContext(t.Context(), testcluster.Tool(t, "chronikctl"), "-b", c.Addresses()[0], "--ca", saved, "--cert", filepath.Join(apps, "anna.crt"), "status").CombinedOutput()
			for _, text := range want {
				if !strings.Contains(string(out), text) {
					return fmt.Errorf("it does not show %q: %v\n%s", text, err, out)
				}
			}
			return nil
		})
	}
	awaitStatus("HEALTHY", "warning: "+saved+", line ")
	for _, ext := range []string{".crt", ".key"} {
		other, err := os.ReadFile(filepath.Join(nodes, "node1"+ext))
		must(t, err)
		must(t, os.WriteFile(filepath.Join(nodes, "node2"+ext), other, 0o600))
	}
	awaitStatus("DEGRADED", "node2.crt is the certificate of node 1")
}
