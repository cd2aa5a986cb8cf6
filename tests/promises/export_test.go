package promises

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

// exportingVersion is the metadata.version of the first release with export and apply.
const exportingVersion = 5

// startAuthorizing founds one node that enforces ACLs, on which the anonymous user may do anything.
func (r *rig) startAuthorizing() {
	r.nodeEnv = []string{"CHRONIK_KAFKA_SUPER_USERS=User:ANONYMOUS",
		"CHRONIK_KAFKA_AUTHORIZER_CLASS_NAME=StandardAuthorizer"}
	r.start(1, exportingVersion)
}

// fillExportable stores every kind of entry that a file can have, and names and values that YAML
// would take for other types.
func (r *rig) fillExportable() {
	r.must(`set -e
		chronikctl config set cluster log.retention.ms=14d compression.type=zstd --yes
		chronikctl config set cluster healing.delay.ms=-1 --yes
		chronikctl topic create plain 007 1e3 no null -p 1
		chronikctl topic create orders -p 3 -c cleanup.policy=compact,delete -c retention.ms=-1 \
			-c min.cleanable.dirty.ratio=0.25 -c unclean.leader.election.enable=true
		chronikctl topic create forever -p 2 -c cleanup.policy=
		chronikctl acl create anna read,write,create,delete,alter,describe orders 'log-*'
		chronikctl acl create anna cluster-action,idempotent-write cluster
		chronikctl acl create ben describe-configs,alter-configs '*'
		chronikctl acl create 'CN=Jörg Groß, O=a: b' all 'group/billing #1' 'txn/pay-*'
		chronikctl acl create '*' read no --deny --host 127.0.0.2
		chronikctl quota set user/anna producer_byte_rate=10MiB consumer_byte_rate=20MiB
		chronikctl quota set user/anna client/web request_percentage=50%
		chronikctl quota set user controller_mutation_rate=1000.5
		chronikctl quota set client/007 producer_byte_rate=1MiB
		chronikctl quota set user client consumer_byte_rate=100MiB
		chronikctl quota set ip/127.0.0.2 connection_creation_rate=10
		chronikctl quota set ip connection_creation_rate=10000`)
}

// A file that a release has exported gives a new cluster of this build the same contents.
func TestExportedFileApplies(t *testing.T) {
	t.Parallel()
	for _, release := range releases {
		if release.version >= exportingVersion {
			t.Run(release.commit, func(t *testing.T) {
				t.Parallel()
				applyExportedFile(t, releaseBuild(t, release.commit), thisBuild(t))
			})
		}
	}
}

func applyExportedFile(t *testing.T, release, build string) {
	r := newRig(t, release)
	r.startAuthorizing()
	r.fillExportable()
	file := r.must("chronikctl export >released.yaml && cat released.yaml")
	listings := map[string]string{
		"acl list -o json":           "billing #1",
		"quota list -o json":         "connection_creation_rate",
		"config get orders -o json":  "compact,delete",
		"config get forever -o json": "cleanup.policy",
	}
	want := contents{}
	r.addShown(want, listings)

	r.bin = build
	r.must("chronikctl apply released.yaml --dry-run") // it exits with 10 if the cluster differs
	r.startAuthorizing()
	r.expect("chronikctl apply released.yaml --dry-run >plan; echo $?", "10\n")
	r.must("chronikctl apply released.yaml --yes --allow-data-loss")
	r.must("chronikctl apply released.yaml --dry-run")
	got := contents{}
	r.addShown(got, listings)
	r.wantContents("after apply", got, want)

	r.bin = release // this build's export may have more keys
	r.expect("chronikctl export", file)
}

// export is the scenario that records the keys of a file, and what apply says about it.
func export(s *script) {
	s.startAuthorizing()
	s.fillExportable()
	s.run(`
		chronikctl export >all.yaml
		chronikctl export 'ord*' --only topics
		chronikctl export missing
		chronikctl apply all.yaml --dry-run
		echo 'version: 0' | chronikctl apply - --dry-run
		echo 'topics: [{name: orders, partitions: 1, replicationFactor: 3}]' | chronikctl apply - --prune 'topic/pl*' --dry-run -o json
		echo 'topics: [{name: plain, replicationFactor: 3}]' | chronikctl apply - --yes -o json
		echo 'topics: [{name: plain, partitions: 2}]' | chronikctl apply - --yes -o json`)

	text, err := os.ReadFile(filepath.Join(s.dir, "all.yaml"))
	s.check(err)
	var file yaml.Node
	s.check(yaml.Unmarshal(text, &file))
	s.check(s.addValue("export", json.NewDecoder(strings.NewReader(s.toJSON(file.Content[0]))), "$"))
}

// toJSON converts YAML, and keeps the order of its keys.
func (r *rig) toJSON(n *yaml.Node) string {
	var items []string
	switch n.Kind {
	case yaml.MappingNode:
		for i := 0; i < len(n.Content); i += 2 {
			items = append(items, r.toJSON(n.Content[i])+":"+r.toJSON(n.Content[i+1]))
		}
		return "{" + strings.Join(items, ",") + "}"
	case yaml.SequenceNode:
		for _, item := range n.Content {
			items = append(items, r.toJSON(item))
		}
		return "[" + strings.Join(items, ",") + "]"
	}
	var value any
	r.check(n.Decode(&value))
	text, err := json.Marshal(value)
	r.check(err)
	return string(text)
}
