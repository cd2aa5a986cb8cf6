package registry

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/avro"
)

func (c *avroCodec) encode(doc []byte, _ string) (out []byte, err error) {
	var v any
	dec := json.NewDecoder(bytes.NewReader(doc))
	dec.UseNumber()
	if err = dec.Decode(&v); err == nil {
		out, err = c.writer().Encode(v)
	}
	if _, n := binary.Varint(out); c.root.Type == "bytes" { // the serializers write these without a length
		out = out[n:]
	}
	return out, err
}

// restore is the inverse of convert, where the library does not read its result. It also refuses what the library would drop or coerce.
func (c *avroCodec) restore(v any, node *avro.SchemaNode) (any, error) {
	raw, decimal := node.Type == "bytes" || node.Type == "fixed", node.LogicalType == "decimal" && node.Precision > 0 || node.LogicalType == "big-decimal"
	switch v := v.(type) {
	case map[string]any:
		if node.LogicalType == "duration" && len(v) == 3 {
			var d duration
			text, _ := json.Marshal(v) // it was JSON
			dec := json.NewDecoder(bytes.NewReader(text))
			dec.DisallowUnknownFields()
			err := dec.Decode(&d)
			return avro.Duration(d), err
		}
		for name := range v {
			if r := c.records[node.Name]; r != nil && node.Type != "map" && !slices.ContainsFunc(r.Fields, func(f avro.SchemaField) bool { return f.Name == name }) {
				return nil, fmt.Errorf("%s has no field %.40q", node.Name, name)
			}
		}
	case json.Number:
		if node.Type == "float" {
			return strconv.ParseFloat(string(v), 32)
		}
	case string:
		switch {
		case node.Type == "int" || node.Type == "long":
			if n, ok := timeNumber(v, node.LogicalType); ok {
				return n, nil
			}
			return nil, fmt.Errorf("%.40q is not a valid %s", v, strings.TrimSpace(node.Type+" "+node.LogicalType))
		case (node.Type == "float" || node.Type == "double") && (v == "NaN" || v == "Infinity" || v == "-Infinity"):
			return strconv.ParseFloat(v, 64)
		case raw && (!decimal || v == "") && (node.LogicalType != "uuid" || node.Size != 16):
			return base64.StdEncoding.DecodeString(v)
		}
	}
	return nil, avro.ErrSkipCustomType
}

// timeNumber is the inverse of intTime and longTime. It does not round.
func timeNumber(text, kind string) (int64, bool) {
	switch {
	case kind == "date":
		t, err := time.Parse(time.DateOnly, text)
		return t.Unix() / (24 * 60 * 60), err == nil
	case strings.HasPrefix(kind, "time-"):
		text = "1970-01-01T" + text + "Z"
	case strings.HasPrefix(kind, "local-"):
		text += "Z"
	}
	t, err := time.Parse(time.RFC3339, text)
	perSecond := map[string]int64{"millis": 1e3, "micros": 1e6, "nanos": 1e9}[kind[strings.LastIndex(kind, "-")+1:]]
	if err != nil || perSecond == 0 {
		return 0, false
	}
	n := t.Unix()*perSecond + int64(t.Nanosecond())*perSecond/1e9
	return n, time.Unix(n/perSecond, n%perSecond*(1e9/perSecond)).Equal(t)
}
