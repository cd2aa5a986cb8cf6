package registry

import (
	"bytes"
	"crypto/x509"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/chronik-io/chronik/internal/tools/cli"
)

// samples were written by confluent-kafka for Python: see tests/clients/python/registry_samples.py.
type samples struct {
	Responses map[string]any
	Records   map[string]struct {
		Data, Header []byte
		Want         string
	}
}

func readSamples(t testing.TB) (s samples) {
	text, err := os.ReadFile("testdata/samples.json")
	if err == nil {
		err = json.Unmarshal(text, &s)
	}
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func serve(responses map[string]any) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if response, ok := responses[r.URL.Path]; ok {
			_ = json.NewEncoder(w).Encode(response)
			return
		}
		http.Error(w, `{"error_code":40403,"message":"Schema not found"}`, http.StatusNotFound)
	}
}

func decoderAt(t testing.TB, server *httptest.Server, c Config) *Decoder {
	t.Cleanup(server.Close)
	c.URL, _ = url.Parse(server.URL)
	if c.Timeout == 0 {
		c.Timeout = time.Minute
	}
	d, err := New(c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(d.Close)
	return d
}

func decoderOf(t testing.TB, h http.HandlerFunc) *Decoder {
	return decoderAt(t, httptest.NewServer(h), Config{})
}

func framed(id uint32, payload string) []byte {
	return append(binary.BigEndian.AppendUint32([]byte{0}, id), payload...)
}

func TestRecordsOfARealSerializer(t *testing.T) {
	s := readSamples(t)
	if len(s.Records) < 10 {
		t.Fatalf("only %d samples", len(s.Records))
	}
	d := decoderOf(t, serve(s.Responses))
	for name, r := range s.Records {
		if got, err := d.Decode(t.Context(), r.Data, r.Header); err != nil || got == nil {
			t.Errorf("%s: %v", name, err)
		} else if string(got.JSON) != r.Want || !strings.HasPrefix(name, strings.ToLower(got.Schema.Type)) {
			t.Errorf("%s: %+v\n got %s\nwant %s", name, got.Schema, got.JSON, r.Want)
		}
		if got, err := d.Decode(t.Context(), append(r.Data, 0xff), r.Header); name != "avro-bytes" && (got != nil || !errors.As(err, new(*Undecodable))) {
			t.Errorf("%s with a further byte: %v", name, err)
		}
	}
}

func FuzzDecode(f *testing.F) {
	s := readSamples(f)
	for _, r := range s.Records {
		f.Add(r.Data)
	}
	d := decoderOf(f, serve(s.Responses))
	f.Fuzz(func(t *testing.T, data []byte) {
		if got, err := d.Decode(t.Context(), data, nil); err != nil && !errors.As(err, new(*Undecodable)) || got != nil && !json.Valid(got.JSON) {
			t.Fatal(got, err)
		}
	})
}

func TestDataWithoutASchemaStays(t *testing.T) {
	d := decoderOf(t, func(http.ResponseWriter, *http.Request) { t.Error("the registry was asked") })
	for _, data := range [][]byte{nil, {}, []byte("hello"), {0, 0, 0, 1}, framed(0, "\x00\x00\x07"), framed(1<<31, "")} {
		if got, err := d.Decode(t.Context(), data, nil); got != nil || err != nil {
			t.Errorf("%q: %v, %v", data, got, err)
		}
	}
}

func nestedMessages(depth int) string {
	var b []byte
	for range depth {
		b = protowire.AppendBytes([]byte{0x0a}, b)
	}
	return string(b)
}

// doubling returns a schema whose only value takes no bytes and has 2^depth nulls.
func doubling(depth int) string {
	inner, again := `"null"`, `"null"`
	for i := range depth {
		inner = fmt.Sprintf(`{"type":"record","name":"R%d","fields":[{"name":"%s","type":%s},{"name":"b","type":%s}]}`, i, strings.Repeat("a", 1000), inner, again)
		again = fmt.Sprintf(`"R%d"`, i)
	}
	return inner
}

func TestSchemasAndDamage(t *testing.T) {
	const (
		proto3  = `syntax = "proto3"; `
		node    = proto3 + `message N { repeated N n = 1; string s = 2; }`
		withMap = proto3 + `message M { map<string, int32> m = 1; message A { int32 a = 1; } message B { string b = 1; } }`
		withAny = proto3 + `import "google/protobuf/any.proto"; message M { google.protobuf.Any a = 1; }`
	)
	field := func(kind string) string {
		return `{"type":"record","name":"R","fields":[{"name":"f","type":` + kind + `}]}`
	}
	for _, c := range []struct{ kind, schema, payload, want, fails string }{
		{"", field(`"string","default":null`), "\x02a", `{"f":"a"}`, ""},
		{"", `["null","long"]`, "\x02\x01", `-1`, ""},
		{"", `["null","long"]`, "\x00", `null`, ""},
		{"", `[` + field(`"int"`) + `,"long"]`, "\x00\x02", `{"R":{"f":1}}`, ""},
		{"", `["string",{"type":"map","values":{"type":"array","items":["null","int"]}}]`, "\x02\x02\x02k\x02\x02\x02\x00\x00", `{"map":{"k":[1]}}`, ""},
		{"", `{"type":"record","name":"A","namespace":"n","fields":[{"name":"z","type":{"type":"record","name":"B","fields":[{"name":"y","type":["null","A","B"]}]}},{"name":"a","type":"B"}]}`,
			"\x04\x00\x00", `{"z":{"y":{"n.B":{"y":null}}},"a":{"y":null}}`, ""},
		{"", `{"type":"string","logicalType":"date"}`, "\x02a", `"a"`, ""},
		{"", `{"type":"fixed","name":"F","size":2,"logicalType":"decimal","precision":4,"scale":3}`, "\xff\xfb", `"-0.005"`, ""},
		{"", `{"type":"fixed","name":"F","size":16,"logicalType":"uuid"}`, "0123456789abcdef", `"30313233-3435-3637-3839-616263646566"`, ""},
		{"", `{"type":"fixed","name":"F","size":12,"logicalType":"duration"}`, "\x01\x00\x00\x00\x02\x00\x00\x00\x03\x00\x00\x00", `{"months":1,"days":2,"milliseconds":3}`, ""},
		{"", `{"type":"bytes"}`, "", `""`, ""},
		{"", field(`{"type":"bytes","logicalType":"big-decimal"}`), "\x06\x02\x0a\x04", `{"f":"0.10"}`, ""},
		{"", `"string"`, "\x02\xff", "", "not UTF-8"},
		{"", `"string"`, "\x08a", "", "cannot be read with schema 1 (AVRO)"},
		{"", `{"type":"array","items":"long"}`, "\xfe\xff\xff\xff\xff\x7f", "", "cannot be read"},
		{"", doubling(40), "", "", "more than 64 MiB"},
		{"", field(`"Missing"`), "", "", "is not valid"},
		{"JSON", `{}`, "{ \"n\": 1.10e400 }\n", `{"n":1.10e400}`, ""},
		{"JSON", `{}`, `{"n":`, "", "cannot be read"},
		{"PROTOBUF", node, "\x00\x12\x01a", `{"n":[],"s":"a"}`, ""},
		{"PROTOBUF", node, "\x00\x0a\x02\x18\x01", "", "N has no field 3"},
		{"PROTOBUF", node, "\x00\x10\x01", "", "N.s is not of type string"},
		{"PROTOBUF", node, "\x02\x02", "", "no message with the indexes [1]"},
		{"PROTOBUF", node, "\x02\x01", "", "no message with the indexes [-1]"},
		{"PROTOBUF", node, "", "", "indexes are damaged"},
		{"PROTOBUF", node, "\x00" + nestedMessages(200), "", "nested"},
		{"PROTOBUF", node, "\x00" + strings.Repeat("\x0a\x00", 400_000), "", "more than 64 MiB"},
		{"PROTOBUF", withMap, "\x04\x00\x00\x08\x01", `{"a":1}`, ""},
		{"PROTOBUF", withMap, "\x04\x00\x02\x08\x01", `{"a":1}`, ""},
		{"PROTOBUF", withMap, "\x04\x00\x02\x0a\x01x", `{"b":"x"}`, ""},
		{"PROTOBUF", withMap, "\x04\x00\x02", "", "can mean M.A or M.B"},
		{"PROTOBUF", withAny, "\x00\x0a\x05\x0a\x03a/B", `{"a":{"@type":"a/B","value_base64":""}}`, ""},
		{"", field(`{"type":"bytes","logicalType":"big-decimal"}`), "\x06\xd7\x6d\xf8", "", "a decimal is damaged"}, // 1234 in base64
		{"PROTOBUF", withAny, "\x00\x0a\x09\x0a\x03a/M\x12\x02\x10\x01", "", "M has no field 2"},
		{"PROTOBUF", proto3 + `message M { repeated .M.KvEntry kv = 1; message KvEntry { option map_entry = true; string key = 1; int32 value = 2; } }`,
			"\x00\x0a\x05\x0a\x01a\x10\x01", `{"kv":{"a":1}}`, ""},
		{"PROTOBUF", proto3 + `import "confluent/meta.proto"; import "confluent/type/decimal.proto"; option java_package = "a";
			message M { confluent.type.Decimal d = 1 [(confluent.field_meta) = { doc: "x" }]; optional int32 o = 2; }`,
			"\x00\x0a\x05\x0a\x01\x07\x18\x02", `{"d":{"value":"Bw==","precision":0,"scale":2}}`, ""},
		{"PROTOBUF", `message M { required int32 a = 1; optional group G = 2 { optional int32 b = 1; } extensions 5; } extend M { optional int32 e = 5; }`,
			"\x00\x08\x01\x13\x08\x02\x14\x28\x03", `{"a":1,"G":{"b":2},"[e]":3}`, ""},
		{"PROTOBUF", proto3 + `import "testdata/common.proto"; message M { shop.common.Address a = 1; }`, "\x00", "", "unknown type shop.common.Address"},
	} {
		d := decoderOf(t, serve(map[string]any{"/schemas/ids/1": map[string]string{"schema": c.schema, "schemaType": c.kind}}))
		got, err := d.Decode(t.Context(), framed(1, c.payload), nil)
		switch {
		case err != nil && (c.fails == "" || !errors.As(err, new(*Undecodable)) || !strings.Contains(err.Error(), c.fails)):
			t.Errorf("%.100s of %.20q: %v", c.schema, c.payload, err)
		case err == nil && string(got.JSON) != c.want:
			t.Errorf("%.100s of %.20q: %.100s", c.schema, c.payload, got.JSON)
		}
	}
}

func TestReferencesAreBounded(t *testing.T) {
	var requests atomic.Int32
	d := decoderOf(t, func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"schema":"\"int\"","references":[{"name":"a","subject":"a","version":%d}]}`, requests.Add(1))
	})
	if _, err := d.Decode(t.Context(), framed(1, "\x00"), nil); err == nil || !strings.Contains(err.Error(), "more than 256 references") {
		t.Error(err)
	}
}

func TestSchemasAreCachedWithinALimit(t *testing.T) {
	var requests atomic.Int32
	known := serve(map[string]any{"/schemas/ids/1": map[string]string{"schema": `"int"`}})
	d := decoderOf(t, func(w http.ResponseWriter, r *http.Request) {
		if requests.Add(1) == 1 {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		known(w, r)
	})
	for _, id := range []uint32{1, 2, 1, 2} {
		if _, err := d.Decode(t.Context(), framed(id, "\x00"), nil); (err == nil) != (id == 1) {
			t.Errorf("schema %d: %v", id, err)
		}
	}
	if n := requests.Load(); n != 3 {
		t.Errorf("%d requests", n)
	}
	for id := range uint32(maxCached + 1) {
		if _, err := d.Decode(t.Context(), framed(2+id, ""), nil); !errors.As(err, new(*Undecodable)) || len(d.cache) > maxCached {
			t.Fatal(len(d.cache), err)
		}
	}
}

func TestFailuresOfTheRegistry(t *testing.T) {
	answer := func(status int, body string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Location", "/elsewhere")
			http.Error(w, body, status)
		}
	}
	for want, c := range map[string]struct {
		handler http.HandlerFunc
		code    int
	}{
		"HTTP 401 Unauthorized: not *** or ***": {answer(401, `{"message":"not s3cret or YW5uYTpzM2NyZXQ="}`), cli.ExitDenied},
		"HTTP 404":                              {answer(404, "<html>"), cli.ExitFailed},
		"HTTP 302":                              {answer(302, ""), cli.ExitFailed},
		"invalid character":                     {answer(200, "<html>"), cli.ExitFailed},
		"has no schema":                         {answer(200, "{}"), cli.ExitFailed},
		"larger than 8 MiB":                     {answer(200, strings.Repeat(" ", maxResponseBytes+1)), cli.ExitFailed},
		"no answer within":                      {func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }, cli.ExitUnreachable},
	} {
		config := Config{User: "anna", Password: "s3cret"}
		if c.code == cli.ExitUnreachable {
			config.Timeout = 50 * time.Millisecond
		}
		_, err := decoderAt(t, httptest.NewServer(c.handler), config).Decode(t.Context(), framed(1, "\x00"), nil)
		if cli.ExitCode(err) != c.code || errors.As(err, new(*Undecodable)) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", want, err)
		}
	}
}

func TestPasswordAndPrivateAuthority(t *testing.T) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if user, password, _ := r.BasicAuth(); user == "anna" && password == "s3cret" {
			fmt.Fprint(w, `{"schema":"\"int\""}`)
		}
	}))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	c := Config{User: "anna", Password: "s3cret", Authorities: x509.NewCertPool()}
	var e *cli.Error
	if _, err := decoderAt(t, server, c).Decode(t.Context(), framed(1, "\x02"), nil); !errors.As(err, &e) || e.Next != "--registry-ca FILE" {
		t.Errorf("an unknown authority: %v", err)
	}
	c.Authorities.AddCert(server.Certificate())
	if got, err := decoderAt(t, server, c).Decode(t.Context(), framed(1, "\x02"), nil); err != nil || !bytes.Equal(got.JSON, []byte("1")) {
		t.Error(got, err)
	}
}
