package config

import (
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"
)

func TestPeersFromTheEnvironmentReplaceThoseOfTheFile(t *testing.T) {
	t.Setenv("CHRONIK_PEERS", "0@a.example., 2@[fd00::2]/wal=7,\n9@10.0.0.9/raft=[::1]:3/kafka=outside:1,")
	c, err := Load(Options{File: write(t, "node_id = 2\n"+threePeers)})
	if err != nil {
		t.Fatal(err)
	}
	want := []Peer{
		{0, Addresses{"a.example.:9092", "a.example.:9291", "a.example.:5001"}},
		{2, Addresses{"[fd00::2]:9092", "[fd00::2]:7", "[fd00::2]:5001"}},
		{9, Addresses{"outside:1", "10.0.0.9:9291", "[::1]:3"}},
	}
	if !slices.Equal(c.Peers, want) || c.ReplicationFactor != 3 {
		t.Errorf("peers %+v with replication factor %d", c.Peers, c.ReplicationFactor)
	}
}

func TestWrongPeersInTheEnvironment(t *testing.T) {
	for text, says := range map[string]string{
		"a,b":                     "ID@HOST",
		"1@":                      "ID@HOST",
		"1@a:9093":                "kafka=PORT",
		"1@fd00::1":               "ID@HOST",
		"1@[a]":                   "ID@HOST",
		"1@a 2@b":                 "commas",
		"1@a;2@b":                 "commas",
		`"1@a"`:                   "ID@HOST",
		"x@a":                     "not a number",
		"-1@a":                    "-1",
		"4294967297@a":            "4294967297",
		"1@a/http=1":              "may each follow once",
		"1@a/wal=1/wal=2":         "may each follow once",
		"1@a/wal=":                "no valid port",
		"1@a/wal=70000":           "no valid port",
		"1@a,1@b":                 "two peers have id 1",
		"1@a,2@a":                 "of peer 1",
		" , ":                     "names no peer",
		"1@a,2@b,3@c,4@d,5@e,6@f": "set cluster_id",
	} {
		t.Setenv("CHRONIK_PEERS", text)
		_, err := Load(Options{})
		if err == nil || !strings.HasPrefix(err.Error(), "environment CHRONIK_PEERS: ") || !strings.Contains(err.Error(), says) {
			t.Errorf("%q: got %v, want an error with %q", text, err, says)
		}
	}
	if err := checkEnvironment([]string{"CHRONIK_PEER=1@a"}); !errors.Is(err, ErrUnknownKey) {
		t.Errorf("misspelled variable: %v", err)
	}
}

func TestNodeIDFromTheHostName(t *testing.T) {
	for _, tc := range []struct {
		value, host string
		want        any // nil for an error
	}{
		{"hostname", "kafka2", 2},
		{"hostname+1", "chronik-0", 1},
		{"hostname+100", "k8s-prod-012.zone7.example", 112},
		{"7", "chronik-0", "7"},
		{"hostname", "kafka.zone7", nil},
		{"hostname", "3f2a9c", nil},
		{"hostname", "n99999999999", nil},
		{"hostname+2147483647", "n1", nil},
	} {
		got, err := resolveNodeID(tc.value, func() (string, error) { return tc.host, nil })
		if got != tc.want || errors.Is(err, ErrInvalidValue) != (tc.want == nil) {
			t.Errorf("%s on %s: got %v, %v; want %v", tc.value, tc.host, got, err, tc.want)
		}
	}
}

func TestEmptyValueInTheEnvironment(t *testing.T) {
	t.Setenv("CHRONIK_KAFKA_LOG_CLEANUP_POLICY", "[]")
	t.Setenv("CHRONIK_KAFKA_AUTHORIZER_CLASS_NAME", "[]")
	c, err := Load(Options{})
	if err != nil {
		t.Fatal(err)
	}
	if want := map[string]string{logCleanupPolicy: "", AuthorizerClass: ""}; !reflect.DeepEqual(c.Kafka, want) {
		t.Errorf("got %q", c.Kafka)
	}
}

func TestVariablesOfServicesChangeNothing(t *testing.T) {
	want, err := Load(Options{})
	if err != nil {
		t.Fatal(err)
	}
	for _, service := range []string{"", "_KAFKA", "_KAFKA_BOOTSTRAP", "_HTTP", "_PEERS", "_TLS", "_BIND", "_ADVERTISE", "_CLUSTER", "_NODE", "_0"} {
		for suffix, value := range map[string]string{
			"_SERVICE_HOST": "10.96.0.7", "_SERVICE_PORT": "9092", "_SERVICE_PORT_TCP_KAFKA": "9092", "_PORT": "tcp://10.96.0.7:9092",
			"_PORT_9092_TCP": "tcp://10.96.0.7:9092", "_PORT_9092_TCP_PROTO": "tcp", "_PORT_9092_TCP_PORT": "9092", "_PORT_53_UDP_ADDR": "10.96.0.7",
		} {
			t.Setenv("CHRONIK"+service+suffix, value)
		}
	}
	got, err := Load(Options{})
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
	if err := checkEnvironment([]string{"CHRONIK_KAFKA_PORT=9093"}); !errors.Is(err, ErrUnknownKey) {
		t.Errorf("a port that a user has set is ignored: %v", err)
	}
}

func TestNoServiceHasTheVariableOfASetting(t *testing.T) {
	names := Keys()
	for _, name := range kafkaNames() {
		names = append(names, kafkaPrefix+name)
	}
	for _, name := range names {
		if IsServiceVariable(envName(name), "tcp://10.96.0.7:9092") {
			t.Errorf("Kubernetes can set %s", envName(name))
		}
	}
}
