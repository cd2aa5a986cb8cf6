//go:build deploy

package chart

import (
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

const image = "image.repository=registry.example.com/chronik,image.tag=test"

// helm returns a command of helm for the chart with an image, more values in the syntax of --set, and a values file.
func helm(verb, set, file string) *exec.Cmd {
	cmd := exec.Command("helm", verb, chart, "--set", image+","+set, "--values", "-")
	cmd.Stdin = strings.NewReader(file)
	return cmd
}

func TestLint(t *testing.T) {
	run(t, exec.Command("helm", "lint", "--strict", chart))
	run(t, helm("lint", "insecure=true,racks.podLabel=rack,antiAffinity=preferred", ""))
	run(t, helm("lint", "tls.secretName=ca,tls.nodeSecrets={a,b,c},mirrors.secretName=logins,racks.byNode={a,b,c},podMonitor.enabled=true,podMonitor.labels.release=a", ""))
}

func TestRefusedValues(t *testing.T) {
	for set, says := range map[string]string{
		"replicas=3":                                             "set tls.secretName, or insecure=true",
		"insecure=true,tls.secretName=a":                         "contradict",
		"insecure=no":                                            "insecure",
		"insecure=true,image.tag=":                               "image.tag",
		"insecure=true,replica=5":                                "replica",
		"insecure=true,founders=2":                               "founders",
		"insecure=true,replicas=1":                               "all 3 founders are needed",
		"insecure=true,fullnameOverride=a.b":                     "cannot name a StatefulSet",
		"insecure=true,racks.byNode={a,b}":                       "racks.byNode has 2 entries",
		"tls.secretName=a,tls.nodeSecrets={a}":                   "tls.nodeSecrets has 1 entries",
		"insecure=true,racks.byNode={a,b,c},racks.podLabel=a":    "only one of",
		"insecure=true,settings.data_dir=/data":                  "sets CHRONIK_DATA_DIR itself",
		"insecure=true,racks.podLabel=a,kafka.broker.rack=a":     "sets CHRONIK_KAFKA_BROKER_RACK itself",
		`insecure=true,kafka.broker.rack=a,kafka.broker\.rack=b`: "set twice",
	} {
		refused(t, helm("template", set, ""), says)
	}
	refused(t, helm("template", "insecure=true", "kafka: {log.retention.ms: 9223372036854775807}"), "put it in quotes")
}

func TestFirstUserSecret(t *testing.T) {
	const set = "firstUser.name=root,firstUser.secretName=login,"
	contains(t, run(t, helm("template", set+"tls.secretName=a", "")), "--first-user=root", "mountPath: /etc/chronik/first-user", `name: "login"`)
	refused(t, helm("template", set+"insecure=true", ""), "firstUser needs tls")
	refused(t, helm("template", set+"tls.secretName=a,kafka.super.users=User:a", ""), "begins closed")
	refused(t, helm("template", set+"tls.secretName=a,kafka.authorizer.class.name=", ""), "begins closed")
}

func TestStoreSecret(t *testing.T) {
	manifest := run(t, helm("template", "insecure=true,store.secretName=keys,settings.store.url=s3://acme/a", ""))
	for _, want := range []string{`"s3://acme/a"`, `"/etc/chronik/store/store.keys"`, "mountPath: /etc/chronik/store", `name: "keys"`} {
		if !strings.Contains(manifest, want) {
			t.Errorf("the manifest lacks %s", want)
		}
	}
	refused(t, helm("template", "insecure=true,store.secretName=keys", ""), "needs settings.store.url")
}

func TestStoreWithoutSecret(t *testing.T) {
	for file, wanted := range map[string][]string{
		`
settings: {store.url: /mnt/backup, store.backup_interval: 0}
extraVolumes: [{name: backup, persistentVolumeClaim: {claimName: shared}}]
extraVolumeMounts: [{name: backup, mountPath: /mnt/backup}]
`: {`CHRONIK_STORE_URL\s+value: "/mnt/backup"`, `CHRONIK_STORE_BACKUP_INTERVAL\s+value: "0"`, `mountPath: /mnt/backup\s+name: backup`, "claimName: shared"},
		`
settings: {store: {url: s3://acme/a, credentials: instance}}
serviceAccountName: backups
`: {`CHRONIK_STORE_URL\s+value: "s3://acme/a"`, `CHRONIK_STORE_CREDENTIALS\s+value: "instance"`, "\n      serviceAccountName: backups\n"},
	} {
		manifest := run(t, helm("template", "insecure=true", file))
		for _, want := range wanted {
			if !regexp.MustCompile(want).MatchString(manifest) {
				t.Errorf("the manifest for %s lacks %s", file, want)
			}
		}
		if strings.Contains(manifest, "/etc/chronik/store") {
			t.Errorf("the manifest for %s refers to a Secret", file)
		}
	}
}

func TestNumberAsImageTag(t *testing.T) {
	for _, tag := range []string{"0", "2", "007", "1.10", "20260102"} {
		if !strings.Contains(run(t, helm("template", "insecure=true,image.tag="+tag, "")), `"registry.example.com/chronik:`+tag+`"`) {
			t.Errorf("no image with the tag %s", tag)
		}
	}
	cmd := exec.Command("helm", "template", chart, "--set", "insecure=true", "--values", "-")
	cmd.Stdin = strings.NewReader("image: {repository: a, tag: 2.0}")
	refused(t, cmd, "put image.tag in quotes")
}

func TestSettingsBecomeVariables(t *testing.T) {
	manifest := run(t, helm("template", "tls.secretName=a,kafka.num.partitions=3", `
settings:
  insecure: [wal, raft]
  tls.clients.ca: /etc/clients/ca.crt
kafka:
  log.retention.bytes: 10737418240
  log.cleaner.min.cleanable.ratio: 0.25
  auto.create.topics.enable: false
  group.initial.rebalance.delay.ms: 0
  log.cleanup.policy: []
  super.users: ["User:CN=a,O=b", "User:c"]
  listeners: SASL_SSL://0.0.0.0:9092
`))
	got := map[string]string{}
	for _, m := range regexp.MustCompile(`name: CHRONIK_(\w+)\s+value: "(.*)"`).FindAllStringSubmatch(manifest, -1) {
		got[m[1]] = m[2]
	}
	for name, want := range map[string]string{
		"INSECURE": "http,wal,raft", "TLS_CLIENTS_CA": "/etc/clients/ca.crt", "KAFKA_NUM_PARTITIONS": "3", "KAFKA_LOG_RETENTION_BYTES": "10737418240",
		"KAFKA_LOG_CLEANER_MIN_CLEANABLE_RATIO": "0.25", "KAFKA_AUTO_CREATE_TOPICS_ENABLE": "false", "KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS": "0",
		"KAFKA_LOG_CLEANUP_POLICY": "[]", "KAFKA_SUPER_USERS": "User:CN=a,O=b;User:c", "BIND_KAFKA": "", "ADVERTISE_KAFKA": "",
	} {
		if got[name] != want {
			t.Errorf("CHRONIK_%s is %q, want %q", name, got[name], want)
		}
	}
}
