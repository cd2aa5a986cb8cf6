package kafkaenv

import (
	"fmt"
	"strings"
	"testing"
)

// mounted returns a mountinfo with the image's anonymous volume. An entry is POINT, or ROOT POINT OPTIONS TYPE.
func mounted(entries ...string) string {
	text := "1 0 0:1 / / rw - overlay overlay rw\n2 1 8:1 /docker/volumes/" + strings.Repeat("a", 64) + "/_data /var/lib/kafka/data rw - ext4 /dev/a rw\n"
	for _, entry := range entries {
		f := strings.Fields(entry)
		if len(f) == 1 {
			f = []string{"/docker/volumes/named/_data", entry, "rw,relatime", "ext4"}
		}
		text += fmt.Sprintf("3 1 8:1 %s %s %s master:1 - %s /dev/a rw\n", f[0], f[1], f[2], f[3])
	}
	return text
}

func TestFilesAndVolumes(t *testing.T) {
	type files = map[string]string
	const (
		mounts, file, started = "proc/self/mountinfo", "opt/kafka/config/server.properties", "run/kafka/server.properties"
		old, identity         = "var/lib/kafka/data/meta.properties", "version=1\ncluster.id=c\nnode.id=1\ndisk.id=d\n"
		login                 = "listeners=IN://:9092\nlistener.security.protocol.map=IN:SASL_PLAINTEXT\nsasl.enabled.mechanisms=SCRAM-SHA-512\n"
	)
	for _, c := range []struct {
		name, variables string
		files           files
		want            string // in the report, or after "error: "
	}{
		{"volume", "", files{mounts: mounted("/bitnami/kafka")}, "data_dir /bitnami/kafka/chronik mounted volume"},
		{"inner volume", "", files{mounts: mounted("/bitnami/kafka/data", "/bitnami")}, "data_dir /bitnami/kafka/data/chronik "},
		{"volume around the anonymous one", "", files{mounts: mounted("/var/lib/kafka")}, "data_dir /var/lib/kafka/chronik "},
		{"named default", "", files{mounts: mounted("/var/lib/kafka/data", "/kafka", "/bitnami")}, "data_dir /var/lib/kafka/data "},
		{"no lasting volume", "", files{mounts: mounted("/ /tmp/kafka-logs rw tmpfs", "/src /kafka ro ext4")}, "data_dir /var/lib/kafka/data "},
		{"variable", "KAFKA_CFG_LOG_DIRS=/a", files{mounts: mounted("/bitnami", "/kafka")}, "data_dir /a "},
		{"data in the anonymous volume", "", files{mounts: mounted("/kafka"), old: identity}, "the volume at /kafka is not used"},
		{"data at the top of a volume", "", files{mounts: mounted("/tmp/kafka-logs"), "tmp/kafka-logs/meta.properties": identity}, "data_dir /tmp/kafka-logs "},
		{"data twice", "", files{mounts: mounted("/bitnami"), old: identity, "bitnami/chronik/founding.json": ""}, "error: /bitnami/chronik and /var/lib/kafka/data each"},
		{"shared volume", "KAFKA_BROKER_ID=2", files{mounts: mounted("/kafka/data"), "kafka/data/chronik/meta.properties": identity, "kafka/data/chronik-2/founding.json": ""},
			"data_dir /kafka/data/chronik-2 "},
		{"mount of a host", "", files{"etc/fstab": "", mounts: mounted("/var/lib/kafka")}, "data_dir /var/lib/kafka/data "},
		{"Kafka on a host", "", files{"etc/fstab": "", file: login}, "ignored /" + file},
		{"mounted login outside the image", "", files{"etc/fstab": "", "mnt/shared/config/server.properties": login}, "error: listener.security.protocol.map in /mnt"},
		{"no partitions", "KAFKA_CREATE_TOPICS=a:0:1", nil, "is not NAME:PARTITIONS"},
		{"unknown policy", "KAFKA_CREATE_TOPICS=a:1:1:keep", nil, "is not NAME:PARTITIONS"},
		{"two volumes", "", files{mounts: mounted("/bitnami", "/tmp/kafka-logs")}, "error: the volumes at /bitnami and /tmp/kafka-logs"},
		{"unwritable volume", "", files{mounts: mounted("/kafka")}, "error: the container's user cannot write to the volume at /kafka"},
		{"Kafka's data", "", files{mounts: mounted("/bitnami"), "bitnami/kafka/data/bootstrap.checkpoint": ""}, "error: /bitnami/kafka/data holds data of Kafka"},

		{"syntax", "", files{file: "\xef\xbb\xbflisteners : PLAIN\\\r\n  TEXT\\://\\u003a1 \r\n"}, "bind.kafka 0.0.0.0:1 listeners in /" + file},
		{"empty file", "", files{file: ""}, "/" + file + " has no settings"},
		{"only comments", "", files{file: "# a=1\n\n! b=2\n"}, "/" + file + " has no settings"},
		{"UTF-16", "", files{file: "\xff\xfel\x00"}, "error: cannot read /" + file},
		{"directory in place of the file", "", files{file + "/x": ""}, "error: cannot read /" + file},
		{"Kafka's default directory", "", files{mounts: mounted(), file: "log.dirs=/tmp/kafka-logs"}, "data_dir /var/lib/kafka/data "},
		{"directory on a volume", "", files{mounts: mounted("/data"), file: "log.dirs=/data/k"}, "data_dir /data/k log.dirs in"},
		{"data from before the file was read", "", files{mounts: mounted("/data"), old: identity, file: "log.dirs=/data/k"}, "data_dir /var/lib/kafka/data "},
		{"id from before the file was read", "", files{old: identity, file: "broker.id=0"}, "node_id 1 "},
		{"cluster id from before it was read", "KAFKA_KRAFT_CLUSTER_ID=x", files{old: identity}, "ignored KAFKA_KRAFT_CLUSTER_ID"},
		{"variables win", "KAFKA_NODE_ID=2", files{file: "broker.id=0"}, "node_id 2 "},
		{"default protocols", "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=A:PLAINTEXT", files{file: "listener.security.protocol.map=SSL:SSL,SASL_SSL:SASL_SSL"}, "is set"},
		{"started file wins", "KAFKA_NODE_ID=2", files{started: "broker.id=3\n\nbroker.id=4", file: login}, "node_id 4 "},
		{"login", "", files{file: login}, "error: listener.security.protocol.map in /" + file},
		{"login against variables", "KAFKA_LISTENERS=PLAINTEXT://:9092", files{file: login}, "error: listeners in /" + file},
		{"two files", "", files{file: "node.id=1", "kafka/config/server.properties": "node.id=2"}, "error: node.id in /kafka/config"},
	} {
		t.Run(c.name, func(t *testing.T) {
			loaded, err := loadIn(t, c.variables, c.files)
			got := fmt.Sprint("error: ", err)
			if err == nil {
				got = report(t, loaded)
			}
			if !strings.Contains(got, c.want) || (err != nil) != strings.HasPrefix(c.want, "error: ") {
				t.Errorf("want %q in: %s", c.want, got)
			}
		})
	}
}

func TestTopics(t *testing.T) {
	if got, err := Topics([]string{"KAFKA_CREATE_TOPICS=a:x,b:1:1"}); err == nil || fmt.Sprint(got) != "[{b 1 1 }]" {
		t.Errorf("after a malformed entry: %v, %v", got, err)
	}
	for variables, want := range map[string]string{
		`KAFKA_CREATE_TOPICS="a:6:1, b:2:3:compact,c"`:                                   "[{a 6 1 } {b 2 3 compact} {c -1 -1 }]",
		"KAFKA_CREATE_TOPICS=a:1:1:compact,delete;b:1:1|KAFKA_CREATE_TOPICS_SEPARATOR=;": "[{a 1 1 compact,delete} {b 1 1 }]",
		"KAFKA_CREATE_TOPICS=a:1:1\nb:2:1\n|KAFKA_CREATE_TOPICS_SEPARATOR=$'\\n'":        "[{a 1 1 } {b 2 1 }]",
		"CREATE_TOPICS=a:1:1": "[{a 1 1 }]",
		"CREATE_TOPICS=true":  "[]",
	} {
		if got, err := Topics(strings.Split(variables, "|")); err != nil || fmt.Sprint(got) != want {
			t.Errorf("%q: %v, %v", variables, got, err)
		}
	}
}
