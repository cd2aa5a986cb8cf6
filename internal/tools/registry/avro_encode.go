package registry

import (
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/big"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/avro"
)

// This file encodes JSON by walking the schema. The library's encoder is not used, because it
// guesses the branches of unions and converts values that have another type.

func (c *avroCodec) encode(doc []byte, _ string) ([]byte, error) {
	v, err := readJSON(doc)
	if err != nil {
		return nil, err
	}
	e := avroEncoder{types: c.writer()}
	out, err := e.value(nil, v, e.types.root)
	if err != nil {
		return nil, err
	}
	if c.root.Type == "bytes" { // the serializers write these without a length
		_, n := binary.Varint(out)
		out = out[n:]
	}
	return out, nil
}

// avroEncoder encodes one key or value. Its methods append to out, and return the result.
type avroEncoder struct {
	types *avroTypes
	spent budget // also bounds the attempts at the branches of unions
}

// fieldError names the innermost field that has a wrong value.
type fieldError struct {
	field string
	err   error
}

func (e *fieldError) Error() string { return fmt.Sprintf("field %s: %v", e.field, e.err) }
func (e *fieldError) Unwrap() error { return e.err }

func (e *avroEncoder) value(out []byte, v any, node *avro.SchemaNode) ([]byte, error) {
	if err := e.spent.spend(valueBytes / 4); err != nil {
		return nil, err
	}
	node = e.types.resolve(node)
	switch node.Type {
	case "union":
		return e.union(out, v, node)
	case "record", "error":
		if members, ok := v.(map[string]any); ok {
			return e.record(out, members, node)
		}
	case "map":
		if entries, ok := v.(map[string]any); ok {
			return e.entries(out, entries, node.Values)
		}
	case "array":
		if items, ok := v.([]any); ok {
			return e.items(out, items, node.Items)
		}
	default:
		if text, ok := v.(string); ok {
			if err := e.spent.spend(len(text) / 4); err != nil {
				return nil, err
			}
		}
		return appendScalar(out, v, node)
	}
	return nil, invalid(v, node)
}

func (e *avroEncoder) record(out []byte, members map[string]any, node *avro.SchemaNode) (_ []byte, err error) {
	known := 0
	for i := range node.Fields {
		if _, given := members[node.Fields[i].Name]; given {
			known++
		}
	}
	if known < len(members) {
		for _, name := range slices.Sorted(maps.Keys(members)) {
			if !slices.ContainsFunc(node.Fields, func(f avro.SchemaField) bool { return f.Name == name }) {
				return nil, fmt.Errorf("%s has no field %.40q", fullName(node), name)
			}
		}
	}
	for i := range node.Fields {
		field := &node.Fields[i]
		if v, given := members[field.Name]; given {
			out, err = e.value(out, v, &field.Type)
		} else {
			out, err = e.absent(out, field)
		}
		if err != nil && !errors.As(err, new(*fieldError)) {
			err = &fieldError{field: field.Name, err: err}
		}
		if err != nil {
			return nil, err
		}
	}
	return out, nil
}

// absent appends the default of a field.
func (e *avroEncoder) absent(out []byte, field *avro.SchemaField) ([]byte, error) {
	encoded, err := e.types.defaultOf(field)
	if err != nil {
		return nil, err
	}
	return append(out, encoded...), e.spent.spend(len(encoded))
}

func (e *avroEncoder) entries(out []byte, entries map[string]any, node *avro.SchemaNode) (_ []byte, err error) {
	if len(entries) > 0 {
		out = binary.AppendVarint(out, int64(len(entries)))
	}
	for _, key := range slices.Sorted(maps.Keys(entries)) {
		if out, err = e.value(appendSized(out, []byte(key)), entries[key], node); err != nil {
			return nil, err
		}
	}
	return append(out, 0), nil
}

func (e *avroEncoder) items(out []byte, items []any, node *avro.SchemaNode) (_ []byte, err error) {
	if len(items) > 0 {
		out = binary.AppendVarint(out, int64(len(items)))
	}
	for _, item := range items {
		if out, err = e.value(out, item, node); err != nil {
			return nil, err
		}
	}
	return append(out, 0), nil
}

func appendSized(out, content []byte) []byte {
	return append(binary.AppendVarint(out, int64(len(content))), content...)
}

// appendScalar appends a value of a type that contains no other types.
func appendScalar(out []byte, v any, node *avro.SchemaNode) ([]byte, error) {
	text, isText := v.(string)
	switch node.Type {
	case "null":
		if v == nil {
			return out, nil
		}
	case "boolean":
		if v == true {
			return append(out, 1), nil
		}
		if v == false {
			return append(out, 0), nil
		}
	case "int", "long":
		if n, ok := integerOf(v, node); ok {
			return binary.AppendVarint(out, n), nil
		}
	case "float", "double":
		return appendFloat(out, v, node)
	case "enum":
		if i := slices.Index(node.Symbols, text); isText && i >= 0 {
			return binary.AppendVarint(out, int64(i)), nil
		}
	case "string":
		if isText && (node.LogicalType != "uuid" || uuidText.MatchString(text)) {
			return appendSized(out, []byte(text)), nil
		}
	case "bytes", "fixed":
		content, err := bytesOf(v, node)
		switch {
		case err != nil:
			return nil, err
		case node.Type == "bytes":
			return appendSized(out, content), nil
		case len(content) != node.Size:
			return nil, fmt.Errorf("%s has %d bytes, not %d", fullName(node), node.Size, len(content))
		}
		return append(out, content...), nil
	}
	return nil, invalid(v, node)
}

// integerOf returns the number of an int or a long, which may be given as a date or a time.
func integerOf(v any, node *avro.SchemaNode) (n int64, ok bool) {
	kind := timeKind(node)
	if text, isText := v.(string); isText {
		n, ok = timeNumber(text, kind)
	} else {
		n, ok = wholeNumber(v)
	}
	if strings.HasPrefix(kind, "time-") && (n < 0 || n >= secondsPerDay*perSecond(kind)) {
		return 0, false
	}
	return n, ok && (node.Type == "long" || n == int64(int32(n)))
}

// wholeNumber accepts any spelling of a 64-bit integer as a JSON number, such as 1.0 or 1e3.
func wholeNumber(v any) (int64, bool) {
	number, _ := v.(json.Number)
	if n, err := number.Int64(); err == nil {
		return n, true
	}
	var whole *big.Int
	if d, ok := parseDecimal(string(number)); ok {
		whole = d.atScale(0)
	}
	if whole == nil || !whole.IsInt64() {
		return 0, false
	}
	return whole.Int64(), true
}

// appendFloat appends the nearest float or double. It refuses what would become 0 or infinite.
func appendFloat(out []byte, v any, node *avro.SchemaNode) ([]byte, error) {
	bits := 64
	if node.Type == "float" {
		bits = 32
	}
	var f float64
	switch number, isNumber := v.(json.Number); {
	case isNumber:
		var err error
		f, err = strconv.ParseFloat(string(number), bits)
		digits, _, _ := strings.Cut(strings.ToLower(string(number)), "e")
		if err != nil || (f == 0 && strings.ContainsAny(digits, "123456789")) {
			return nil, fmt.Errorf("%.40s is out of range for a %s", number, node.Type)
		}
	case v == "NaN":
		f = math.Float64frombits(0x7ff8 << 48) // as Java and Python write it, unlike math.NaN
	case v == "Infinity":
		f = math.Inf(1)
	case v == "-Infinity":
		f = math.Inf(-1)
	default:
		return nil, invalid(v, node)
	}
	if bits == 32 {
		return binary.LittleEndian.AppendUint32(out, math.Float32bits(float32(f))), nil
	}
	return binary.LittleEndian.AppendUint64(out, math.Float64bits(f)), nil
}

// bytesOf returns the content of bytes or a fixed.
func bytesOf(v any, node *avro.SchemaNode) ([]byte, error) {
	text, isText := v.(string)
	switch kind := bytesKind(node); {
	case kind == "decimal" || kind == "big-decimal":
		return decimalBytes(v, node)
	case kind == "duration":
		return durationBytes(v)
	case kind == "uuid" && uuidText.MatchString(text):
		return uuidBytes(text)
	case kind == "" && isText:
		content, err := base64.StdEncoding.Strict().DecodeString(text)
		if err != nil {
			return nil, fmt.Errorf("%.40q is not base64", text)
		}
		return content, nil
	}
	return nil, invalid(v, node)
}

// invalid returns the error for a value that a type does not have.
func invalid(v any, node *avro.SchemaNode) error {
	kind := node.Type
	if node.LogicalType != "" {
		kind += " (" + node.LogicalType + ")"
	}
	if isNamed(node) {
		kind += " " + fullName(node)
	}
	return fmt.Errorf("%s is not a valid %s", describeJSON(v), kind)
}
