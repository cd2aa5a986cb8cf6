package manifest

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

func TestDefaultsAreSetOnlyWhereNeeded(t *testing.T) {
	const plain = "topicDefaults: {retention.ms: 9}\ntopics: [{name: a}]\n"
	existing := func(value string, own bool) *metaclient.ResourceConfig {
		return &metaclient.ResourceConfig{Values: []metaclient.ConfigValue{{Name: config.RetentionMs, Value: &value, Own: own}}}
	}
	for _, tt := range []struct {
		name, file string
		now        *metaclient.ResourceConfig
		nodes      string // their values of retention.ms; ? is a node that is down
		want       string
	}{
		{"new topic, same default", plain, nil, "9", "[]"},
		{"new topic, other default", plain, nil, "5", "[{retention.ms 9}]"},
		{"new topic, nodes disagree", plain, nil, "9 5", "[{retention.ms 9}]"},
		{"new topic, a node is down", plain, nil, "9 ?", "[{retention.ms 9}]"},
		{"inherits another default", plain, existing("5", false), "5", "[{retention.ms 9}]"},
		{"the source, whose nodes disagree", plain, existing("5", false), "5 9", "[]"},
		{"applied before", plain, existing("9", true), "5", "[{retention.ms 9}]"},
		{"own value is reset", plain, existing("3", true), "9", "[]"},
		{"own value is replaced", plain, existing("3", true), "5", "[{retention.ms 9}]"},
		{"the topic sets it", "topicDefaults: {retention.ms: 9}\ntopics: [{name: a, settings: {retention.ms: 3}}]",
			nil, "5", "[{retention.ms 3}]"},
		{"the cluster section sets it", plain + "cluster: {log.retention.ms: 30d}", nil, "5", "[]"},
		{"not compacted", "topicDefaults: {delete.retention.ms: 9}\ntopics: [{name: a, settings: {cleanup.policy: delete}}]",
			nil, "", "[{cleanup.policy delete}]"},
		{"compacted", "topicDefaults: {delete.retention.ms: 9, cleanup.policy: compact}\ntopics: [{name: a}]",
			nil, "", "[{cleanup.policy compact} {delete.retention.ms 9}]"},
		{"tiered", "topicDefaults: {cleanup.policy: compact}\ntopics: [{name: a, settings: {remote.storage.enable: true}}]",
			nil, "", "[{remote.storage.enable true}]"},
	} {
		f, err := readFile("f", strings.NewReader(tt.file))
		if err != nil {
			t.Fatalf("%s: %v", tt.name, err)
		}
		values, down := strings.CutSuffix(tt.nodes, " ?")
		nodes := metaclient.TopicDefaults{Values: map[string][]string{config.RetentionMs: strings.Fields(values)}, Complete: !down}
		f.inherit(&f.request.Topics[0], tt.now, nodes)
		if got := fmt.Sprint(f.request.Topics[0].Settings); got != tt.want {
			t.Errorf("%s: %s, want %s", tt.name, got, tt.want)
		}
	}
}
