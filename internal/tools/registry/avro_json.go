package registry

import (
	"bytes"
	"encoding/json"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/avro"
)

// avroWriter writes converted values as JSON, with fields in the order of the schema and the keys of maps sorted. It keeps the first error.
type avroWriter struct {
	bytes.Buffer
	records map[string]*avro.SchemaNode
	leaves  *json.Encoder
	err     error
}

func newAvroWriter(records map[string]*avro.SchemaNode) *avroWriter {
	w := &avroWriter{records: records}
	w.leaves = json.NewEncoder(w)
	w.leaves.SetEscapeHTML(false)
	return w
}

func (w *avroWriter) value(v any, node *avro.SchemaNode) {
	switch v := v.(type) {
	case record:
		fields := w.records[v.name].Fields
		w.list('{', len(fields), '}', func(i int) { w.member(fields[i].Name, v.values[fields[i].Name], &fields[i].Type) })
	case []any:
		w.list('[', len(v), ']', func(i int) { w.value(v[i], node.Items) })
	case map[string]any:
		switch keys := slices.Sorted(maps.Keys(v)); {
		case node.Type == "map":
			w.list('{', len(keys), '}', func(i int) { w.member(keys[i], v[keys[i]], node.Values) })
		case node.Type == "union" && len(keys) == 1:
			w.union(keys[0], v[keys[0]], node)
		default:
			w.err = errors.New("a value does not match its type")
		}
	default:
		w.leaf(v)
	}
}

// union names the type of a value only if there is a choice besides null.
func (w *avroWriter) union(name string, v any, node *avro.SchemaNode) {
	choices, branch := 0, &avro.SchemaNode{} // only arrays and maps need their branch
	for i, b := range node.Branches {
		if b.Type != "null" {
			choices++
		}
		if b.Type == name {
			branch = &node.Branches[i]
		}
	}
	if choices == 1 {
		w.value(v, branch)
		return
	}
	w.list('{', 1, '}', func(int) { w.member(name, v, branch) })
}

func (w *avroWriter) list(begin byte, n int, end byte, item func(int)) {
	w.WriteByte(begin)
	for i := 0; i < n && w.err == nil; i++ {
		if i > 0 {
			w.WriteByte(',')
		}
		item(i)
	}
	w.WriteByte(end)
}

func (w *avroWriter) member(name string, v any, node *avro.SchemaNode) {
	w.leaf(name)
	w.WriteByte(':')
	w.value(v, node)
}

func (w *avroWriter) leaf(v any) {
	if err := w.leaves.Encode(v); err != nil {
		w.err = err
		return
	}
	if w.Truncate(w.Len() - len("\n")); w.Len() > maxDecodedBytes {
		w.err = errTooLarge
	}
}
