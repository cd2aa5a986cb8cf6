package main

import (
	"cmp"
	"go/ast"
	"go/types"
	"regexp"
	"strconv"
)

// field is what becomes a wire.schemaField.
type field struct {
	name, kind                string
	size, added, removed, tag int
	nullable, tagged, bare    bool
	elem                      []field
}

var (
	leadingDigits = regexp.MustCompile(`^\d+`)
	versionCheck  = regexp.MustCompile(`^(?:w\.)?version (>=|<) (\d+)(?: && version <= (\d+))?$`)
	encoderName   = regexp.MustCompile(`^(?:kbin\.Append(?:Compact)?(Nullable)?|w\.|\(\*wire\)\.)(\w+)$`)
	fieldName     = regexp.MustCompile(`^&?\w\.(\w+)$`)
)

// sizes and kinds describe the encoding functions of kbin (upper case) and chronikapi (lower case).
var (
	sizes = map[string]int{"Bool": 1, "Int8": 1, "Int16": 2, "Uint16": 2, "Int32": 4, "Int64": 8, "Float64": 8, "Uuid": 16,
		"bool": 1, "i16": 2, "i32": 4, "i64": 8, "id": 16}
	kinds = map[string]string{"String": "String", "Bytes": "Bytes", "ArrayLen": "Array", "string": "String", "bytes": "Bytes"}
)

// literals are the function literals that encoders have assigned to variables, by name.
var literals = map[string]ast.Node{}

// read appends the fields that a part of an encoder writes. f has the name and the versions that apply there. Unknown code is skipped:
// TestWalkerMatchesEveryRequest in wire fails if a field is missing.
func read(out []field, node ast.Node, f field) []field {
	switch n := node.(type) {
	case *ast.BlockStmt:
		for _, s := range n.List {
			if a, ok := s.(*ast.AssignStmt); ok {
				if fn, ok := a.Rhs[0].(*ast.FuncLit); ok {
					literals[types.ExprString(a.Lhs[0])] = fn
					continue
				}
				f = f.named(a.Rhs[0])
			}
			out = read(out, s, f)
		}
	case *ast.AssignStmt:
		return read(out, n.Rhs[0], f)
	case *ast.ExprStmt:
		return read(out, n.X, f)
	case *ast.LabeledStmt:
		return read(out, n.Stmt, f)
	case *ast.FuncLit:
		return read(out, n.Body, f)
	case *ast.SwitchStmt:
		return read(out, n.Body, f)
	case *ast.CaseClause:
		return append(out, readTagged(n.Body[0], number(types.ExprString(n.List[0]))))
	case *ast.IfStmt:
		return readIf(out, n, f)
	case *ast.RangeStmt:
		return readRange(out, n)
	case *ast.CallExpr:
		return readCall(out, n, f)
	case *ast.SelectorExpr:
		if m := encoderName.FindStringSubmatch(types.ExprString(n)); m != nil {
			f.kind, f.size, f.nullable = kinds[m[2]], sizes[m[2]], m[1] != ""
			if f.size > 0 {
				f.kind = "Skip"
			}
			if f.kind != "" {
				out = append(out, f)
			}
		}
	}
	return out
}

func readIf(out []field, n *ast.IfStmt, f field) []field {
	condition := types.ExprString(n.Cond)
	m := versionCheck.FindStringSubmatch(condition)
	switch {
	case condition == "isFlexible": // both branches write the same field
		return read(out, n.Body, f)
	case condition == "v == nil":
		f.kind, f.nullable, f.elem = "Struct", true, read(nil, n.Else, field{})
		return append(out, f)
	case m == nil:
		return out
	}
	older, newer := f, f
	older.removed, newer.added = number(m[2]), number(m[2])
	if m[3] != "" {
		newer.removed = number(m[3]) + 1
	}
	if m[1] == "<" {
		return read(read(out, n.Body, older), n.Else, newer)
	}
	return read(read(out, n.Else, older), n.Body, newer)
}

// readRange reads a loop over tagged fields, or over the elements of the array whose length was written last. That array is listed twice if
// it became nullable in a later version.
func readRange(out []field, n *ast.RangeStmt) []field {
	if types.ExprString(n.X) != "v" {
		return read(out, n.Body, field{})
	}
	elem := read(nil, n.Body, field{})
	for i := len(out) - 1; i >= 0 && out[i].kind == "Array" && out[i].elem == nil; i-- {
		out[i].elem, out[i].bare = elem, elem[0].name == ""
	}
	return out
}

func readCall(out []field, n *ast.CallExpr, f field) []field {
	for _, arg := range n.Args {
		f = f.named(arg)
	}
	switch types.ExprString(n.Fun) {
	case "list":
		f.kind, f.elem = "Array", read(nil, cmp.Or(literals[types.ExprString(n.Args[2])], ast.Node(n.Args[2])), field{})
		return append(out, f)
	case "w.strings":
		for _, arg := range n.Args {
			f.kind = "String"
			out = append(out, f.named(arg))
		}
		return out
	case "w.tagged":
		for tag, arg := range n.Args {
			f := readTagged(arg, tag)
			f.bare = f.bare || f.kind == "Struct" // unlike a struct of Kafka's, it has no tagged fields of its own
			out = append(out, f)
		}
		return out
	}
	return read(out, n.Fun, f)
}

// readTagged reads the value of a tagged field, which is a struct if it has several fields.
func readTagged(n ast.Node, tag int) field {
	fields := read(nil, n, field{})
	f := field{kind: "Struct", elem: fields}
	if len(fields) == 1 {
		f = fields[0]
	}
	f.tagged, f.tag = true, tag
	return f
}

// named returns f with the name of the struct field that e selects, if it selects one.
func (f field) named(e ast.Expr) field {
	if m := fieldName.FindStringSubmatch(types.ExprString(e)); m != nil {
		f.name = m[1]
	}
	return f
}

// number converts a string that is known to consist of digits.
func number(digits string) int {
	n, _ := strconv.Atoi(digits)
	return n
}
