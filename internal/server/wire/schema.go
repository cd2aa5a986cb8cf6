package wire

import "fmt"

//go:generate go run ./schemagen

// schemaField describes a field of a request. A field that became nullable in a later version is listed twice, with the versions of each.
type schemaField struct {
	name     string // only for readers of the table
	kind     walkKind
	size     int // walkSkip: bytes
	nullable bool
	added    int16 // the first version with the field
	removed  int16 // the first later version without it; 0 for none
	tagged   bool
	tag      uint32
	bare     bool          // walkArray: the elements have a plain type; walkStruct: it has no tagged fields
	elem     []schemaField // walkArray, walkStruct
}

// walkKind is the kind of a field for the walker.
type walkKind uint8

const (
	walkSkip   walkKind = iota // n bytes of fixed size; adjacent ones are merged
	walkString                 // length and bytes
	walkBytes
	walkArray  // count and elements
	walkStruct // the fields of elem, after a presence byte if nullable
)

// walkOp is one step of a compiled schema.
type walkOp struct {
	kind     walkKind
	nullable bool
	n        int         // walkSkip: bytes
	elem     *WalkFields // walkArray, walkStruct
}

// WalkFields is the compiled schema of a struct in one version.
type WalkFields struct {
	ops  []walkOp
	tags map[uint32]walkOp // known tagged fields
	flex bool              // compact lengths
	bare bool              // without tagged fields, like the elements of an array of a plain type
	cost int               // memory of one decoded value, without the contents of its strings and arrays
}

// Flexible reports whether the version has compact lengths and tagged fields.
func (f *WalkFields) Flexible() bool { return f.flex }

// CompileSchema compiles the schema of a key for one version. It runs during package initialization for all served versions, so any test
// detects a missing schema.
func CompileSchema(key, version int16) (*WalkFields, error) {
	fields, ok := requestSchemas[key]
	if !ok {
		return nil, fmt.Errorf("API key %d has no schema: run go generate ./internal/server/wire", key)
	}
	req := RequestForKey(key)
	req.SetVersion(version)
	return compileFields(fields, version, req.IsFlexible()), nil
}

func compileFields(fields []schemaField, version int16, flex bool) *WalkFields {
	out := &WalkFields{flex: flex, tags: map[uint32]walkOp{}}
	for _, f := range fields {
		if version < f.added || f.removed > 0 && version >= f.removed {
			continue
		}
		op := walkOp{kind: f.kind, nullable: f.nullable, n: f.size}
		cost := 24 // of a slice header
		switch f.kind {
		case walkSkip:
			cost = max(f.size, 8)
		case walkStruct:
			op.elem = compileFields(f.elem, version, flex)
			op.elem.bare, cost = f.bare, op.elem.cost
		case walkArray:
			op.elem = compileFields(f.elem, version, flex)
			if f.bare {
				op.elem.bare = true
			} else {
				op.elem.cost += 8 // kmsg's field for unknown tags
			}
		}
		out.cost += cost
		if f.tagged {
			out.tags[f.tag] = op
		} else {
			out.append(op)
		}
	}
	return out
}

// append adds a field. Adjacent fields of fixed size are merged.
func (f *WalkFields) append(op walkOp) {
	if last := len(f.ops) - 1; op.kind == walkSkip && last >= 0 && f.ops[last].kind == walkSkip {
		f.ops[last].n += op.n
		return
	}
	f.ops = append(f.ops, op)
}
