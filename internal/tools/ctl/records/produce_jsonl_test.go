package records

import (
	"io"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/tools/cli"
)

func TestBadJSONLinesAreNamed(t *testing.T) {
	for line, want := range map[string]string{
		`{"key":"a"}`:                            "value is missing",
		`{"Value":"a"}`:                          `unknown field "Value"`,
		`{"value":"a","value":null}`:             "value appears twice",
		`{"value":{"id":1}}`:                     "value must be a string or null",
		`{"value":"a"} {"value":"b"}`:            "text after",
		`{"value":"a"`:                           "not a complete JSON object",
		`{"value":"a",}`:                         "not a complete JSON object",
		`{`:                                      "on one line",
		`null`:                                   "not a JSON object",
		"{\"value\":\"\xe4\"}":                   "not UTF-8",
		"\xff\xfe{\x00":                          "UTF-16",
		`{"value":"\uD83Da"}`:                    "surrogate",
		`{"value":"*","valueEncoding":"base64"}`: "illegal base64",
		`{"value":"00","valueEncoding":"hex"}`:   "must be base64",
		`{"value":"","partition":-1}`:            "negative",
		`{"value":"","partition":4294967296}`:    "whole number",
		`{"value":"","timestamp":1700000000}`:    "a time with a zone",
		`{"value":"","timestamp":"2026-01-02 15:04:05"}`:  "a time with a zone",
		`{"value":"","timestamp":"0001-01-01T00:00:00Z"}`: "--ignore timestamp",
		`{"value":"","timestampOverflow":true}`:           "--ignore timestamp",
		`{"value":"","headers":{"a":"b"}}`:                "headers must be a list",
		`{"value":"","headers":[{"value":"b"}]}`:          "header 1: key is missing",
	} {
		text := "\ufeff" + `{"value":"\ud83d\ude00\ufffd"}` + "\r\n \r\n" + line
		in, err := newInput(&cli.App{Env: &cli.Env{In: strings.NewReader(text), Err: io.Discard}}, &produceOptions{format: "jsonl"})
		if err != nil {
			t.Fatal(err)
		}
		if r, err := in.next(); err != nil || string(r.Value) != "😀\ufffd" {
			t.Fatal(r, err)
		}
		if _, err := in.next(); err == nil || !strings.HasPrefix(err.Error(), "read line 3: ") || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", line, err)
		}
	}
}

func TestProduceKnowsEveryFieldOfConsume(t *testing.T) {
	for doc, known := range map[reflect.Type][]string{reflect.TypeFor[recordDoc](): recordFields, reflect.TypeFor[headerDoc](): headerFields} {
		for field := range doc.Fields() {
			if name, _, _ := strings.Cut(field.Tag.Get("json"), ","); !slices.Contains(known, name) {
				t.Errorf("produce refuses %s of %s", name, doc)
			}
		}
	}
}

func TestTimestampSpellings(t *testing.T) {
	for _, text := range []string{"1970-01-01T00:00:01.5Z", "1970-01-01 00:00:01.500+00:00", "1970-01-01T01:00:01.5+0100"} {
		if got, err := parseTimestamp(text); err != nil || got.UnixMilli() != 1500 {
			t.Errorf("%s: %v, %v", text, got, err)
		}
	}
}

func TestTimestampOverflowIsMarked(t *testing.T) {
	microseconds := int64(1_700_000_000_000_000) // where milliseconds belong
	if !newRecordDoc(&kgo.Record{Timestamp: time.Unix(0, microseconds*1e6)}).TimestampOverflow {
		t.Error("not marked")
	}
}
