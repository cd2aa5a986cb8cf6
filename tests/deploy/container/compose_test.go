//go:build deploy && linux

package container

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
)

// service is one of a Compose file, as docker-compose config prints it.
type service struct {
	Image, Hostname string
	Environment     map[string]string
	ReadOnly        bool `json:"read_only"`
	Ports           []struct {
		Published string
		Target    int
	}
	Volumes             []struct{ Type, Source, Target string }
	User                string
	Entrypoint, Command []string
	Healthcheck         struct{ Test []string }
	Labels              map[string]string // see TestRules
}

// project is a running Compose file.
type project struct {
	*network
	nodes     []*container
	listeners []string // the advertised addresses of all nodes
	neighbour place    // a further container, for clients
}

func readServices(t *testing.T, file string) map[string]service {
	var config struct{ Services map[string]service }
	text := must(t, "docker-compose", "--file", file, "config", "--format", "json")
	if err := json.Unmarshal([]byte(strings.ReplaceAll(text, "$$", "$")), &config); err != nil {
		t.Fatal(err)
	}
	return config.Services
}

func newProject(t *testing.T) *project {
	p := &project{network: newNetwork(t)}
	p.neighbour = p.join("client")
	return p
}

// up creates the containers of a Compose file, with Chronik's image in place of Kafka's, and without ZooKeeper.
func up(t *testing.T, file string) *project {
	p, services := newProject(t), readServices(t, file)
	for _, name := range slices.Sorted(maps.Keys(services)) {
		if s := services[name]; !strings.Contains(s.Image, "zookeeper") {
			p.add(name, s)
		}
	}
	if len(p.listeners) < 2 {
		t.Fatalf("%s advertises %q, want listeners for the machine and for containers", file, p.listeners)
	}
	return p
}

func (p *project) createService(name string, s service) *container {
	o := options{hostname: s.Hostname, readOnly: s.ReadOnly, user: s.User, entrypoint: s.Entrypoint, command: s.Command}
	for variable, value := range s.Environment {
		o.env = append(o.env, variable+"="+value)
	}
	for _, v := range s.Volumes {
		if v.Type == "bind" {
			o.mounts = append(o.mounts, v.Source+":"+v.Target)
		} else {
			o.mounts = append(o.mounts, newVolume(p.t, v.Target))
		}
	}
	c := p.create(name, o)
	for _, port := range s.Ports {
		p.publish(port.Published, c.place, port.Target)
	}
	return c
}

func (p *project) add(name string, s service) {
	p.nodes = append(p.nodes, p.createService(name, s))
	for listener := range strings.SplitSeq(cmp.Or(s.Labels["advertises"], s.Environment["KAFKA_ADVERTISED_LISTENERS"], s.Environment["CHRONIK_KAFKA_ADVERTISED_LISTENERS"]), ",") {
		_, address, _ := strings.Cut(listener, "://")
		p.listeners = append(p.listeners, address)
	}
}

func (p *project) start() {
	for _, c := range p.nodes {
		c.start()
	}
	for _, c := range p.nodes {
		c.awaitHealthy()
	}
}

// clientOf returns where the clients of an advertised address run.
func (p *project) clientOf(address string) place {
	if host, _, _ := net.SplitHostPort(address); host == "localhost" || host == "127.0.0.1" {
		return p.machine
	}
	return p.neighbour
}

// checkListeners writes through each listener, and reads through the next.
func (p *project) checkListeners() {
	for i, address := range p.listeners {
		topic, next := fmt.Sprint("topic-", i), p.listeners[(i+1)%len(p.listeners)]
		p.clientOf(address).write(p.t, address, topic)
		p.clientOf(next).read(p.t, next, topic)
		brokers := p.clientOf(address).kcat(p.t, "", "-b", address, "-L")
		if !strings.Contains(brokers, fmt.Sprintf(" %d brokers:", len(p.nodes))) || !strings.Contains(brokers, " at "+address) {
			p.t.Errorf("the metadata at %s lacks this address or a node:\n%s", address, brokers)
		}
	}
}

func TestComposeFilesForKafka(t *testing.T) {
	files, err := filepath.Glob("testdata/*.yml")
	if err != nil || len(files) < 5 {
		t.Fatalf("found %q: %v", files, err)
	}
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			t.Parallel()
			p := up(t, file)
			p.start()
			p.checkListeners()
		})
	}
}

func TestComposeExamples(t *testing.T) {
	for _, file := range []string{"one-node.yml", "three-nodes.yml"} {
		t.Run(file, func(t *testing.T) {
			t.Parallel()
			p := up(t, filepath.Join(repository, "deploy/compose", file))
			p.start()
			p.checkListeners()
			p.nodes[0].await(0, "HEALTHY", "chronikctl", "status")
			for _, c := range p.nodes {
				c.signal(syscall.SIGTERM)
			}
			for _, c := range p.nodes {
				c.awaitExit(0, "stopped cleanly")
			}
			if len(p.nodes) > 1 {
				p.nodes[0].start().awaitHealth(1, "not serving") // without a majority
				p.nodes[0].signal(syscall.SIGKILL)
				p.nodes[0].awaitExit(128+int(syscall.SIGKILL), "")
			}
			p.start()
			p.clientOf(p.listeners[0]).read(t, p.listeners[0], "topic-0")
		})
	}
}
