package mutation

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"sort"
	"strings"
)

const importPath = "github.com/chronik-io/chronik/internal/testkit/mutation"

// source is a file of the package that is mutated.
type source struct {
	path  string
	text  string
	edits []edit
}

// edit replaces a range of bytes.
type edit struct {
	from, to int
	text     string
}

// declaration is a function or a type of the package.
type declaration struct {
	file     *source
	from, to int // bytes of the declaration
	text     string
	body     int  // byte behind the opening brace of a function
	bodyLine int  // the line of that byte
	results  bool // the function returns something
}

// Apply returns the files of the package in dir as they are with all mutations in testdata/mutations compiled in, by path: those that
// change, and one that is new. Every mutation must apply.
func Apply(dir string) (map[string]string, error) {
	return apply(dir, filepath.Join(dir, "testdata", "mutations"))
}

// ApplyOwn is Apply for the mutations that the calling test's package keeps for the package in dir: those in testdata/mutations/NAME, where NAME
// is the last element of dir. Where two packages have that name, it is the last two with a hyphen between them.
func ApplyOwn(dir string) (map[string]string, error) {
	own := filepath.Join("testdata", "mutations", filepath.Base(filepath.Dir(dir))+"-"+filepath.Base(dir))
	if _, err := os.Stat(own); err != nil {
		own = filepath.Join("testdata", "mutations", filepath.Base(dir))
	}
	return apply(dir, own)
}

func apply(dir, patchDir string) (map[string]string, error) {
	patches, err := readPatches(patchDir)
	if err != nil {
		return nil, err
	}
	decls, name, err := readDeclarations(dir)
	if err != nil {
		return nil, err
	}
	registry := fmt.Sprintf("package %s\n\nimport %q\n\nvar (\n", name, importPath)
	for i, p := range patches {
		variable := fmt.Sprintf("mutation%d", i)
		registry += fmt.Sprintf("\t%s = mutation.Register(%q)\n", variable, p.name)
		if err := p.compile(variable, decls); err != nil {
			return nil, err
		}
	}
	out := map[string]string{filepath.Join(dir, "mutations_generated.go"): registry + ")\n"}
	for _, d := range decls {
		if len(d.file.edits) > 0 {
			out[d.file.path] = d.file.edited()
		}
	}
	return out, nil
}

// readDeclarations finds the functions and types of a package, by the names that hunks use.
func readDeclarations(dir string) (decls map[string]*declaration, pkg string, err error) {
	paths, err := filepath.Glob(filepath.Join(dir, "*.go"))
	if err != nil {
		return nil, "", err
	}
	decls = map[string]*declaration{}
	for _, path := range paths {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		text, err := os.ReadFile(path)
		if err != nil {
			return nil, "", err
		}
		set := token.NewFileSet()
		file, err := parser.ParseFile(set, path, text, parser.SkipObjectResolution)
		if err != nil {
			return nil, "", err
		}
		pkg = file.Name.Name
		src := &source{path: path, text: string(text)}
		add := func(name string, n ast.Node) *declaration {
			d := &declaration{file: src, from: set.Position(n.Pos()).Offset, to: set.Position(n.End()).Offset}
			d.text = src.text[d.from:d.to]
			decls[name] = d
			return d
		}
		for _, decl := range file.Decls {
			switch decl := decl.(type) {
			case *ast.GenDecl:
				for _, s := range decl.Specs {
					if t, ok := s.(*ast.TypeSpec); ok {
						add("type "+t.Name.Name, t)
					}
				}
			case *ast.FuncDecl:
				if decl.Body == nil {
					continue
				}
				d := add(funcName(decl), decl)
				at := set.Position(decl.Body.Lbrace)
				d.body, d.bodyLine, d.results = at.Offset+1, at.Line, decl.Type.Results != nil
			}
		}
	}
	return decls, pkg, nil
}

// funcName is "Type.method" or "function".
func funcName(f *ast.FuncDecl) string {
	if f.Recv == nil {
		return f.Name.Name
	}
	t := f.Recv.List[0].Type
	for {
		switch x := t.(type) {
		case *ast.StarExpr:
			t = x.X
		case *ast.IndexExpr:
			t = x.X
		case *ast.Ident:
			return x.Name + "." + f.Name.Name
		default:
			return f.Name.Name
		}
	}
}

// compile adds the variants of one mutation to the files that it changes.
func (p *patch) compile(variable string, decls map[string]*declaration) error {
	changed := map[string]string{}
	var order []string
	for _, h := range p.hunks {
		d := decls[h.decl]
		if d == nil {
			return fmt.Errorf("%s:%d: the mutation no longer applies: there is no %s", p.path, h.line, h.decl)
		}
		text, ok := changed[h.decl]
		if !ok {
			text = d.text
			order = append(order, h.decl)
		}
		text, err := h.apply(text)
		if err != nil {
			return fmt.Errorf("%s:%d: the mutation no longer applies: %w", p.path, h.line, err)
		}
		changed[h.decl] = text
	}
	for _, name := range order {
		d := decls[name]
		if strings.HasPrefix(name, "type ") {
			d.text = changed[name] // a type is the same for all mutations
			d.file.replaceType(d)
			continue
		}
		body, err := d.variant(changed[name])
		if err != nil {
			return fmt.Errorf("%s: %s: %w", p.path, name, err)
		}
		end := "return"
		if d.results {
			end = fmt.Sprintf("panic(%q)", "mutation "+p.name+" does not return from "+name)
		}
		file := filepath.Base(d.file.path)
		text := fmt.Sprintf("\nif %s.On {\n//line %s+%s:%d\n%s\n%s\n}\n//line %s:%d\n", variable, file, p.name, d.bodyLine, body, end, file, d.bodyLine)
		d.file.edits = append(d.file.edits, edit{d.body, d.body, text})
	}
	return nil
}

// variant returns the body of a mutated function, whose signature must be the same.
func (d *declaration) variant(text string) (string, error) {
	const before = "package p\n"
	set := token.NewFileSet()
	file, err := parser.ParseFile(set, "", before+text, parser.SkipObjectResolution)
	if err != nil {
		return "", fmt.Errorf("the mutated function does not parse: %w", err)
	}
	f, ok := file.Decls[0].(*ast.FuncDecl)
	if !ok || len(file.Decls) != 1 || f.Body == nil {
		return "", fmt.Errorf("the mutated text is not one function")
	}
	from := set.Position(f.Body.Lbrace).Offset + 1 - len(before)
	to := set.Position(f.Body.Rbrace).Offset - len(before)
	if text[:from] != d.text[:d.body-d.from] {
		return "", fmt.Errorf("a mutation must not change the signature")
	}
	return text[from:to], nil
}

// replaceType puts the mutated text in the place of a type.
func (s *source) replaceType(d *declaration) {
	for i := range s.edits {
		if s.edits[i].from == d.from {
			s.edits[i].text = d.text
			return
		}
	}
	s.edits = append(s.edits, edit{d.from, d.to, d.text})
}

// edited is the text with all edits; those at the same place stay in their order.
func (s *source) edited() string {
	edits := append([]edit(nil), s.edits...)
	sort.SliceStable(edits, func(i, j int) bool { return edits[i].from < edits[j].from })
	var b strings.Builder
	at := 0
	for _, e := range edits {
		b.WriteString(s.text[at:e.from])
		b.WriteString(e.text)
		at = e.to
	}
	b.WriteString(s.text[at:])
	return b.String()
}
