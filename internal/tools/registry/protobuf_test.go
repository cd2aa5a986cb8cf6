package registry

import (
	"bytes"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
)

func protobufCodec(t *testing.T, schema string) (*Decoder, Encoder) {
	d := decoderOf(t, serve(map[string]any{"/schemas/ids/1": map[string]string{"schema": `syntax = "proto3"; ` + schema, "schemaType": "PROTOBUF"}}))
	encode, err := d.Encoder(t.Context(), "1")
	if err != nil {
		t.Fatal(err)
	}
	return d, encode
}

func TestAnyOfAnUnknownTypeKeepsItsBytes(t *testing.T) {
	d, encode := protobufCodec(t, `import "google/protobuf/any.proto"; message M { repeated google.protobuf.Any a = 1; }`)
	field := func(number protowire.Number, value string) string {
		return string(protowire.AppendString(protowire.AppendTag(nil, number, protowire.BytesType), value))
	}
	unknown := field(1, field(1, "x/shop.Paid")+field(2, "\xff\x00"))
	const printed = `{"a":[{"@type":"x/shop.Paid","value_base64":"/wA="}]}`
	for payload, want := range map[string]string{
		unknown: printed,
		field(1, field(1, "x/M")+field(2, unknown)): `{"a":[{"@type":"x/M",` + printed[1:] + `]}`,
		field(1, field(1, "x/shop.Paid")):           `{"a":[{"@type":"x/shop.Paid","value_base64":""}]}`,
	} {
		data := framed(1, "\x00"+payload)
		got, err := d.Decode(t.Context(), data, nil)
		if err != nil || string(got.JSON) != want {
			t.Fatalf("%q: %+v, %v", payload, got, err)
		}
		if again, err := encode(got.JSON, ""); err != nil || !bytes.Equal(again, data) {
			t.Errorf("%s: %q, %v", want, again, err)
		}
	}
	for doc, want := range map[string]string{
		`{"a":[{"@type":"x/shop.Paid"}]}`:                                  "needs value_base64",
		`{"a":[{"@type":"x/google.protobuf.StringValue","value":"abcd"}]}`: `unknown field "value"`,
	} {
		if _, err := encode([]byte(doc), ""); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", doc, err)
		}
	}
}

func TestRecordThatFitsTwoMessages(t *testing.T) {
	d, encode := protobufCodec(t, `package p; message M { map<string, string> m = 1;
		message A { string id = 1; } message B { string id = 1; } message C { string name = 1; } }`)
	aOrB, bOrC := framed(1, "\x04\x00\x02\x0a\x01x"), framed(1, "\x04\x00\x04\x0a\x01x")
	for _, c := range []struct {
		data                    []byte
		chosen                  []string
		doc, message, orMessage string
	}{
		{aOrB, nil, `{"id":"x"}`, "p.M.A", "p.M.B"},
		{aOrB, []string{"M.B"}, `{"id":"x"}`, "p.M.B", ""},
		{bOrC, []string{"M.A", "p.M.C", "M.B"}, `{"name":"x"}`, "p.M.C", ""},
		{bOrC, []string{"M.B"}, `{"id":"x"}`, "p.M.B", ""},
	} {
		d.Messages = c.chosen
		got, err := d.Decode(t.Context(), c.data, nil)
		if err != nil || string(got.JSON) != c.doc || got.Schema.Message != c.message || got.Schema.OrMessage != c.orMessage {
			t.Errorf("%q with %v: %+v, %v", c.data, c.chosen, got, err)
		}
	}
	d.Messages = []string{"M.A"}
	if _, err := d.Decode(t.Context(), bOrC, nil); err == nil || !strings.Contains(err.Error(), "--message") {
		t.Errorf("neither message is chosen: %v", err)
	}
	for message, want := range map[string][]byte{"p.M.A": aOrB, "M.B": bOrC} {
		if got, err := encode([]byte(`{"id":"x"}`), message); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s: %q, %v", message, got, err)
		}
	}
}
