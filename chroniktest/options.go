package chroniktest

import (
	"fmt"
	"strings"

	"github.com/chronik-io/chronik/internal/config"
)

// An Option changes the cluster that Start creates.
type Option struct{ apply func(*plan) error }

// plan is the result of the options.
type plan struct {
	nodes    int
	topics   []topic
	settings map[string]string
}

type topic struct {
	name       string
	partitions int32
	settings   map[string]*string
}

// Nodes sets the number of nodes to 1, which is the default, 3 or 5. Their ids begin at 1. With several nodes, topics have three replicas,
// two of which must be in sync.
func Nodes(n int) Option {
	return Option{func(p *plan) error {
		if n != 1 && n != 3 && n != 5 {
			return fmt.Errorf("a cluster has 1, 3 or 5 nodes, not %d", n)
		}
		p.nodes = n
		return nil
	}}
}

// Topic creates a topic. Each of its settings has the form "cleanup.policy=compact". As in chronikctl,
// times and sizes may have units: "retention.ms=7d", "segment.bytes=64MiB".
func Topic(name string, partitions int, settings ...string) Option {
	return Option{func(p *plan) error {
		if partitions < 1 || int(int32(partitions)) != partitions {
			return fmt.Errorf("topic %q cannot have %d partitions", name, partitions)
		}
		t := topic{name, int32(partitions), map[string]*string{}}
		for _, s := range settings {
			key, value, ok := strings.Cut(s, "=")
			if !ok {
				return fmt.Errorf("topic %q: %q is not a NAME=VALUE setting", name, s)
			}
			value = config.FromUnits(key, value)
			t.settings[key] = &value
		}
		p.topics = append(p.topics, t)
		return nil
	}}
}

// Setting gives all nodes one of Kafka's broker settings, such as "auto.create.topics.enable". Start fails for an unknown setting, and for
// those of listeners. The defaults are the server's, except that group.initial.rebalance.delay.ms is 0.
// Times and sizes may have units, as in Topic.
func Setting(name, value string) Option {
	return Option{func(p *plan) error {
		if name == config.Listeners || name == config.AdvertisedListeners || name == config.ListenerProtocols {
			return fmt.Errorf("cannot set %s: each node has one plaintext listener on a free port", name)
		}
		p.settings[name] = config.FromUnits(name, value)
		return nil
	}}
}
