package registry

import (
	"cmp"
	"errors"
	"strings"

	"github.com/twmb/avro"
)

// avroTypes is a schema as the encoder walks it.
type avroTypes struct {
	root        *avro.SchemaNode
	definitions map[*avro.SchemaNode]*avro.SchemaNode // of the nodes that only name a type
	defaults    map[*avro.SchemaField][]byte          // encoded; filled on demand
}

func newAvroTypes(schema *avro.Schema) *avroTypes {
	t := &avroTypes{
		root:        schema.Root(),
		definitions: map[*avro.SchemaNode]*avro.SchemaNode{},
		defaults:    map[*avro.SchemaField][]byte{},
	}
	named := map[string]*avro.SchemaNode{}
	walkTypes(t.root, "", func(node *avro.SchemaNode, _ string) {
		if isNamed(node) {
			named[fullName(node)] = node
		}
		if node.Type == "record" || node.Type == "error" {
			for i := range node.Fields {
				liftLogicalType(&node.Fields[i])
			}
		}
	})
	walkTypes(t.root, "", func(node *avro.SchemaNode, namespace string) {
		switch node.Type {
		case "null", "boolean", "int", "long", "float", "double", "bytes", "string",
			"record", "error", "enum", "fixed", "array", "map", "union":
		default:
			t.definitions[node] = cmp.Or(named[namespace+"."+node.Type], named[node.Type])
		}
	})
	return t
}

// resolve returns the definition of a type that a node names, or else the node.
func (t *avroTypes) resolve(node *avro.SchemaNode) *avro.SchemaNode {
	return cmp.Or(t.definitions[node], node)
}

// defaultOf returns the encoded default of a field: the library's encoding of a record that has only
// this field, without a value.
func (t *avroTypes) defaultOf(field *avro.SchemaField) ([]byte, error) {
	if encoded, ok := t.defaults[field]; ok {
		return encoded, nil
	}
	if !field.HasDefault {
		return nil, errors.New("it is missing, and has no usable default")
	}
	holder := avro.SchemaNode{Type: "record", Name: "chronik_default_holder", Fields: []avro.SchemaField{*field}}
	schema, err := holder.Schema(avro.WithLaxNames(nil))
	if err != nil {
		return nil, err
	}
	encoded, err := schema.Encode(map[string]any{})
	if err != nil {
		return nil, err
	}
	t.defaults[field] = encoded
	return encoded, nil
}

// walkTypes visits a node and then all below it, each with the namespace that encloses it.
func walkTypes(node *avro.SchemaNode, namespace string, visit func(node *avro.SchemaNode, namespace string)) {
	visit(node, namespace)
	switch node.Type {
	case "record", "error":
		name := fullName(node)
		for i := range node.Fields {
			walkTypes(&node.Fields[i].Type, name[:max(strings.LastIndex(name, "."), 0)], visit)
		}
	case "array":
		walkTypes(node.Items, namespace, visit)
	case "map":
		walkTypes(node.Values, namespace, visit)
	case "union":
		for i := range node.Branches {
			walkTypes(&node.Branches[i], namespace, visit)
		}
	}
}

// liftLogicalType moves a logical type that is written beside a field's type into that type, or into
// the first type of its union besides null. The library decodes such a field that way.
func liftLogicalType(field *avro.SchemaField) {
	kind, _ := field.Props["logicalType"].(string)
	target := &field.Type
	for i := range field.Type.Branches {
		if target = &field.Type.Branches[i]; target.Type != "null" {
			break
		}
	}
	if kind == "" {
		return
	}
	target.LogicalType = cmp.Or(target.LogicalType, kind)
	if target.LogicalType != "decimal" {
		return
	}
	number := func(name string) int {
		inType, _ := target.Props[name].(int64)
		inField, _ := field.Props[name].(int64)
		return int(cmp.Or(inType, inField))
	}
	target.Precision = cmp.Or(target.Precision, number("precision"))
	target.Scale = cmp.Or(target.Scale, number("scale"))
}

func isNamed(node *avro.SchemaNode) bool {
	return node.Type == "record" || node.Type == "error" || node.Type == "enum" || node.Type == "fixed"
}

func fullName(node *avro.SchemaNode) string {
	if node.Namespace == "" || strings.Contains(node.Name, ".") {
		return node.Name
	}
	return node.Namespace + "." + node.Name
}
