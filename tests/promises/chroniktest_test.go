package promises

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/chroniktest"
)

// Other modules compile against these declarations. Add to them, and never change one.
var (
	_ func(testing.TB, ...chroniktest.Option) *chroniktest.Cluster = chroniktest.Start
	_ func(int) chroniktest.Option                                 = chroniktest.Nodes
	_ func(string, int, ...string) chroniktest.Option              = chroniktest.Topic
	_ func(string, string) chroniktest.Option                      = chroniktest.Setting
	_ func(*chroniktest.Cluster) []string                          = (*chroniktest.Cluster).Addrs
	_ func(*chroniktest.Cluster, testing.TB, int)                  = (*chroniktest.Cluster).StopNode
	_ func(*chroniktest.Cluster, testing.TB, int)                  = (*chroniktest.Cluster).StartNode

	_ = chroniktest.Cluster{}
	_ = chroniktest.Option{}
)

// recordChroniktest records every exported declaration of package chroniktest from its source.
// Unlike the declarations above, that list cannot be incomplete, and its lines cannot be removed.
func (s *surface) recordChroniktest(t *testing.T) {
	root := "../.."
	if *surfaceOf != "" {
		root = t.TempDir()
		archive := filepath.Join(root, "source.tar")
		output(t, "git", "-C", "../..", "archive", "-o", archive, *surfaceOf, "chroniktest")
		output(t, "tar", "-x", "-f", archive, "-C", root)
	}
	paths, err := filepath.Glob(filepath.Join(root, "chroniktest", "*.go"))
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range paths {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		ast.FileExports(file)
		for _, declaration := range file.Decls {
			switch d := declaration.(type) {
			case *ast.FuncDecl:
				s.addFunction(d)
			case *ast.GenDecl:
				for _, spec := range d.Specs {
					s.addSpec(d.Tok, spec)
				}
			}
		}
	}
}

func (s *surface) addFunction(d *ast.FuncDecl) {
	name := d.Name.Name
	if d.Recv != nil {
		receiver := typeList(d.Recv)
		if !token.IsExported(strings.TrimPrefix(receiver, "*")) {
			return
		}
		name = fmt.Sprintf("(%s) %s", receiver, name)
	}
	s.add("chroniktest", "func %s(%s) (%s)", name, typeList(d.Type.Params), typeList(d.Type.Results))
}

// addSpec records a type, or constants or variables. Each field of a struct has a line of its own,
// because fields may be added.
func (s *surface) addSpec(kind token.Token, spec ast.Spec) {
	switch d := spec.(type) {
	case *ast.TypeSpec:
		structure, ok := d.Type.(*ast.StructType)
		if !ok {
			s.add("chroniktest", "type %s %s", d.Name, types.ExprString(d.Type))
			return
		}
		s.add("chroniktest", "type %s struct", d.Name)
		for _, field := range structure.Fields.List {
			if len(field.Names) == 0 {
				s.add("chroniktest", "type %s embeds %s", d.Name, types.ExprString(field.Type))
			}
			for _, name := range field.Names {
				s.add("chroniktest", "field %s.%s %s", d.Name, name, types.ExprString(field.Type))
			}
		}
	case *ast.ValueSpec:
		for i, name := range d.Names {
			line := fmt.Sprintf("%s %s", kind, name)
			if d.Type != nil {
				line += " " + types.ExprString(d.Type)
			}
			if i < len(d.Values) {
				line += " = " + types.ExprString(d.Values[i])
			}
			s.add("chroniktest", "%s", line)
		}
	}
}

// typeList returns the types of parameters or results. Their names are not part of the API.
func typeList(fields *ast.FieldList) string {
	if fields == nil {
		return ""
	}
	var all []string
	for _, field := range fields.List {
		for range max(len(field.Names), 1) {
			all = append(all, types.ExprString(field.Type))
		}
	}
	return strings.Join(all, ", ")
}
