package manifest

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/textfile"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/security"
	"github.com/chronik-io/chronik/internal/tools/ctl/settings"
)

// sections are the keys of a file besides version and defaultsKey, which belongs to the topics.
var sections = []string{"cluster", "topics", "acls", "quotas"}

// place is where an entry of a request is in the file, with its settings.
type place struct {
	line     int
	settings fields
}

// file is a file as a request.
type file struct {
	reader
	request chronikapi.ApplyRequest
	top     fields
	places  map[string][]place // for each list of the request
	seen    map[any]int        // the lines of topics, ACLs and quota entities

	cluster  map[string]string // the cluster section
	defaults map[string]string // the topic defaults that the cluster section leaves open
}

// readFile reads and checks a file. The values of settings are left to the controller, whose release decides what is valid.
func readFile(name string, in io.Reader) (*file, error) {
	b, err := io.ReadAll(io.LimitReader(in, maxFileBytes+1))
	if len(b) > maxFileBytes {
		err = fmt.Errorf("the file is larger than %d MiB", maxFileBytes>>20)
	} else if err == nil {
		b, err = utf8Text(b)
	}
	if err != nil {
		return nil, cli.Failf("%s: %v", name, err)
	}
	f := &file{reader: reader{name: name, text: b}, places: map[string][]place{}, seen: map[any]int{}}
	f.cluster, f.defaults = map[string]string{}, map[string]string{}
	f.top = f.mapping(f.document(), "the file", slices.Concat([]string{"version"}, sections, []string{defaultsKey})...)
	if len(f.top) == 0 {
		f.fail(1, "the file is empty")
	}
	if v := f.word(f.top, "version", "1"); v != "1" {
		f.fail(f.top.line("version", 1), "version %s is not supported; this release reads version 1", v)
	}
	if own := f.mapping(f.top["cluster"], "cluster"); len(own) > 0 {
		f.add(chronikapi.ApplySettings, metadata.ResourceBroker, place{f.top["cluster"].Line, own}, nil)
		f.request.Settings = []chronikapi.ApplyResource{{Type: string(metadata.ResourceBroker), Settings: f.values(own)}}
		for _, v := range f.request.Settings[0].Settings {
			f.cluster[v.Name] = v.Value
		}
	}
	f.readDefaults()
	for i, read := range []func(*yaml.Node){f.topic, f.acl, f.quota} {
		for _, n := range f.node(f.top[sections[i+1]], yaml.SequenceNode, sections[i+1]).Content {
			if read(n); f.err != nil {
				return nil, f.err
			}
		}
	}
	return f, f.err
}

// add records the place of the next entry of a list. id identifies the entry, and err says what is wrong with it.
func (f *file) add(list string, id any, at place, err error) {
	if err = cmp.Or(err, f.request.CheckSize()); err != nil {
		f.fail(at.line, "%v", err)
	} else if f.seen[id] > 0 {
		f.fail(at.line, "this entry is already in line %d", f.seen[id])
	}
	f.seen[id], f.places[list] = at.line, append(f.places[list], at)
}

// require fails unless the entry at n has all of the keys.
func (f *file) require(n *yaml.Node, entry fields, keys ...string) {
	if i := slices.IndexFunc(keys, func(key string) bool { return entry[key] == nil }); i >= 0 {
		f.fail(n.Line, "%s is missing", keys[i])
	}
}

// count returns a positive number, or 0 if the key is absent.
func (f *file) count(keys fields, key string, bits int) int32 {
	text := f.word(keys, key, "0")
	n, err := strconv.ParseInt(text, 10, bits)
	if keys[key] != nil && (err != nil || n < 1) {
		f.fail(keys[key].Line, "%s must be a whole number from 1 to %d, not %q", key, int64(1)<<(bits-1)-1, text)
	}
	return int32(n)
}

// values returns settings without their units, sorted by name.
func (f *file) values(all fields) (values []chronikapi.ApplyValue) {
	for _, name := range slices.Sorted(maps.Keys(all)) {
		values = append(values, chronikapi.ApplyValue{Name: name, Value: settings.FromUnits(name, f.node(all[name], yaml.ScalarNode, name).Value)})
	}
	return values
}

func (f *file) topic(n *yaml.Node) {
	keys := f.mapping(n, "a topic", "name", "partitions", "replicationFactor", "settings")
	f.require(n, keys, "name")
	own := f.mapping(keys["settings"], "settings")
	t := chronikapi.ApplyTopic{Name: f.word(keys, "name", ""), Partitions: f.count(keys, "partitions", 32),
		ReplicationFactor: f.count(keys, "replicationFactor", 16), Settings: f.values(own)}
	f.request.Topics = append(f.request.Topics, t)
	f.add(chronikapi.ApplyTopics, t.Name, place{keys.line("name", n.Line), own}, metadata.CheckTopicName(t.Name))
}

func (f *file) acl(n *yaml.Node) {
	keys := f.mapping(n, "an ACL", "principal", "permission", "operation", "resource", "name", "pattern", "host")
	f.require(n, keys, "principal", "operation", "resource", "name")
	term := func(key, fallback string) string { return strings.ToLower(f.word(keys, key, fallback)) }
	a := chronikapi.ApplyACL{Principal: f.word(keys, "principal", ""), Permission: term("permission", "allow"), Operation: term("operation", ""),
		Resource: term("resource", ""), Name: f.word(keys, "name", ""), Pattern: term("pattern", "literal"), Host: f.word(keys, "host", metadata.Wildcard)}
	if keys["pattern"] == nil && len(a.Name) > 1 && strings.HasSuffix(a.Name, "*") {
		f.fail(n.Line, "for names that begin alike, write pattern: prefixed and the name without *")
	}
	acl := metadata.ACL{ACLPattern: metadata.ACLPattern{Resource: metadata.ACLResource(a.Resource), Type: metadata.PatternType(a.Pattern), Name: a.Name},
		ACLEntry: metadata.ACLEntry{Principal: a.Principal, Host: a.Host, Operation: metadata.ACLOperation(a.Operation), Permission: metadata.Permission(a.Permission)}}
	f.request.ACLs = append(f.request.ACLs, a)
	f.add(chronikapi.ApplyACLs, a, place{line: n.Line}, acl.Check())
}

func (f *file) quota(n *yaml.Node) {
	keys := f.mapping(n, "a quota", "user", "clientId", "address", "limits")
	e := metadata.QuotaEntity{User: f.word(keys, "user", ""), ClientID: f.word(keys, "clientId", ""), Address: f.word(keys, "address", "")}
	own := f.mapping(keys["limits"], "limits")
	values := f.values(own)
	f.request.Settings = append(f.request.Settings, chronikapi.ApplyResource{Type: string(metadata.ResourceQuota), Name: e.Name(), Settings: values})
	f.add(chronikapi.ApplySettings, e, place{n.Line, own}, e.Check())
	for i, v := range values {
		limit, err := security.ParseQuota(e, v.Name, v.Value)
		if err != nil {
			f.fail(own[v.Name].Line, "%s: %v", v.Name, err)
		}
		values[i].Value = strconv.FormatFloat(limit, 'f', -1, 64)
	}
}

// reader walks the nodes of a file. It keeps the first error, and returns zero values from then on.
type reader struct {
	name string // of the file
	text []byte
	read int // bytes of the nodes visited, which counts aliased ones each time
	// visited counts those nodes.
	visited int
	err     error
}

func (r *reader) fail(line int, format string, args ...any) {
	if r.err == nil {
		r.err = cli.Failf("%s:%d: %s%s", r.name, line, fmt.Sprintf(format, args...), textfile.Lookalike(r.text, line))
	}
}

// utf8Text returns the text of a file. It accepts UTF-16, which is what `chronikctl export > FILE` writes in Windows PowerShell.
func utf8Text(b []byte) ([]byte, error) {
	if textfile.WideEncoding(b) != "UTF-16" || len(b)%2 != 0 {
		return textfile.Decode(b)
	}
	units, high := make([]uint16, len(b)/2), 1
	if b[0] == 0xfe || b[0] == 0 { // big-endian
		high = 0
	}
	for i := range units {
		units[i] = uint16(b[2*i+high])<<8 | uint16(b[2*i+1-high])
	}
	return textfile.Decode([]byte(string(utf16.Decode(units))))
}

// syntaxError splits an error of the YAML library, which has no line for the first line and for an unknown anchor.
var syntaxError = regexp.MustCompile(`(?s)^(?:yaml: )?(?:line (\d+): )?(unknown anchor '(.*)' referenced|.*)`)

// document returns the only document of the file, or nil if it has none.
func (r *reader) document() (root *yaml.Node) {
	r.checkSize(maxNodes)
	if r.err != nil {
		return nil
	}
	lines := 0
	for line := range bytes.SplitSeq(r.text, []byte("\n")) { // the library finds these too, but does not say where
		lines++
		if !utf8.Valid(line) || bytes.ContainsFunc(line, func(c rune) bool { return unicode.IsControl(c) && c != '\t' && c != '\r' }) {
			r.fail(lines, "the line has a control character or is not UTF-8")
			break
		}
	}
	for decoder := yaml.NewDecoder(bytes.NewReader(r.text)); r.err == nil; {
		var doc yaml.Node
		switch err := decoder.Decode(&doc); {
		case errors.Is(err, io.EOF):
			return root
		case err != nil:
			m := syntaxError.FindStringSubmatch(err.Error())
			line, _ := strconv.Atoi(m[1])
			if before, _, found := bytes.Cut(r.text, []byte("*"+m[3])); found && m[3] != "" {
				line = bytes.Count(before, []byte("\n")) + 1
			}
			line = min(max(line, 1), lines)
			before := strings.Replace(textfile.Lookalike(r.text, line-1), "the line", "the line before", 1)
			r.fail(line, "not valid YAML at or after %.40q: %s%s", r.line(line), m[2], before)
		case doc.Content[0].Tag == "!!null":
		case root != nil:
			r.fail(doc.Line, "a second document begins; the file must have only one")
		default:
			root = doc.Content[0]
		}
	}
	return nil
}

// line returns the text of a line, counted from 1.
func (r *reader) line(n int) []byte {
	for line := range bytes.SplitSeq(r.text, []byte("\n")) {
		n--
		if n == 0 {
			return line
		}
	}
	return nil
}

var kindNames = map[yaml.Kind]string{yaml.ScalarNode: "a single value", yaml.SequenceNode: "a list", yaml.MappingNode: "keys with values"}

// node follows an alias and checks the kind of a node. An absent node, and null in place of a list or a mapping, is returned as an empty one.
func (r *reader) node(n *yaml.Node, kind yaml.Kind, what string) *yaml.Node {
	if n == nil || r.err != nil {
		return &yaml.Node{}
	}
	line := n.Line
	if n.Kind == yaml.AliasNode {
		n = n.Alias
	}
	r.read += len(n.Value) + 1
	r.visited++
	switch {
	case r.visited > maxNodes:
		r.fail(line, "aliases expand the file to too many keys and values for one apply")
	case r.read > maxFileBytes:
		r.fail(line, "aliases expand the file to more than %d MiB", maxFileBytes>>20)
	case n.Style&yaml.TaggedStyle != 0 && n.Tag != "!!str":
		r.fail(line, "the tag %s is not supported", n.Tag)
	case kind == yaml.ScalarNode && n.Tag == "!!null" && n.Value == "":
		r.fail(line, "%s has no value", what)
	case n.Kind == kind:
		return n
	case n.Tag != "!!null":
		r.fail(line, "%s must be %s, not %s", what, kindNames[kind], kindNames[n.Kind])
	}
	return &yaml.Node{}
}

// fields are the values of a mapping by their keys.
type fields map[string]*yaml.Node

// line returns the line of a value, or fallback if the key is absent.
func (f fields) line(key string, fallback int) int {
	return cmp.Or(f[key], &yaml.Node{Line: fallback}).Line
}

// mapping returns the entries of a mapping, which may have only the known keys, or any if none is given.
func (r *reader) mapping(n *yaml.Node, what string, known ...string) fields {
	f, lines := fields{}, map[string]int{}
	content := r.node(n, yaml.MappingNode, what).Content
	if len(content) > 2*maxKeys {
		r.fail(n.Line, "%s has more than %d keys", what, maxKeys)
		return f
	}
	for pair := range slices.Chunk(content, 2) {
		key, line := r.node(pair[0], yaml.ScalarNode, "a key").Value, pair[0].Line
		if lines[key] > 0 {
			r.fail(line, "%s is already in line %d", key, lines[key])
		} else if key == "<<" {
			r.fail(line, "<< is not supported; an alias can stand for a whole value, as in settings: *usual")
		} else if known != nil && !slices.Contains(known, key) {
			r.fail(line, "unknown key %q in %s; the keys are %s", key, what, strings.Join(known, ", "))
		}
		f[key], lines[key] = pair[1], line
	}
	return f
}

// word returns the value of a key as it is written, or fallback if the key is absent. The value must not be empty.
func (r *reader) word(f fields, key, fallback string) string {
	v := r.node(f[key], yaml.ScalarNode, key).Value
	if f[key] != nil && v == "" {
		r.fail(f[key].Line, "%s is empty", key)
	}
	return cmp.Or(v, fallback)
}
