//go:build deploy && linux

package container

import (
	"maps"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/testkit/poll"
)

// TestRules runs one Compose file for each convention of Kafka's images. A service named init must succeed. Labels state what else to expect:
// advertises (listeners), logs (a text), topic (a text of kcat -L), keeps (records outlast the container) and refused (a text).
func TestRules(t *testing.T) {
	files, err := filepath.Glob("testdata/rules/*.yml")
	if err != nil || len(files) < 10 {
		t.Fatalf("found %q: %v", files, err)
	}
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			t.Parallel()
			p, services := newProject(t), readServices(t, file)
			var brokers []service
			for _, name := range slices.Sorted(maps.Keys(services)) {
				switch s := services[name]; {
				case s.Labels["refused"] != "":
					p.createService(name, s).start().awaitRefusal(s.Labels["refused"])
				case name == "zookeeper":
					p.startZooKeeper()
				case name != "init":
					p.add(name, s)
					brokers = append(brokers, s)
				}
			}
			p.start()
			if s, ok := services["init"]; ok {
				p.createService("init", s).start().awaitExit(0, "")
			}
			p.checkListeners()
			for i, s := range brokers {
				p.checkLabels(p.nodes[i], s)
			}
			for _, c := range p.nodes { // also through a shell and the scripts
				c.signal(syscall.SIGTERM)
			}
			for _, c := range p.nodes {
				c.awaitExit(0, "stopped cleanly")
			}
		})
	}
}

func (p *project) checkLabels(c *container, s service) {
	address := p.listeners[0]
	if test := s.Healthcheck.Test; len(test) > 0 {
		c.await(0, "", "/bin/sh", "-c", test[1])
	}
	poll.Until(p.t, patience, "the log of "+c.hostname, func() error {
		return exec.Command("grep", "-qF", "-e", s.Labels["logs"], c.dir+"/log").Run()
	})
	if topics := p.clientOf(address).kcat(p.t, "", "-b", address, "-L"); !strings.Contains(topics, s.Labels["topic"]) {
		p.t.Errorf("there is no topic %s:\n%s", s.Labels["topic"], topics)
	}
	if s.Labels["keeps"] != "" {
		c.stop()
		c.mounts[len(c.mounts)-1] = newVolume(p.t, "/var/lib/kafka/data") // the anonymous volume ends with its container
		c.start().awaitHealthy()
		p.clientOf(address).read(p.t, address, "topic-0")
	}
}

func (c *container) awaitRefusal(text string) {
	select {
	case <-c.exited:
	case <-time.After(patience):
		c.t.Fatalf("%s has not ended", c.hostname)
	}
	if c.cmd.ProcessState.Success() || !strings.Contains(c.logs(), text) {
		c.t.Errorf("%s has ended with %v, want a failure and %q in its log", c.hostname, c.cmd.ProcessState, text)
	}
}

// startZooKeeper runs Debian's ZooKeeper under the name zookeeper, and waits for its port.
func (p *project) startZooKeeper() {
	at := p.join("zookeeper")
	cmd := exec.Command("nsenter", "--net="+at.path(), "java", "-Xmx64m", "-XX:-UsePerfData", "-Dzookeeper.admin.enableServer=false",
		"-cp", "/usr/share/java/zookeeper.jar", "org.apache.zookeeper.server.ZooKeeperServerMain", "2181", p.t.TempDir())
	if err := cmd.Start(); err != nil {
		p.t.Fatal(err)
	}
	p.t.Cleanup(func() { _ = cmd.Process.Kill(); _ = cmd.Wait() })
	poll.Until(p.t, patience, "ZooKeeper", func() error {
		conn, err := p.dial(at.ip + ":2181")
		if err != nil {
			return err
		}
		return conn.Close()
	})
}
