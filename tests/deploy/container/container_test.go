//go:build deploy && linux

package container

import (
	"crypto/x509"
	"errors"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
)

// run is docker run -p 9092:9092.
func run(t *testing.T, o options) (*network, *container) {
	n := newNetwork(t)
	c := n.create("chronik", o)
	n.publish("9092", c.place, 9092)
	return n, c.start()
}

// checkClosed checks that ports of a container cannot be reached from outside.
func (n *network) checkClosed(c *container, ports ...string) {
	n.t.Helper()
	for _, port := range ports {
		if _, err := n.dial(c.ip + ":" + port); !errors.Is(err, syscall.ECONNREFUSED) {
			n.t.Errorf("connect to port %s of the container: %v, want a refusal", port, err)
		}
	}
}

func TestContents(t *testing.T) {
	programs := strings.Fields(must(t, "find", image.root+"/usr/local/bin", "-type", "f", "-perm", "/111", "-printf", "%f\n"))
	slices.Sort(programs)
	if want := []string{"chronik-bench", "chronik-server", "chronik-top", "chronikctl"}; !slices.Equal(programs, want) {
		t.Errorf("the image has the programs %q, want %q", programs, want)
	}
	for _, name := range programs {
		if got := must(t, image.root+"/usr/local/bin/"+name, "--version"); !strings.Contains(got, imageVersion) {
			t.Errorf("%s has the version %q", name, got)
		}
	}
	if roots, err := os.ReadFile(image.root + "/etc/ssl/certs/ca-certificates.crt"); err != nil || !x509.NewCertPool().AppendCertsFromPEM(roots) {
		t.Errorf("the image has no public authorities: %v", err)
	}
	sources := must(t, "cat", image.root+"/usr/share/doc/chronik/SOURCES")
	for _, name := range []string{"bash", "busybox"} {
		if _, err := os.Stat(image.root + "/usr/share/doc/" + name + "-static/copyright"); err != nil || !strings.Contains(sources, "source "+name+" ") {
			t.Errorf("%s lacks its notice or the version of its source: %v\n%s", name, err, sources)
		}
	}
	applets := strings.Fields(must(t, image.root+"/usr/bin/busybox", "--list"))
	for _, name := range strings.Fields(must(t, "find", image.root, "-lname", "busybox", "-printf", "%f\n")) {
		if !slices.Contains(applets, name) {
			t.Errorf("BusyBox has no %s", name)
		}
	}
	if broken := must(t, "find", image.root, "-xtype", "l"); broken != "" {
		t.Errorf("these links lead nowhere:\n%s", broken)
	}
	t.Log("size in MiB:", must(t, "du", "--summarize", "--block-size=1M", image.root))
	t.Log("bytes with gzip:", must(t, "sh", "-c", `tar -C "$0" -cz . | wc -c`, image.root))
}

func TestWithoutSettings(t *testing.T) {
	t.Parallel()
	n, c := run(t, options{})
	c.awaitHealthy()
	status := c.status()
	for _, line := range []string{"Uid:\t1000\t1000\t1000\t1000\n", "Gid:\t1000\t1000\t1000\t1000\n", "CapEff:\t0000000000000000\n"} {
		if !strings.Contains(status, line) {
			t.Errorf("the node lacks %q:\n%s", line, status)
		}
	}
	n.machine.write(t, "localhost:9092", "plain")
	n.checkClosed(c, "9291", "5001", "6092")
	c.await(0, "plain", "chronikctl", "topic", "list")

	c.signal(syscall.SIGSTOP)
	c.awaitHealth(1, "no response")
	c.signal(syscall.SIGCONT)
	c.awaitHealthy()

	c.stop()
	c.start().awaitHealthy()
	n.machine.read(t, "localhost:9092", "plain")
}

func TestSettingsOfTheContainer(t *testing.T) {
	for name, o := range map[string]options{
		"http off":          {env: []string{"CHRONIK_HTTP=off"}, readOnly: true},
		"another http port": {env: []string{"CHRONIK_HTTP=0.0.0.0:8080", "CHRONIK_INSECURE=http"}},
		"arbitrary user":    {user: "123456:0"},
		"volume in tmp":     {env: []string{"KAFKA_LOG_DIRS=/tmp/kraft-combined-logs"}, mounts: []string{newVolume(t, "/tmp/kraft-combined-logs")}, readOnly: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n, c := run(t, o)
			c.awaitHealthy()
			n.machine.write(t, "localhost:9092", "one")
			n.machine.read(t, "localhost:9092", "one")
		})
	}
}

func TestOwnUserAndDirectory(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	must(t, "chown", "1001:1001", dir)
	n, c := run(t, options{user: "1001:1001", mounts: []string{dir + ":/var/lib/kafka/data"}})
	c.awaitHealthy()
	n.machine.write(t, "localhost:9092", "own")
}

func TestVolumeOfRoot(t *testing.T) {
	t.Parallel()
	_, c := run(t, options{mounts: []string{t.TempDir() + ":/var/lib/kafka/data"}})
	c.awaitExit(1, "chown -R 1000:1000")
}

// mountFile returns the options of a container with a configuration file in /etc/chronik, which is dir.
func mountFile(t *testing.T, dir, text string) options {
	if err := os.WriteFile(dir+"/node.toml", []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	must(t, "chown", "-R", "1000:1000", dir)
	return options{env: []string{"CHRONIK_CONFIG=/etc/chronik/node.toml"}, mounts: []string{dir + ":/etc/chronik"}}
}

func TestDefaultsDoNotOpenAConfiguredNode(t *testing.T) {
	t.Parallel()
	n, c := run(t, mountFile(t, t.TempDir(), "node_id = 4\n"))
	c.awaitHealthy()
	n.checkClosed(c, "9092", "9291", "5001", "6092")

	_, c = run(t, mountFile(t, t.TempDir(), "bind.kafka = '0.0.0.0:9092'\nadvertise.kafka = 'localhost:9092'\n"))
	c.awaitExit(2, "without TLS and authentication")
}

func TestWithTLSAndUsers(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	must(t, image.root+"/usr/local/bin/chronikctl", "cert", "create-ca", "--dir", dir)
	must(t, image.root+"/usr/local/bin/chronikctl", "cert", "create-node", "--dir", dir, "--id", "1", "--host", "localhost")
	o := mountFile(t, dir, `
http = "off"
bind.kafka = "0.0.0.0:9092"
advertise.kafka = "localhost:9092"
tls = { ca = "ca.crt", cert = "node1.crt", key = "node1.key" }
`)
	o.env = append(o.env, "CHRONIK_NEW_PASSWORD=for-this-test")
	n, c := run(t, o)
	c.awaitHealthy()
	if !strings.Contains(c.logs(), "closed to clients") {
		t.Error("the node has begun without authorization")
	}
	c.await(0, "admin", "chronikctl", "--socket", "admin.sock", "user", "create", "admin", "--superuser")
	login := []string{"-X", "security.protocol=SASL_SSL", "-X", "ssl.ca.location=" + dir + "/ca.crt", "-X", "sasl.mechanism=SCRAM-SHA-512",
		"-X", "sasl.username=admin", "-X", "sasl.password=for-this-test"}
	n.machine.write(t, "localhost:9092", "secured", login...)
	n.machine.read(t, "localhost:9092", "secured", login...)
}
