package manifest

import (
	"encoding/binary"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

const sample = `# naïve names
version: 1
cluster: {log.retention.ms: 3d}
topics:
  - name: no
    partitions: 010
    settings: &usual
      retention.ms: 7d
      segment.bytes: 1GiB
  - {name: 1e3, replicationFactor: 3, settings: *usual}
  - name: 007
    settings:
  - name: null
acls:
  - {principal: "User:zoë", operation: READ, resource: topic, name: 0x10}
quotas:
  - {user: yes, clientId: <default>, limits: {producer_byte_rate: 1MiB, request_percentage: 12.5%}}
`

func wide(text string, order binary.AppendByteOrder) string {
	var b []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		b = order.AppendUint16(b, unit)
	}
	return string(b)
}

func TestFilesAsEditorsSaveThem(t *testing.T) {
	type values = []chronikapi.ApplyValue
	usual := values{{Name: "retention.ms", Value: "604800000"}, {Name: "segment.bytes", Value: "1073741824"}}
	want := chronikapi.ApplyRequest{
		Topics: []chronikapi.ApplyTopic{{Name: "no", Partitions: 10, Settings: usual}, {Name: "1e3", ReplicationFactor: 3, Settings: usual}, {Name: "007"}, {Name: "null"}},
		Settings: []chronikapi.ApplyResource{{Type: "broker", Settings: values{{Name: "log.retention.ms", Value: "259200000"}}},
			{Type: "quota", Name: "users/yes/clients/<default>", Settings: values{{Name: "producer_byte_rate", Value: "1048576"}, {Name: "request_percentage", Value: "12.5"}}}},
		ACLs: []chronikapi.ApplyACL{{Resource: "topic", Pattern: "literal", Name: "0x10", Principal: "User:zoë", Host: "*", Operation: "read", Permission: "allow"}},
	}
	crlf := strings.ReplaceAll(sample, "\n", "\r\n")
	for name, text := range map[string]string{"clean": sample, "BOM": "\ufeff" + sample, "CRLF": crlf, "no last newline": strings.TrimSpace(sample),
		"UTF-16LE": wide("\ufeff"+crlf, binary.LittleEndian), "UTF-16BE": wide("\ufeff"+sample, binary.BigEndian),
		"UTF-16LE without BOM": wide(sample, binary.LittleEndian), "UTF-16BE without BOM": wide(sample, binary.BigEndian), "markers": "---\n" + sample + "---\n"} {
		if f, err := readFile("f", strings.NewReader(text)); err != nil {
			t.Errorf("%s: %v", name, err)
		} else if !reflect.DeepEqual(f.request, want) {
			t.Errorf("%s: %+v", name, f.request)
		}
	}
}

func TestErrorsNameTheirLine(t *testing.T) {
	var many, bomb strings.Builder
	fmt.Fprintf(&bomb, "- {name: t, settings: &s {a: %s}}\n", strings.Repeat("x", 1<<20))
	for i := range chronikapi.MaxApplyTopics + 1 {
		fmt.Fprintf(&many, "- name: t%d\n", i)
		if i < 20 {
			fmt.Fprintf(&bomb, "- {name: t%d, settings: *s}\n", i)
		}
	}
	for _, tt := range []struct{ text, prune, want string }{
		{"", "", ":1: the file is empty"},
		{"# nothing\n", "topic/*", ":1: the file is empty"},
		{"version: 1\ntopics: []", "topic/*", ":1: the file lists nothing"},
		{"topics: [{name: a}]\nacls:", "acl/*", ":2: --prune acl/* needs a list of acls"},
		{"topics: [{name: a}]", "quota/*", ":1: --prune quota/* needs a list of quotas"},
		{"acls: []", "acl/*", "for that, use chronikctl acl delete"},
		{"topicDefaults: {segment.ms: 1d}", "", `:1: unknown key "segment.ms" in topicDefaults`},
		{"topicDefaults:\n  retention.ms: soon", "", ":2: "},
		{"topics: [{name: a}]", "topic/", "must be topic/PREFIX*"},
		{"topics: [{name: a}]", "*", "must be topic/PREFIX*"},
		{"\nversion: 2", "", ":2: version 2 is not supported"},
		{"topics:\n- name: a\n  partition: 3", "", `:3: unknown key "partition"`},
		{"topics:\n- name: a\n  name: b", "", ":3: name is already in line 2"},
		{"topics:\n- name: a\n- name: a", "", ":3: this entry is already in line 2"},
		{"topics:\n- partitions: 1", "", ":2: name is missing"},
		{"topics:\n- a", "", ":2: a topic must be keys with values"},
		{"topics:\n- name: “a”", "", "; the line has a typographic quote"},
		{"topics:\n- {name: a, partitions: 1e3}", "", ":2: partitions must be a whole number"},
		{"topics:\n- {name: a, replicationFactor: 0}", "", ":2: replicationFactor must be a whole number"},
		{"topics:\n- name: a\n  settings:\n    cleanup.policy:\n", "", ":4: cleanup.policy has no value"},
		{"topics:\n- name: !env A", "", ":2: the tag !env"},
		{"topics:\n- &a {name: a}\n- <<: *a", "", ":3: << is not supported"},
		{"topics: &a\n- *a", "", ":2: a topic must be keys with values"},
		{"topics:\n\n- *b", "", ":3: not valid YAML"},
		{"topics:\n\t- name: a", "", `:2: not valid YAML at or after "\t- name: a"`},
		{"version:\u00a01\ntopics: []", "", "the line before has a no-break space"},
		{"topics:\n- name: \xe4", "", ":2: the line has a control character or is not UTF-8"},
		{"topics: []\n---\nacls: []", "", ":2: a second document"},
		{"acls:\n- {principal: anna, operation: read, resource: topic, name: a}", "", `:2: "anna" is not a principal`},
		{"acls:\n- {principal: 'User:a', operation: read, resource: topic, name: a*}", "", ":2: for names that begin alike"},
		{"quotas:\n- {user: '', clientId: web}", "", ":2: user is empty"},
		{"quotas:\n- user: a\n  limits:\n    producer_byte_rate: fast", "", ":4: producer_byte_rate: "},
		{"topics:\n" + many.String(), "", ":10002: "},
		{"topics:\n" + bomb.String(), "", "aliases expand the file to more than 16 MiB"},
		{strings.Repeat(" ", maxFileBytes+1), "", "larger than 16 MiB"},
		{"\xff\xfe\x00\x00a\x00\x00\x00", "", "UTF-32"},
	} {
		o := applyOptions{prune: strings.Fields(tt.prune)}
		if _, err := o.read("-", strings.NewReader(tt.text)); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%.80q: %v, want %s", tt.text, err, tt.want)
		}
	}
}

func TestAnEmptyListPrunesAllQuotas(t *testing.T) {
	o := applyOptions{prune: []string{"quota/*"}}
	f, err := o.read("-", strings.NewReader("quotas: []"))
	if err != nil || len(f.request.Prune) != 1 {
		t.Errorf("%+v: %v", f, err)
	}
}
