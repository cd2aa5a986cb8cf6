package kafkaenv

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/chronik-io/chronik/internal/config"
)

// defaultDataDir is the volume of both images.
const defaultDataDir = "/var/lib/kafka/data"

var validClusterID = regexp.MustCompile(`^[A-Za-z0-9._+/=-]{1,200}$`)

func (t *translation) clusterID(v variable) error {
	if t.overridden(v, "cluster_id") {
		return nil
	}
	if !validClusterID.MatchString(v.value) {
		return v.invalid("%+.200q is not a cluster id: write up to 200 letters, digits and ._+/=- without quotes", v.value)
	}
	t.out.FoundAs = config.FallbackValue{Text: v.value, Origin: v.origin()}
	return nil
}

// identity sets the id of the node.
func (t *translation) identity() error {
	node, broker := t.take("node.id"), t.take("broker.id")
	if broker.value == "-1" {
		t.ignore(broker, "ids are not generated")
		broker = variable{}
	}
	t.nodeID = t.own.NodeID
	v := node.or(broker)
	switch {
	case t.overridden(node, "node_id"):
		t.overridden(broker, "node_id")
		return nil
	case node.set() && broker.set() && node.value != broker.value:
		return node.invalid("it differs from %s", broker.printable())
	case v.set():
		id, err := strconv.ParseUint(v.value, 10, 31)
		if err != nil {
			return v.invalid("%.200q is not a number from 0 to %d", v.value, math.MaxInt32)
		}
		t.nodeID, t.nodeIDFrom = int32(id), v
	case len(t.voters) == 1:
		t.nodeID, v = t.voters[0].id, t.votersFrom
	case len(t.voters) > 1:
		return t.votersFrom.invalid("set KAFKA_NODE_ID to say which voter this node is")
	default:
		return nil
	}
	t.set("node_id", strconv.Itoa(int(t.nodeID)), v.origin())
	return nil
}

func (t *translation) dataDir() error {
	t.ignore(t.take("metadata.log.dir"), "the metadata log is in the data directory")
	several, one := t.take("log.dirs"), t.take("log.dir")
	if several.set() {
		t.ignore(one, several.printable()+" is set")
	}
	v := several.or(one)
	if t.dir = t.own.DataDir; t.overridden(v, "data_dir") {
		return nil
	}
	first, _, more := strings.Cut(v.value, ",")
	t.dir = strings.TrimSpace(first)
	if more {
		t.note("%s: a node has one data directory, so only %q is used", v.printable(), t.dir)
	}
	origin := v.origin()
	if !strings.HasPrefix(v.name, prefix) { // a file often has Kafka's default, in /tmp
		dir, err := t.followVolume(t.dir)
		if err != nil {
			return err
		}
		if dir != t.dir {
			t.ignore(v, fmt.Sprintf("the data is kept in %q, on a volume", dir))
			if t.dir, origin = dir, imageDefault; dir != defaultDataDir {
				origin = "mounted volume"
			}
		}
	}
	t.set("data_dir", t.dir, origin)
	return nil
}

// replication lowers the numbers of replicas to what the cluster has. Kafka starts with larger ones, and fails when it creates a topic.
func (t *translation) replication() error {
	nodes := max(1, len(t.own.Peers), len(t.out.Peers))
	t.lower(config.OffsetsTopicReplicationFactor, nodes, "the number of nodes")
	replicas := cmp.Or(t.lower(config.TransactionTopicReplication, nodes, "the number of nodes"), min(3, nodes))
	t.lower(config.TransactionTopicMinISR, replicas, "the number of replicas")
	replicas = cmp.Or(t.lower(config.ShareTopicReplication, nodes, "the number of nodes"), min(3, nodes))
	t.lower(config.ShareTopicMinISR, replicas, "the number of replicas")

	from := t.settings[config.DefaultReplicationFactor]
	replicas = cmp.Or(t.own.ReplicationFactor, t.lower(config.DefaultReplicationFactor, nodes, "the number of nodes"), min(3, nodes))
	if t.lower(config.MinInsyncReplicas, replicas, "the number of replicas") == 0 && from.set() && replicas < 3 && !t.given("min_insync_replicas") {
		t.set(kafkaKey+config.MinInsyncReplicas, "1", from.origin()) // Kafka's default; Chronik's would need every replica
	}
	return nil
}

// lower limits the variable of a setting to most. It returns the value that the setting gets, or 0 if it has none that is a number.
func (t *translation) lower(setting string, most int, what string) int {
	v := t.settings[setting]
	n, _ := strconv.Atoi(cmp.Or(t.own.Kafka[setting], v.value)) // remaining refuses what is no number
	if n > most && !t.given(ownKeys(setting)...) {
		t.note("%s: lowered from %d to %d, %s", v.printable(), n, most, what)
		t.settings[setting], n = variable{name: v.name, value: strconv.Itoa(most)}, most
	}
	return n
}

// ownKeys returns the keys by which Chronik's own sources can give the value of one of Kafka's settings.
func ownKeys(setting string) []string {
	keys := []string{kafkaKey + setting}
	if s := config.BrokerSetting(setting); s != nil {
		for _, same := range s.Synonyms {
			keys = append(keys, kafkaKey+same.Name)
		}
	}
	switch setting {
	case config.DefaultReplicationFactor:
		keys = append(keys, "replication_factor")
	case config.MinInsyncReplicas:
		keys = append(keys, "min_insync_replicas")
	}
	return keys
}

// families are settings that Chronik does not have, by the start of their names. Their security settings protect connections that Chronik
// does not make.
var families = []struct{ prefix, why string }{
	{"zookeeper.", noZooKeeper},
	{"confluent.metrics.reporter.", confluentOnly},
	{"confluent.license", confluentOnly},
	{"confluent.support.", confluentOnly},
	{"confluent.balancer.", confluentOnly},
}

const (
	noZooKeeper   = "Chronik needs no ZooKeeper"
	confluentOnly = "Chronik has none of Confluent's additions"
)

// remaining passes on the settings that no other step has taken.
func (t *translation) remaining() error {
	for _, name := range slices.Sorted(maps.Keys(t.settings)) {
		v, s := t.take(name), config.BrokerSetting(name)
		if s == nil {
			if err := t.unknown(name, v); err != nil {
				return err
			}
			continue
		}
		if s.NoEffect != "" && !s.Refused {
			t.ignore(v, s.NoEffect)
			continue
		}
		if t.overridden(v, ownKeys(name)...) {
			continue
		}
		text, err := config.NormalizeBroker(name, v.value)
		switch {
		case err != nil:
			return v.wrap(err)
		case s.Refused:
			t.ignore(v, "it asks for what Chronik does anyway")
		default:
			t.set(kafkaKey+name, text, v.origin())
		}
	}
	return nil
}

// unknown ignores a setting that is in none of Chronik's tables, as Kafka does, unless it concerns security.
func (t *translation) unknown(name string, v variable) error {
	for _, f := range families {
		if strings.HasPrefix(name, f.prefix) {
			t.ignore(v, f.why)
			return nil
		}
	}
	if securityWord.MatchString(name) && v.value != string(config.Plaintext) {
		return t.unknownSecurity(name, v)
	}
	t.ignore(v, "Chronik has no such setting")
	return nil
}
