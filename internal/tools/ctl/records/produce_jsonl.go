package records

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/textfile"
)

// The fields of recordDoc and headerDoc. Any other is refused, because a misspelled field would be lost.
var (
	recordFields = []string{"topic", "partition", "offset", "timestamp", "leaderEpoch", "key", "keyEncoding", "value", "valueEncoding", "headers",
		"timestampOverflow", "keySchema", "keyDecoded", "keyError", "valueSchema", "valueDecoded", "valueError", "deliveryCount"}
	headerFields = []string{"key", "value", "valueEncoding", "keyBase64"}
)

// consumedLine matches the beginning of a line of consume -o jsonl.
var consumedLine = regexp.MustCompile(`^\{"topic":"[^"]+","partition":\d+,"offset":\d+,"timestamp":"`)

// nextJSON returns the record of the next line that is not blank.
func (p *input) nextJSON() (*kgo.Record, error) {
	for {
		if err := p.readLine(); err != nil {
			return nil, err
		}
		line := bytes.TrimSpace(bytes.TrimPrefix(p.line, []byte(textfile.Mark)))
		if len(line) == 0 {
			continue
		}
		r, err := p.parseJSON(line)
		if err != nil {
			return nil, fmt.Errorf("read line %d: %w", p.n, err)
		}
		return r, nil
	}
}

func (p *input) parseJSON(line []byte) (*kgo.Record, error) {
	if name := textfile.WideEncoding(line); name != "" {
		return nil, fmt.Errorf("the input is %s: %w", name, textfile.ErrEncoding)
	}
	if !utf8.Valid(line) {
		return nil, errors.New("it is not UTF-8")
	}
	o := parseObject(line, recordFields)
	p.object = o
	o.require("value", "use null for a tombstone")
	r := &kgo.Record{Partition: -1, Key: o.bytes("key"), Value: o.bytes("value"), Headers: o.headers()}
	o.get("topic", &r.Topic, "a string")
	if !p.o.ignores("partition") && o.get("partition", &r.Partition, "a whole number") && r.Partition < 0 {
		o.failf("partition must not be negative; leave it out to let the key decide")
	}
	if !p.o.ignores("timestamp") {
		r.Timestamp = o.timestamp()
	}
	if o.err == nil && !p.sawDecoded && p.o.keyEncoding.schema+p.o.valueEncoding.schema == "" && (o.fields["keyDecoded"] != nil || o.fields["valueDecoded"] != nil) {
		p.sawDecoded = true
		p.app.Hintf("key and value are written, with the original bytes and schema ids; keyDecoded and valueDecoded are ignored")
	}
	return r, o.err
}

// object is a JSON object whose fields are read one by one. It keeps the first error.
type object struct {
	fields map[string]json.RawMessage
	err    error
}

func (o *object) failf(format string, args ...any) {
	if o.err == nil {
		o.err = fmt.Errorf(format, args...)
	}
}

// parseObject splits an object into its fields. Unlike json.Unmarshal, it refuses a field that appears twice or in another case.
func parseObject(text []byte, known []string) *object {
	o := &object{fields: map[string]json.RawMessage{}}
	dec := json.NewDecoder(bytes.NewReader(text))
	if open, err := dec.Token(); err != nil || open != json.Delim('{') {
		o.failf("it is not a JSON object")
	}
	for o.err == nil && dec.More() {
		var value json.RawMessage
		token, err := dec.Token()
		if err == nil {
			err = dec.Decode(&value)
		}
		name, _ := token.(string)
		switch {
		case err != nil:
			o.failf("it is not a complete JSON object: %v", err)
		case !slices.Contains(known, name):
			o.failf("unknown field %.40q: the input must be as consume -o jsonl prints it", name)
		case o.fields[name] != nil:
			o.failf("%s appears twice", name)
		}
		o.fields[name] = value
	}
	if _, err := dec.Token(); err != nil {
		o.failf("it is not a complete JSON object: each record must be on one line, as consume -o jsonl prints it")
	} else if _, err := dec.Token(); err != io.EOF {
		o.failf("there is text after the JSON object")
	}
	return o
}

func (o *object) require(name, advice string) {
	if o.fields[name] == nil {
		o.failf("%s is missing: %s", name, advice)
	}
}

// get reads a field, and reports whether it is there and not null.
func (o *object) get(name string, into any, want string) bool {
	value := o.fields[name]
	if value == nil || string(value) == "null" {
		return false
	}
	if json.Unmarshal(value, into) != nil {
		o.failf("%s must be %s, not %.40s", name, want, value)
		return false
	}
	return true
}

// bytes reads a field in the encoding that its companion names. It returns nil only for null.
func (o *object) bytes(name string) []byte {
	var text, encoding string
	o.get(name+"Encoding", &encoding, "a string")
	switch {
	case encoding == "base64":
		return o.base64(name)
	case encoding != "":
		o.failf("%sEncoding must be base64 or absent, not %.40q", name, encoding)
	case !o.get(name, &text, "a string or null"):
		return nil
	case strings.ContainsRune(text, utf8.RuneError) && hasLoneSurrogate(o.fields[name]):
		o.failf(`%s has half of a surrogate pair (\ud800 to \udfff), which UTF-8 cannot hold`, name)
	}
	return append([]byte{}, text...)
}

func (o *object) base64(name string) []byte {
	var text string
	if !o.get(name, &text, "a string or null") {
		return nil
	}
	b, err := base64.StdEncoding.AppendDecode([]byte{}, []byte(text))
	if err != nil {
		o.failf("%s: %v", name, err)
	}
	return b
}

// escapes matches a surrogate pair, half of one, and any other escape of a JSON string.
var escapes = regexp.MustCompile(`(?i)\\ud[89ab]..\\ud[c-f]..|\\ud[89a-f]..|\\.`)

// hasLoneSurrogate finds the escapes that encoding/json replaces with U+FFFD.
func hasLoneSurrogate(literal []byte) bool {
	return slices.ContainsFunc(escapes.FindAll(literal, -1), func(e []byte) bool { return len(e) == len(`\ud800`) })
}

func (o *object) headers() []kgo.RecordHeader {
	var list []json.RawMessage
	o.get("headers", &list, "a list")
	var headers []kgo.RecordHeader
	for i, text := range list {
		h := parseObject(text, headerFields)
		h.require("value", "it may be null")
		key := h.bytes("key")
		if exact := h.base64("keyBase64"); exact != nil {
			key = exact
		}
		if key == nil {
			h.failf("key is missing")
		}
		headers = append(headers, kgo.RecordHeader{Key: string(key), Value: h.bytes("value")})
		if h.err != nil {
			o.failf("header %d: %w", i+1, h.err)
			break
		}
	}
	return headers
}

// parseTimestamp also accepts RFC 3339 as Python and strftime write it: with a space for the T, or a zone without a colon.
func parseTimestamp(text string) (time.Time, error) {
	text = strings.Replace(text, " ", "T", 1)
	if t, err := time.Parse(time.RFC3339, text); err == nil {
		return t, nil
	}
	return time.Parse("2006-01-02T15:04:05Z0700", text)
}

// timestamp returns the zero time if there is none.
func (o *object) timestamp() time.Time {
	const want = "a time with a zone, such as 2026-01-02T15:04:05Z"
	var text string
	var overflow bool
	o.get("timestampOverflow", &overflow, "true or false")
	found := o.get("timestamp", &text, want)
	t, err := parseTimestamp(text)
	if found && err != nil {
		o.failf("timestamp must be %s, not %.40q", want, text)
	}
	if overflow || found && (t.Before(time.Unix(0, math.MinInt64)) || t.After(time.Unix(0, math.MaxInt64))) { // the client library's range
		o.failf("the timestamp is not within the years 1678 to 2261; --ignore timestamp writes the current time")
	}
	return t
}
