package registry

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/twmb/avro"
)

// avroCodec converts Avro to plain JSON. The library calls convert for each value, from the leaves up.
type avroCodec struct {
	schema  *avro.Schema
	writer  func() *avroTypes // with defaults, if they are valid
	root    *avro.SchemaNode
	records map[string]*avro.SchemaNode // by full name
	spent   budget
}

func compileAvro(src *source) (codec, error) {
	c := &avroCodec{records: map[string]*avro.SchemaNode{}}
	opts := []avro.SchemaOpt{avro.WithLaxNames(nil), avro.CustomType{Decode: c.convert}}
	for _, name := range logicalTypes {
		opts = append(opts, avro.CustomType{LogicalType: name, Decode: c.convert})
	}
	var err error
	if c.schema, err = parseAvro(src, opts, withoutDefaults); err != nil {
		return nil, err
	}
	c.writer = sync.OnceValue(func() *avroTypes {
		whole, _ := parseAvro(src, opts, func(text string) (string, error) { return text, nil }) // without it, each field must be given
		return newAvroTypes(cmp.Or(whole, c.schema))
	})
	c.root = c.schema.Root()
	walkTypes(c.root, "", func(node *avro.SchemaNode, _ string) {
		if node.Type == "record" || node.Type == "error" {
			c.records[fullName(node)] = node
		}
	})
	return c, nil
}

func parseAvro(src *source, opts []avro.SchemaOpt, prepare func(string) (string, error)) (schema *avro.Schema, err error) {
	var named avro.SchemaCache
	parsed := map[string]*avro.Schema{} // references to several types of one schema repeat it
	for _, ref := range append(src.references, reference{text: src.Schema.Schema}) {
		text, err := prepare(ref.text)
		if err == nil && parsed[text] == nil {
			parsed[text], err = named.Parse(text, opts...)
		}
		if err != nil {
			return nil, err
		}
		schema = parsed[text]
	}
	return schema, nil
}

// withoutDefaults removes the defaults of fields. Decoding does not need them, and registries accept invalid ones, which the library refuses.
func withoutDefaults(schema string) (string, error) {
	var tree any
	dec := json.NewDecoder(strings.NewReader(schema))
	dec.UseNumber()
	if err := dec.Decode(&tree); err != nil {
		return "", err
	}
	dropDefaults(tree)
	text, err := json.Marshal(tree)
	return string(text), err
}

func dropDefaults(node any) {
	switch node := node.(type) {
	case map[string]any:
		delete(node, "default")
		for _, child := range node {
			dropDefaults(child)
		}
	case []any:
		for _, child := range node {
			dropDefaults(child)
		}
	}
}

func (c *avroCodec) decode(f frame) (content, error) {
	c.spent = 0
	var value any
	var rest []byte
	var err error
	if c.root.Type == "bytes" { // the serializers write these without a length
		value, err = c.convert(f.payload, c.root)
	} else {
		rest, err = c.schema.Decode(f.payload, &value, avro.TaggedUnions())
	}
	if err == nil && len(rest) > 0 {
		err = fmt.Errorf("%d bytes are left over", len(rest))
	}
	if err != nil {
		return content{}, err
	}
	w := newAvroWriter(c.records)
	w.value(value, c.root)
	return content{doc: w.Bytes()}, w.err
}

// record tells the value of a record from that of a map.
type record struct {
	name   string
	values map[string]any
}

var errNotUTF8 = errors.New("a string is not UTF-8")

// convert makes a value ready for JSON, and counts it. node has no children.
func (c *avroCodec) convert(v any, node *avro.SchemaNode) (any, error) {
	size := 0
	v = logical(v, node)
	switch value := v.(type) {
	case map[string]any:
		for name := range value {
			if size += 2*valueBytes + len(name); !utf8.ValidString(name) {
				return nil, errNotUTF8
			}
		}
		if _, ok := c.records[node.Name]; ok && node.Type != "map" {
			v = record{node.Name, value}
		}
	case []any:
		size = valueBytes * len(value)
	case string:
		if size = len(value); !utf8.ValidString(value) {
			return nil, errNotUTF8
		}
	case []byte:
		if size = len(value); looksLikeDecimal(value, node) {
			return nil, errors.New("a decimal is damaged or has too many digits")
		}
	case float32:
		v = finite(v, float64(value))
	case float64:
		v = finite(v, value)
	}
	return v, c.spent.spend(size)
}

// finite replaces the numbers that JSON does not have with strings, as Protobuf's JSON does.
func finite(v any, f float64) any {
	switch {
	case math.IsNaN(f):
		return "NaN"
	case math.IsInf(f, 1):
		return "Infinity"
	case math.IsInf(f, -1):
		return "-Infinity"
	}
	return v
}
