package kafkaenv

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/security/clientconfig"
)

// Variables are separated by white space, and a later one replaces an earlier one. A ~ stands for a space.
const (
	single = `KAFKA_NODE_ID=1 KAFKA_PROCESS_ROLES=broker,controller KAFKA_CONTROLLER_QUORUM_VOTERS=1@localhost:9093 KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER
		KAFKA_LISTENERS=PLAINTEXT://:9092,CONTROLLER://:9093 `
	three     = single + "KAFKA_NODE_ID=2 KAFKA_CONTROLLER_QUORUM_VOTERS=3@c:9093,1@a:9093,2@b:9093 "
	zooKeeper = "KAFKA_ZOOKEEPER_CONNECT=zk:2181 KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://k:9092 KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=1 "
	ownTLS    = "CHRONIK_TLS_CA=/ca CHRONIK_TLS_CERT=/cert CHRONIK_TLS_KEY=/key "
	sasl      = single + "KAFKA_LISTENERS=PLAINTEXT://127.0.0.1:9092,SASL_PLAINTEXT://:9094,CONTROLLER://:9093 KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:PLAINTEXT "
	secret    = "hunter2"
)

func load(t *testing.T, variables string) (*config.Config, error) {
	t.Helper()
	return loadIn(t, variables, nil)
}

// loadIn is load in a container with files, by their paths without the first slash. Only /kafka cannot be written.
func loadIn(t *testing.T, variables string, files map[string]string) (*config.Config, error) {
	t.Helper()
	root := fstest.MapFS{imageMark: {}}
	if _, host := files["etc/fstab"]; host {
		clear(root)
	}
	for path, text := range files {
		root[path] = &fstest.MapFile{Data: []byte(text)}
	}
	values := map[string]string{}
	for entry := range strings.FieldsSeq(variables) {
		name, value, _ := strings.Cut(entry, "=")
		values[name] = strings.ReplaceAll(value, "~", " ")
	}
	var o config.Options
	var environ []string
	for name, value := range values {
		switch {
		case name == "FILE":
			o.File = filepath.Join(t.TempDir(), "node.toml")
			if err := os.WriteFile(o.File, []byte(value), 0o600); err != nil {
				t.Fatal(err)
			}
		case strings.HasPrefix(name, "CHRONIK_"):
			t.Setenv(name, value)
		default:
			environ = append(environ, name+"="+value)
		}
	}
	o.Fallback = func(own *config.Config) (*config.Fallback, error) {
		return Translate(Container{Environ: environ, Hostname: "box", Files: root, ParseProperties: clientconfig.Properties,
			Writable: func(dir string) bool { return !strings.HasPrefix(dir, "/kafka") }}, own)
	}
	return config.Load(o)
}

// report returns what config check prints, with single spaces.
func report(t *testing.T, c *config.Config) string {
	t.Helper()
	var b strings.Builder
	if err := c.Report(&b); err != nil {
		t.Fatal(err)
	}
	return "\n" + regexp.MustCompile(` +`).ReplaceAllString(b.String(), " ") + strings.Join(append(c.Notes, c.Warnings(true)...), "\n")
}

func TestNames(t *testing.T) {
	for name, want := range map[string]string{"KAFKA_A_B": "a.b", "KAFKA_A__B": "a_b", "KAFKA_A___B": "a-b", "KAFKA_a.b": "a.b", "KAFKA_KAFKA_A": "kafka.a"} {
		if got := settingName(name); got != want {
			t.Errorf("%s is %s, want %s", name, got, want)
		}
	}
}

func TestTranslations(t *testing.T) {
	for _, c := range []struct {
		name, variables string
		want            []string // starts of lines of the report; after ! text that it must not contain
	}{
		{"nothing", "", []string{"bind.kafka 0.0.0.0:9092 default of Kafka's images", "advertise.kafka localhost:9092", "data_dir /var/lib/kafka/data", "insecure kafka ",
			"http 127.0.0.1:6092 default", "bind.wal 127.0.0.1:9291", "!ignored"}},
		{"one node", single + "CLUSTER_ID=abc", []string{"kafka.listeners PLAINTEXT://0.0.0.0:9092 environment KAFKA_LISTENERS", "advertise.kafka box:9092", "insecure kafka ",
			"bind.raft 127.0.0.1:5001", "id of a new cluster abc environment CLUSTER_ID", "cluster_id - ", "!\npeer", "!ignored"}},
		{"loopback stays loopback", "KAFKA_LISTENERS=PLAINTEXT://localhost:9092", []string{"bind.kafka localhost:9092", "insecure - "}},
		{"IPv6, lower case, spaces", "KAFKA_LISTENERS=plaintext://[::1]:9092~,", []string{"kafka.listeners PLAINTEXT://[::1]:9092 ", "insecure - "}},
		{"controller that is not named", single + "KAFKA_CONTROLLER_LISTENER_NAMES= KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://k:1,CONTROLLER://k:9093", []string{"advertise.kafka k:1", "!CONTROLLER:"}},
		{"listeners on the default ports", "KAFKA_LISTENERS=A://:9291,B://:5001,C://:6092 KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=A:PLAINTEXT,B:PLAINTEXT,C:PLAINTEXT",
			[]string{"bind.wal 127.0.0.1:9292", "bind.raft 127.0.0.1:5002", "http 127.0.0.1:6093"}},
		{"three nodes", three, []string{"node_id 2 environment KAFKA_NODE_ID", "peer 1 kafka a:9092, wal a:9291, raft a:9093 environment KAFKA_CONTROLLER_QUORUM_VOTERS",
			"bind.wal 0.0.0.0:9291", "bind.raft 0.0.0.0:9093", "advertise.wal b:9291", "advertise.kafka b:9092", "insecure kafka,raft,wal ", "http 127.0.0.1:6092"}},
		{"private controller listener", three + "KAFKA_LISTENERS=PLAINTEXT://:9092,CONTROLLER://10.0.0.2:9093", []string{"bind.wal 10.0.0.2:9291", "bind.raft 10.0.0.2:9093", "advertise.raft b:9093"}},
		{"three nodes on one host", three + "KAFKA_CONTROLLER_QUORUM_VOTERS=1@localhost:1,2@localhost:2,3@localhost:3 KAFKA_LISTENERS=PLAINTEXT://:9292,CONTROLLER://localhost:2",
			[]string{"bind.wal localhost:9391", "http 127.0.0.1:6192", "peer 3 kafka localhost:9292, wal localhost:9491", "insecure kafka "}},
		{"controllers on the port for clients", three + "KAFKA_CONTROLLER_QUORUM_VOTERS=1@a:9092,2@b:9092,3@c:9092 KAFKA_LISTENERS=PLAINTEXT://:9093,CONTROLLER://:9092", []string{"bind.raft 0.0.0.0:9092"}},
		{"broker that joins", three + "KAFKA_NODE_ID=4 KAFKA_PROCESS_ROLES=broker KAFKA_LISTENERS= KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://d:9092",
			[]string{"advertise.wal d:9291", "advertise.raft d:5001", "KAFKA_PROCESS_ROLES: this node is no voter"}},
		{"dynamic quorum of one", single + "KAFKA_CONTROLLER_QUORUM_VOTERS= KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS=box:9093", []string{"!\npeer", "!CONTROLLER:"}},
		{"id of the only voter", "KAFKA_CONTROLLER_QUORUM_VOTERS=7@k:9093", []string{"node_id 7 "}},
		{"ZooKeeper", zooKeeper + "KAFKA_BROKER_ID=1001 KAFKA_ZOOKEEPER_SET_ACL=true KAFKA_AUTHORIZER_CLASS_NAME=kafka.security.authorizer.AclAuthorizer",
			[]string{"node_id 1001", "bind.kafka 0.0.0.0:9092", "kafka.authorizer.class.name " + config.StandardAuthorizer, "KAFKA_ZOOKEEPER_CONNECT: an empty node looks for other brokers"}},
		{"ZooKeeper's brokers with voters", zooKeeper + "KAFKA_BROKER_ID=2 KAFKA_CONTROLLER_QUORUM_VOTERS=1@a:9093,2@k:9093,3@c:9093", []string{"bind.raft 0.0.0.0:9093", "advertise.wal k:9291"}},
		{"too many replicas", single + "KAFKA_DEFAULT_REPLICATION_FACTOR=3 KAFKA_MIN_INSYNC_REPLICAS=2 KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=3 KAFKA_TRANSACTION_STATE_LOG_MIN_ISR=2",
			[]string{"replication_factor 1", "min_insync_replicas 1", "kafka.offsets.topic.replication.factor 1", "kafka.transaction.state.log.min.isr 1", "KAFKA_MIN_INSYNC_REPLICAS: lowered from 2 to 1"}},
		{"too many replicas of share state", single + "KAFKA_SHARE_COORDINATOR_STATE_TOPIC_REPLICATION_FACTOR=3 KAFKA_SHARE_COORDINATOR_STATE_TOPIC_MIN_ISR=2",
			[]string{"kafka.share.coordinator.state.topic.replication.factor 1", "kafka.share.coordinator.state.topic.min.isr 1"}},
		{"one replica on three nodes", three + "KAFKA_DEFAULT_REPLICATION_FACTOR=1", []string{"replication_factor 1", "min_insync_replicas 1"}},
		{"directories", "KAFKA_LOG_DIRS=/a,/b KAFKA_LOG_DIR=/c", []string{"data_dir /a environment KAFKA_LOG_DIRS", "KAFKA_LOG_DIRS: a node has one", "ignored KAFKA_LOG_DIR: "}},
		{"empty values", "KAFKA_NUM_PARTITIONS= KAFKA_SSL_KEY_PASSWORD= KAFKA_LOG_CLEANUP_POLICY=", []string{"kafka.log.cleanup.policy environment", "!num.partitions"}},
		{"no settings", "KAFKA_HEAP_OPTS=-Xmx1g KAFKA_JMX_PORT=1 KAFKA_LOG4J_ROOT_LOGLEVEL=trace KAFKA_NUM_IO_THREADS=8 KAFKA_NEW\x1b=" + secret + " KAFKA_CONFLUENT_LICENSE=" + secret,
			[]string{"log_level debug", "ignored KAFKA_HEAP_OPTS, KAFKA_JMX_PORT: ", "ignored KAFKA_NUM_IO_THREADS: ", `ignored KAFKA_NEW\x1b: `, "!" + secret, "!num.io"}},
		{"Services", "KAFKA_PORT=tcp://10.0.0.1:9092 KAFKA_SERVICE_HOST=10.0.0.1 KAFKA_SSL_SERVICE_PORT_SASL=1 KAFKA_CFG_PORT_9092_TCP_ADDR=10.0.0.1 KAFKA_SSL_KEYSTORE_PORT=tcp://a:1",
			[]string{"ignored KAFKA_CFG_PORT_9092_TCP_ADDR, KAFKA_PORT, "}},
		{"Bitnami", "KAFKA_CFG_NODE_ID=0 KAFKA_NODE_ID=0 KAFKA_CFG_NUM_PARTITIONS=3 KAFKA_KRAFT_CLUSTER_ID=abc KAFKA_ENABLE_KRAFT=yes ALLOW_PLAINTEXT_LISTENER=yes",
			[]string{"node_id 0", "kafka.num.partitions 3 environment KAFKA_CFG_NUM_PARTITIONS", "id of a new cluster abc"}},
		{"wurstmeister", "KAFKA_ADVERTISED_HOST_NAME=h KAFKA_ADVERTISED_PORT=1 KAFKA_CREATE_TOPICS=a:1:1", []string{"bind.kafka 0.0.0.0:9092", "advertise.kafka h:1", "!ignored"}},
		{"old bound address", "KAFKA_HOST_NAME=127.0.0.1 KAFKA_PORT=1", []string{"bind.kafka 127.0.0.1:1", "advertise.kafka 127.0.0.1:1", "insecure - "}},
		{"old address beside listeners", single + "KAFKA_ADVERTISED_HOST_NAME=h HOSTNAME_COMMAND=x", []string{"advertise.kafka box:9092", "ignored KAFKA_ADVERTISED_HOST_NAME"}},
		{"Debezium", "NODE_ID=5 NODE_ROLE=combined KAFKA_CONTROLLER_QUORUM_VOTERS=5@k:9093", []string{"node_id 5 environment NODE_ID", "advertise.kafka box:9092"}},
		{"names of other programs", "NODE_ID=web-1 NODE_ROLE=worker BROKER_ID=3 KAFKA_BROKER_ID=4", []string{"node_id 4"}},

		{"own settings win", single + "CHRONIK_NODE_ID=1 KAFKA_NODE_ID=5 CHRONIK_DATA_DIR=/own KAFKA_LOG_DIRS=/a FILE=kafka.'log.retention.hours'=1 KAFKA_LOG_RETENTION_MS=5 CHRONIK_CLUSTER_ID=a CLUSTER_ID=b",
			[]string{"node_id 1 environment CHRONIK_NODE_ID", "data_dir /own", "ignored KAFKA_LOG_RETENTION_MS: log.retention.hours is set (line 1)", "!log.retention.ms", "!id of a new"}},
		{"own replication factor", three + "CHRONIK_REPLICATION_FACTOR=2 KAFKA_DEFAULT_REPLICATION_FACTOR=3 KAFKA_MIN_INSYNC_REPLICAS=3", []string{"replication_factor 2", "min_insync_replicas 2"}},
		{"own address", single + "CHRONIK_BIND_KAFKA=127.0.0.1:1", []string{"bind.kafka 127.0.0.1:1", "insecure - ", "ignored KAFKA_LISTENERS: "}},
		{"own advertised address", "CHRONIK_ADVERTISE_KAFKA=k:1", []string{"bind.kafka 0.0.0.0:9092", "advertise.kafka k:1 environment CHRONIK_ADVERTISE_KAFKA"}},
		{"own advertised listeners", single + "CHRONIK_KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://own:1 KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://k:2", []string{"advertise.kafka own:1"}},
		{"own peers", three + "CHRONIK_PEERS=1@x,2@y/wal=7000,3@z", []string{"bind.wal 0.0.0.0:7000", "bind.raft 0.0.0.0:5001", "advertise.raft y:5001", "!a:9093"}},
		{"metrics when asked", single + "CHRONIK_HTTP=0.0.0.0:6092 CHRONIK_INSECURE=http", []string{"insecure http,kafka "}},
		{"a file stays closed", "FILE=node_id=1", []string{"bind.kafka 127.0.0.1:9092", "insecure - "}},
		{"a certificate stays closed", ownTLS, []string{"bind.kafka 127.0.0.1:9092", "insecure - ", "!PLAINTEXT"}},
		{"peers stay closed", "CHRONIK_PEERS=1@x,2@y,3@z", []string{"bind.kafka 127.0.0.1:9092", "bind.wal 127.0.0.1:9291", "insecure - "}},

		{"TLS with own certificates", three + ownTLS + "KAFKA_LISTENERS=SSL://:9092,CONTROLLER://:9093 KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:SSL KAFKA_SECURITY_INTER_BROKER_PROTOCOL=SSL " +
			"KAFKA_SSL_CLIENT_AUTH=required KAFKA_SSL_KEYSTORE_PASSWORD=" + secret,
			[]string{"kafka.listener.security.protocol.map SSL:SSL", "kafka.ssl.client.auth required", "insecure kafka ", "ignored KAFKA_SSL_KEYSTORE_PASSWORD: ", "!" + secret}},
		{"PEM stores", "KAFKA_LISTENERS=SSL://:9092 KAFKA_SSL_KEYSTORE_TYPE=PEM KAFKA_SSL_TRUSTSTORE_TYPE=PEM KAFKA_SSL_KEYSTORE_FILENAME=k.pem KAFKA_SSL_TRUSTSTORE_LOCATION=/ca.pem",
			[]string{"tls.key /etc/kafka/secrets/k.pem environment KAFKA_SSL_KEYSTORE_FILENAME", "tls.ca /ca.pem", "kafka.authorizer.class.name default of"}},
		{"SCRAM", sasl + "KAFKA_SASL_ENABLED_MECHANISMS=SCRAM-SHA-256 KAFKA_LISTENER_NAME_SASL__PLAINTEXT_SCRAM___SHA___256_SASL_JAAS_CONFIG=" +
			`org.apache.kafka.common.security.scram.ScramLoginModule~required~username="a"~password="` + secret + `";`,
			[]string{"kafka.sasl.enabled.mechanisms SCRAM-SHA-256", "ignored KAFKA_LISTENER_NAME_", "!" + secret}},
	} {
		t.Run(c.name, func(t *testing.T) {
			loaded, err := load(t, c.variables)
			if err != nil {
				t.Fatal(err)
			}
			got := report(t, loaded)
			for _, want := range c.want {
				if absent, ok := strings.CutPrefix(want, "!"); ok && strings.Contains(got, absent) || !ok && !strings.Contains(got, "\n"+want) {
					t.Errorf("want %q in:%s", want, got)
				}
			}
		})
	}
}

func TestRefusals(t *testing.T) {
	for _, c := range []struct{ variables, origin, text string }{
		{"KAFKA_NUM_PARTITIONS=many", "KAFKA_NUM_PARTITIONS", "Not a number"},
		{"KAFKA_NUM_PARTITIONS=1 KAFKA_num_partitions=2", "KAFKA_num_partitions", "same setting"},
		{"KAFKA_NODE_ID=2147483648", "KAFKA_NODE_ID", "not a number from"},
		{"KAFKA_NODE_ID=1 KAFKA_BROKER_ID=2", "KAFKA_NODE_ID", "differs"},
		{`CLUSTER_ID="abc"`, "CLUSTER_ID", "without quotes"},
		{"KAFKA_LOG_DIRS=,", "KAFKA_LOG_DIRS", "empty"},
		{"KAFKA_LISTENERS=:9092", "KAFKA_LISTENERS", "not a listener"},
		{"KAFKA_LISTENERS=PLAINTEXT://k", "KAFKA_LISTENERS", "host:port"},
		{"KAFKA_LISTENERS=PLAINTEXT://:1,plaintext://:2", "KAFKA_LISTENERS", "two listeners"},
		{"KAFKA_LISTENERS=OUT://:1", "KAFKA_LISTENERS", "no protocol"},
		{"KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=PLAINTEXT:TLS", "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP", "NAME:PROTOCOL"},
		{single + "KAFKA_ADVERTISED_LISTENERS=SSL://k:1", "KAFKA_ADVERTISED_LISTENERS", "not in KAFKA_LISTENERS"},
		{"KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://0.0.0.0:1", "KAFKA_ADVERTISED_LISTENERS", "cannot connect"},
		{single + "KAFKA_INTER_BROKER_LISTENER_NAME=X", "KAFKA_INTER_BROKER_LISTENER_NAME", "not a listener"},
		{"KAFKA_ADVERTISED_PORT=x", "KAFKA_ADVERTISED_PORT", "not a port"},
		{"KAFKA_ADVERTISED_HOST_NAME=0.0.0.0", "KAFKA_ADVERTISED_HOST_NAME", "cannot connect"},
		{"KAFKA_CFG_LISTENERS=SSL://:1", "KAFKA_CFG_LISTENERS", "CHRONIK_TLS_CERT"},
		{"KAFKA_CFG_NUM_PARTITIONS=1 KAFKA_NUM_PARTITIONS=2", "KAFKA_NUM_PARTITIONS", "KAFKA_CFG_NUM_PARTITIONS sets the same"},
		{"KAFKA_CFG_LISTENERS_FILE=/a", "KAFKA_CFG_LISTENERS_FILE", "without _FILE"},
		{"KAFKA_CLIENT_PASSWORDS_FILE=/a", "KAFKA_CLIENT_PASSWORDS_FILE", "security setting"},
		{"ALLOW_PLAINTEXT_LISTENER=no", "ALLOW_PLAINTEXT_LISTENER", "forbids"},
		{"HOSTNAME_COMMAND=hostname", "HOSTNAME_COMMAND", "KAFKA_ADVERTISED_HOST_NAME"},
		{"KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://_{HOSTNAME_COMMAND}:1", "KAFKA_ADVERTISED_LISTENERS", "not run"},
		{"NODE_ROLE=controller", "NODE_ROLE", "dedicated"},

		{single + "KAFKA_PROCESS_ROLES=controller", "KAFKA_PROCESS_ROLES", "remove the dedicated controllers"},
		{single + "KAFKA_PROCESS_ROLES=broker KAFKA_NODE_ID=2", "KAFKA_PROCESS_ROLES", "remove the dedicated controllers"},
		{three + "KAFKA_PROCESS_ROLES=broker", "KAFKA_PROCESS_ROLES", "role controller too"},
		{single + "KAFKA_LISTENERS=CONTROLLER://:9093", "KAFKA_LISTENERS", "no listener for clients"},
		{single + "KAFKA_NODE_ID=2", "KAFKA_CONTROLLER_QUORUM_VOTERS", "not among the voters"},
		{three + "KAFKA_NODE_ID=", "KAFKA_CONTROLLER_QUORUM_VOTERS", "set KAFKA_NODE_ID"},
		{three + "KAFKA_CONTROLLER_QUORUM_VOTERS=1@a:1,2@b:1", "KAFKA_CONTROLLER_QUORUM_VOTERS", "1, 3 or 5"},
		{three + "KAFKA_CONTROLLER_QUORUM_VOTERS=1@a:1,2@b:1,2@c:1", "KAFKA_CONTROLLER_QUORUM_VOTERS", "two voters"},
		{three + "KAFKA_CONTROLLER_QUORUM_VOTERS=1@a:1,2@b:1,c:1", "KAFKA_CONTROLLER_QUORUM_VOTERS", "not a voter"},
		{three + "KAFKA_LISTENERS=PLAINTEXT://:9291,CONTROLLER://:9093", "KAFKA_LISTENERS", "another port"},
		{single + "KAFKA_CONTROLLER_QUORUM_VOTERS= KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS=box:9093,other:9093", "KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS", "without their ids"},
		{zooKeeper + "CHRONIK_BIND_KAFKA=127.0.0.1:9092 KAFKA_BROKER_ID=2", "KAFKA_ZOOKEEPER_CONNECT", "2@localhost:9093"},
		{zooKeeper + "CHRONIK_BIND_KAFKA=127.0.0.1:9092 KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=3", "KAFKA_ZOOKEEPER_CONNECT", "several brokers"},

		{"KAFKA_LISTENERS=PLAINTEXT://:1,SSL://:2", "KAFKA_LISTENERS", "no certificate"},
		{"KAFKA_SSL_KEYSTORE_FILENAME=k.jks", "KAFKA_SSL_KEYSTORE_FILENAME", "CHRONIK_TLS_CERT"},
		{"KAFKA_SSL_KEYSTORE_TYPE=PEM KAFKA_SSL_TRUSTSTORE_TYPE=PEM KAFKA_SSL_KEY_PASSWORD=" + secret, "KAFKA_SSL_KEY_PASSWORD", "CHRONIK_TLS_CERT"},
		{ownTLS + "KAFKA_SSL_ENABLED_PROTOCOLS=TLSv1.3", "KAFKA_SSL_ENABLED_PROTOCOLS", "can only be"},
		{ownTLS + "KAFKA_LISTENER_NAME_SSL_SSL_CLIENT_AUTH=required", "KAFKA_LISTENER_NAME_SSL_SSL_CLIENT_AUTH", "all listeners"},
		{three + "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:SASL_PLAINTEXT", "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP", "CONTROLLER"},
		{three + "KAFKA_NODE_ID=4 KAFKA_PROCESS_ROLES=broker KAFKA_LISTENERS= KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:SSL", "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP", "CONTROLLER"},
		{sasl + "KAFKA_INTER_BROKER_LISTENER_NAME=SASL_PLAINTEXT", "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP", "connects the nodes"},
		{sasl + "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=", "KAFKA_LISTENERS", "CONTROLLER has no protocol"},
		{sasl, "KAFKA_LISTENERS", "Kerberos"},
		{sasl + "KAFKA_SASL_ENABLED_MECHANISMS=GSSAPI", "KAFKA_SASL_ENABLED_MECHANISMS", "Elements must be"},
		{sasl + "KAFKA_SASL_ENABLED_MECHANISMS=PLAIN", "KAFKA_SASL_ENABLED_MECHANISMS", "needs TLS"},
		{ownTLS + "KAFKA_LISTENERS=SASL_SSL://:1 KAFKA_SASL_ENABLED_MECHANISMS=OAUTHBEARER", "KAFKA_SASL_ENABLED_MECHANISMS", "unsigned"},
		{"KAFKA_LISTENER_NAME_X_PLAIN_SASL_JAAS_CONFIG=PlainLoginModule~required~user_a=" + secret + ";", "KAFKA_LISTENER_NAME_X_PLAIN_SASL_JAAS_CONFIG", "user create"},
		{"KAFKA_SASL_JAAS_CONFIG=" + secret, "KAFKA_SASL_JAAS_CONFIG", "user create"},
		{"KAFKA_OPTS=-Dx=" + secret + "~-Djava.security.auth.login.config=/jaas", "KAFKA_OPTS", "user create"},
		{"KAFKA_AUTHORIZER_CLASS_NAME=com.example.Opa", "KAFKA_AUTHORIZER_CLASS_NAME", "must be one of"},
		{"KAFKA_AUTHORISER_CLASS_NAME=x", "KAFKA_AUTHORISER_CLASS_NAME", "security setting"},
		{"KAFKA_CLIENT_PASSWORDS=" + secret, "KAFKA_CLIENT_PASSWORDS", "security setting"},
		{single + "CHRONIK_HTTP=0.0.0.0:6092", "CHRONIK_HTTP", "insecure listener"},
		{"CHRONIK_BIND_KAFKA=10.0.0.1:9092", "CHRONIK_BIND_KAFKA", "insecure listener"},
	} {
		t.Run(c.origin, func(t *testing.T) {
			_, err := load(t, c.variables)
			if err == nil {
				t.Fatalf("accepted: %s", c.variables)
			}
			if text := err.Error(); !strings.HasPrefix(text, "environment "+c.origin+": ") || !strings.Contains(text, c.text) || strings.Contains(text, secret) {
				t.Errorf("want %q, and no secret, in: %v", c.text, err)
			}
		})
	}
}

func TestEverySettingThatConfigRefusesIsRefused(t *testing.T) {
	for _, s := range config.UnsupportedSettings() {
		name := prefix + strings.ToUpper(strings.ReplaceAll(s.Name, ".", "_"))
		layout := strings.HasPrefix(s.Name, "controller.") || strings.Contains(s.Name, "inter.broker") || s.Name == "metadata.log.dir"
		if !s.Refused || layout {
			continue
		}
		if _, err := load(t, name+"="+secret); err == nil || strings.Contains(err.Error(), secret) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestFoundersAgreeOnPeers(t *testing.T) {
	var first []config.Peer
	for i, voters := range []string{"1@a:1,2@a:2,3@c:1", "3@c:1,2@a:2,1@a:1", "2@a:2,~1@a:1,3@c:1,"} {
		c, err := load(t, fmt.Sprintf("%s KAFKA_NODE_ID=%d KAFKA_CONTROLLER_QUORUM_VOTERS=%s KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://h:%[2]d", three, i+1, voters))
		if err != nil {
			t.Fatal(err)
		}
		if i == 0 {
			first = c.Peers
		}
		if len(c.Peers) != 3 || !reflect.DeepEqual(c.Peers, first) {
			t.Errorf("node %d has %v, node 1 has %v", i+1, c.Peers, first)
		}
	}
}

func TestManyServicesMakeOneShortNote(t *testing.T) {
	var variables string
	for i := range 1000 {
		variables += fmt.Sprintf("KAFKA_%d_SERVICE_HOST=10.0.0.1 ", i)
	}
	c, err := load(t, variables)
	if err != nil || len(c.Notes) != 1 || !strings.Contains(c.Notes[0], "and 980 more") {
		t.Fatal(c, err)
	}
}
