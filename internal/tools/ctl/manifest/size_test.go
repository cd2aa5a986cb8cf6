package manifest

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

// shapes are the densest ways to write nodes: a beginning, a part that repeats, and an end.
var shapes = [][3]string{
	{"topics: [", "a,", "a]"},
	{"topics: {", "a,", "a}"},
	{"topics: [", "a: ,", "a]"},
	{"topics: [", "?a,", "a]"},
	{"topics: [", "[[[]]],", "a]"},
	{"topics: [&a a,", "*a,", "a]"},
	{`{"topics":[`, `"":0,`, "0]}"},
	{`{"topics":[`, `{"":{}},`, "0]}"},
	{"", "-\n", ""},
	{"", "-\r", ""},
	{"", "-\u2028", ""},
	{"", "- - - -\n", ""},
	{"", "?\n", ""},
	{"", "a:\n", ""},
	{"", "a,:\n", ""},
	{"", "a: {b}\n", ""},
}

func countNodes(n *yaml.Node) int {
	count := len(n.Content)
	for _, child := range n.Content {
		count += countNodes(child)
	}
	return count
}

// FuzzCheckSize compares the count of checkSize with the nodes that the library builds.
func FuzzCheckSize(f *testing.F) {
	f.Add(sample)
	for _, s := range shapes {
		f.Add(s[0] + strings.Repeat(s[1], 50) + s[2])
	}
	f.Fuzz(func(t *testing.T, text string) {
		var doc yaml.Node
		if b, err := utf8Text([]byte(text)); err != nil || string(b) != text {
			return // the library gets the decoded text
		}
		if yaml.Unmarshal([]byte(text), &doc) != nil || countNodes(&doc) < 2 {
			return
		}
		belowRoot := countNodes(&doc) - 1
		r := reader{text: []byte(text)}
		if r.checkSize(belowRoot - 1); r.err == nil {
			t.Errorf("%q has %d nodes below its root, and fewer were counted", text, belowRoot)
		}
	})
}

func TestLargeFilesAreRefusedBeforeParsing(t *testing.T) {
	for _, s := range [][3]string{shapes[0], {"", "-\n", ""}, {"", "#\n\n", ""}, {"%TAG ! x\n---\n", "- !aaaaaaaa\n", ""}, {"\x01", "\n", ""}} {
		text := s[0] + strings.Repeat(s[1], (maxFileBytes-100)/len(s[1])) + s[2]
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := readFile("f", strings.NewReader(text))
		runtime.ReadMemStats(&after)
		if allocated := after.TotalAlloc - before.TotalAlloc; err == nil || allocated > 10*maxFileBytes {
			t.Errorf("%q: %d MiB were allocated: %.200v", s, allocated>>20, err)
		}
	}
}

func TestAliasesCountAsNodes(t *testing.T) {
	var settings, text strings.Builder
	for i := range maxKeys {
		fmt.Fprintf(&settings, "%x: 1,", i)
	}
	_, err := readFile("f", strings.NewReader("cluster: {"+settings.String()+"more: 1}"))
	if err == nil || !strings.Contains(err.Error(), "more than 1000 keys") {
		t.Errorf("a large mapping: %v", err)
	}
	fmt.Fprintf(&text, "topics:\n- {name: t, settings: &s {%s}}\n", &settings)
	for i := range maxNodes / maxKeys / 2 {
		fmt.Fprintf(&text, "- {name: t%d, settings: *s}\n", i)
	}
	_, err = readFile("f", strings.NewReader(text.String()))
	if err == nil || !strings.Contains(err.Error(), "too many keys and values") {
		t.Errorf("aliases: %v", err)
	}
}

// A file with the longest lists passes, also with principals that are full of commas.
func TestLongestListsFit(t *testing.T) {
	text := "topics:\n" +
		strings.Repeat("  - name: a\n    partitions: 1\n    replicationFactor: 3\n    settings:\n"+
			strings.Repeat("      retention.ms: 604800000\n", 15), chronikapi.MaxApplyTopics) +
		"acls:\n" +
		strings.Repeat("  - {principal: 'User:CN=a,OU=b,O=c,L=d,ST=e,C=f', resource: topic, name: orders, "+
			"pattern: literal, operation: read, permission: allow, host: '*'}\n", chronikapi.MaxApplyACLs) +
		"quotas:\n" +
		strings.Repeat("  - user: a\n    limits:\n      producer_byte_rate: 1\n", chronikapi.MaxApplySettings)
	r := reader{text: []byte(text)}
	if r.checkSize(maxNodes); r.err != nil || len(text) > maxFileBytes {
		t.Errorf("%d bytes: %v", len(text), r.err)
	}
}
