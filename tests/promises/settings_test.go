package promises

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
)

// samples are valid values of the settings whose default cannot be written down.
var samples = map[string]string{
	"advertise.kafka": "127.0.0.1:1", "advertise.wal": "127.0.0.1:2", "advertise.raft": "127.0.0.1:3", "insecure": "kafka",
	"tls.ca": "certs/ca.crt", "tls.cert": "certs/node1.crt", "tls.key": "certs/node1.key",
	"store.url": "s3://acme", "store.encryption": "aws:kms", "store.kms_key": "alias/a", "store.storage_class": "STANDARD_IA",
	"kafka.listeners": "PLAINTEXT://127.0.0.1:1", "kafka.advertised.listeners": "PLAINTEXT://127.0.0.1:1",
	"kafka.authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "kafka.super.users": "User:anna",
	"kafka.replica.selector.class": "RackAwareReplicaSelector", "kafka.sasl.enabled.mechanisms": "SCRAM-SHA-512",
	"kafka.sasl.oauthbearer.jwks.endpoint.url": "file:///keys.json", "kafka.sasl.oauthbearer.jwks.endpoint.ca.location": "certs/ca.crt",
	"kafka.sasl.server.max.receive.size":     "524288",
	"kafka.offsets.topic.replication.factor": "1", "kafka.transaction.state.log.replication.factor": "1",
}

// checkedSetting matches a line of "config check": name, value and origin.
var checkedSetting = regexp.MustCompile(`(?m)^(\S+)  +(.*?)  +(\S.*)$`)

// recordSettings records the node's own keys and Kafka's settings, and tries each in a file and in the environment.
func (s *script) recordSettings() {
	s.must("chronikctl cert create-ca && chronikctl cert create-node --id 1 --host 127.0.0.1 && touch empty.toml")
	own := map[string]string{}
	for _, m := range checkedSetting.FindAllStringSubmatch(s.must("chronik-server config check empty.toml"), -1) {
		s.add("settings", "node %s: default %q", m[1], m[2])
		own[m[1]] = m[2]
	}
	s.trySettings(own)

	var explained struct {
		Items []struct {
			Name, Of, Type, Changes string
			Default                 *string
			DefaultFrom             []string
		}
	}
	s.decode("chronikctl config explain -o json", &explained)
	kafka := map[string]string{}
	for _, e := range explained.Items {
		name, value, shown := e.Name, "1", "null"
		if e.Default != nil {
			value, shown = *e.Default, strconv.Quote(*e.Default)
		}
		if e.Of == "node" {
			name = "kafka." + name
			if !strings.HasPrefix(e.Changes, "never") {
				kafka[name] = value
			}
		}
		s.add("settings", "%s %s: %s, default %s", e.Of, name, e.Type, shown)
		if e.Changes == "at once" {
			s.add("settings", "%s %s: changes without a restart", e.Of, name)
		}
		for _, from := range e.DefaultFrom {
			s.add("settings", "%s %s: inherits %s", e.Of, name, from)
		}
	}
	s.trySettings(kafka)
}

func (s *script) trySettings(values map[string]string) {
	variable := func(name string) string { return "CHRONIK_" + strings.ToUpper(strings.ReplaceAll(name, ".", "_")) }
	var file strings.Builder
	var env []string
	for name, value := range values {
		if sample, ok := samples[name]; ok {
			value = sample
		}
		env = append(env, variable(name)+"="+value)
		if rest, ok := strings.CutPrefix(name, "kafka."); ok {
			fmt.Fprintf(&file, "kafka.%q = %q\n", rest, value)
		} else if _, err := strconv.Atoi(value); err == nil {
			fmt.Fprintf(&file, "%s = %s\n", name, value)
		} else if name == "insecure" {
			fmt.Fprintf(&file, "%s = [%q]\n", name, value)
		} else {
			fmt.Fprintf(&file, "%s = %q\n", name, value)
		}
	}
	s.check(os.WriteFile(filepath.Join(s.dir, "all.toml"), []byte(file.String()), 0o600))
	for _, m := range checkedSetting.FindAllStringSubmatch(s.must("chronik-server config check all.toml"), -1) {
		if strings.HasPrefix(m[3], "line ") {
			s.add("settings", "node %s: is read from the file", m[1])
		}
	}
	for _, m := range checkedSetting.FindAllStringSubmatch(s.must("chronik-server config check empty.toml", env...), -1) {
		if strings.Contains(m[3], variable(m[1])) {
			s.add("variables", "%s sets %s", variable(m[1]), m[1])
		}
	}
}
