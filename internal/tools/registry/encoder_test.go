package registry

import (
	"bytes"
	"strconv"
	"strings"
	"testing"
)

func TestDecodedRecordsEncodeBack(t *testing.T) {
	s := readSamples(t)
	d := decoderOf(t, serve(s.Responses))
	for name, r := range s.Records {
		if r.Header != nil {
			continue // its schema has no number
		}
		first, err := d.Decode(t.Context(), r.Data, nil)
		if err != nil {
			t.Fatal(name, err)
		}
		encode, err := d.Encoder(t.Context(), strconv.Itoa(first.Schema.ID))
		if err != nil {
			t.Fatal(name, err)
		}
		data, err := encode(first.JSON, first.Schema.Message)
		if err != nil {
			t.Fatal(name, err)
		}
		again, err := d.Decode(t.Context(), data, nil)
		reordered := name == "avro-types" || name == "protobuf-second" // entries of maps, and fields
		if err != nil || string(again.JSON) != r.Want || again.Schema != first.Schema || len(data) != len(r.Data) || !reordered && !bytes.Equal(data, r.Data) {
			t.Errorf("%s: %v\n got %q\nwant %q", name, err, data, r.Data)
		}
	}
}

func TestEncoding(t *testing.T) {
	field := func(kind string) string {
		return `{"type":"record","name":"R","namespace":"n","fields":[{"name":"f","type":` + kind + `}]}`
	}
	const money, millis = `{"type":"bytes","logicalType":"decimal","precision":4,"scale":2}`, `{"type":"long","logicalType":"timestamp-millis"}`
	for _, c := range []struct{ schema, doc, want, fails string }{
		{field(`["null","int"],"default":null`), `{}`, "\x00", ""},
		{field(`["int","string"],"default":1`), `{}`, "\x00\x02", ""},
		{field(`"bytes","default":"\u00ff"`), `{}`, "\x02\xff", ""},
		{field(`["null","int","R"]`), `{"f":{"n.R":{"f":null}}}`, "\x04\x00", ""},
		{field(`"string","default":null`), `{"f":"a"}`, "\x02a", ""},
		{`["null",{"type":"int","logicalType":"time-millis"}]`, `"00:00:00.001"`, "\x02\x02", ""},
		{`["null","bytes"]`, `"/w=="`, "\x02\x02\xff", ""},
		{`["null","bytes"]`, `"not base64"`, "", "does not fit"},
		{`["null",` + millis + `]`, `"1970-01-01T00:00:00.0001Z"`, "", "does not fit"},
		{`["null",` + field(`"int"`) + `]`, `{"f":1,"g":2}`, "", "does not fit"},
		{`["string",` + millis + `]`, `{"long":"1970-01-01T00:00:00.001Z"}`, "\x02\x02", ""},
		{`"string"`, `5`, "", "does not fit"},
		{`"bytes"`, `5`, "", "does not fit"},
		{field(`"int"`), `{}`, "", "does not fit"},
		{field(`"int"`), `{"f":1,"g":2}`, "", `n.R has no field "g"`},
		{field(`"int"`), `{"f":2147483648}`, "", "does not fit"},
		{`"long"`, `1.5`, "", "does not fit"},
		{`"long"`, `1 2`, "", "not one JSON value"},
		{`"boolean"`, `true`, "\x01", ""},
		{`"boolean"`, `{}`, "", "does not fit"},
		{`["string","int"]`, `1`, "\x02\x02", ""},
		{`{"type":"enum","name":"E","symbols":["A"]}`, `"B"`, "", "does not fit"},
		{money, `-1.28`, "\x80", ""},
		{money, `"1.280"`, "\x00\x80", ""},
		{money, `"1.281"`, "", "does not fit"},
		{money, `100`, "", "does not fit"},
		{money, `[]`, "", "does not fit"},
		{millis, `"1969-12-31T23:59:59.999Z"`, "\x01", ""},
		{millis, `"1970-01-01T00:00:00.0001Z"`, "", "does not fit"},
		{`{"type":"long","logicalType":"timestamp-nanos"}`, `"9999-01-01T00:00:00Z"`, "", "does not fit"},
		{`{"type":"fixed","name":"F","size":2,"logicalType":"decimal","precision":4,"scale":3}`, `"-0.005"`, "\xff\xfb", ""},
		{`{"type":"fixed","name":"F","size":16,"logicalType":"uuid"}`, `"30313233-3435-3637-3839-616263646566"`, "0123456789abcdef", ""},
		{`{"type":"fixed","name":"F","size":12,"logicalType":"duration"}`, `{"months":1,"days":2,"milliseconds":3}`, "\x01\x00\x00\x00\x02\x00\x00\x00\x03\x00\x00\x00", ""},
		{field(`{"type":"bytes","logicalType":"big-decimal"}`), `{"f":"0.10"}`, "\x06\x02\x0a\x04", ""},
		{`"float"`, `1e39`, "", "out of range"},
		{`"float"`, `1e-60`, "", "out of range"},
		{`"double"`, `"1.5"`, "", "not a valid double"},
		{`"long"`, `1.0e3`, "\xd0\x0f", ""},
		{`"long"`, `"1"`, "", "not a valid long"},
		{`"long"`, `1e9999`, "", "not a valid long"},
		{field(`"int"`), `{"f":1,"f":2}`, "", `the key "f" twice`},
		{field(`["null","R"],"default":null`), `{"f":{}}`, "\x02\x00", ""},
		{field(money + `,"default":"\u0001"`), `{}`, "\x02\x01", ""},
		{field(`{"type":"enum","name":"E","symbols":["A","B"]}},{"name":"g","type":"E","default":"B"`), `{"f":"A"}`, "\x00\x02", ""},
		{field(money), `{"f":""}`, "", `field f: "" is not a valid bytes (decimal)`},
		{money, `"."`, "", "not a valid"},
		{money, `"1/2"`, "", "not a valid"},
		{money, `"0x10"`, "", "not a valid"},
		{`{"type":"bytes","logicalType":"big-decimal"}`, `""`, "", "not a valid"},
		{`{"type":"bytes","logicalType":"big-decimal"}`, `"1e2000"`, "", "too many digits"},
		{`{"type":"string","logicalType":"uuid"}`, `"order-7"`, "", "not a valid string (uuid)"},
		{`{"type":"fixed","name":"F","size":16,"logicalType":"uuid"}`, `"0123456789abcdef"`, "", "not a valid"},
		{`{"type":"fixed","name":"F","size":12,"logicalType":"duration"}`, `{"months":1,"days":null,"milliseconds":3}`, "", "a duration has"},
		{`{"type":"fixed","name":"F","size":2}`, `"/w=="`, "", "has 2 bytes, not 1"},
		{`{"type":"int","logicalType":"time-millis"}`, `86400000`, "", "not a valid"},
		{`{"type":"long","logicalType":"time-micros"}`, `-1`, "", "not a valid"},
		{`{"type":"int","logicalType":"date"}`, `"2026-02-30"`, "", "not a valid"},
		{`{"type":"int","logicalType":"timestamp-millis"}`, `"1970-01-01T00:00:00Z"`, "", "not a valid"},
		{`{"type":"long","logicalType":"local-timestamp-millis"}`, `"1970-01-01T00:00:00+01:00"`, "", "not a valid"},
		{millis, `"1970-01-01T00:00:00.0000000001Z"`, "", "not a valid"},
		{`["null","string"]`, `{"string":"a"}`, "\x02\x02a", ""},
		{`["null","string"]`, `{"null":null}`, "", "not a valid string"},
		{`["null",{"type":"map","values":["null","int"]}]`, `{"null":null}`, "\x02\x02\x08null\x00\x00", ""},
		{`["null",{"type":"map","values":"int"}]`, `{"map":{}}`, "\x02\x00", ""},
		{`["int",{"type":"map","values":"string"}]`, `{"int":"a"}`, "", "not a valid int"},
		{`["int",` + field(`"int"`) + `]`, `{"R":{"f":1}}`, "\x02\x02", ""},
		{`["int","long"]`, `1`, "\x00\x02", ""},
		{`["int","long"]`, `4294967296`, "\x02\x80\x80\x80\x80\x20", ""},
		{`["string","bytes"]`, `"abcd"`, "\x00\x08abcd", ""},
		{`["string","int"]`, `null`, "", "null fits none of the types [string int]"},
		{`[{"type":"map","values":"int"},` + field(`["int","long"]`) + `]`, `{"f":1}`, "", "is ambiguous"},
		{`{"type":"record","name":"n","fields":[{"name":"n","type":["null","n"]}]}`,
			strings.Repeat(`{"n":`, 20) + "1" + strings.Repeat("}", 20), "", "not a valid record n"},
	} {
		d := decoderOf(t, serve(map[string]any{"/subjects/s/versions/latest": map[string]any{"id": 1, "schema": c.schema}, "/schemas/ids/1": map[string]string{"schema": c.schema}}))
		encode, err := d.Encoder(t.Context(), "s")
		if err != nil {
			t.Fatal(c.schema, err)
		}
		got, err := encode([]byte(c.doc), "")
		if c.fails == "" && !bytes.Equal(got, framed(1, c.want)) || c.fails != "" && (err == nil || !strings.Contains(err.Error(), c.fails)) {
			t.Errorf("%s as %s: %q, %v", c.doc, c.schema, got, err)
		}
	}
}
