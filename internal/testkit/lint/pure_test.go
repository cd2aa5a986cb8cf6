package lint

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// pure lists the protocol cores with everything that they may import. A core is a step function: no I/O, no clock, no goroutine, no lock
// and no randomness, so that a simulator can run it under any order of events.
var pure = map[string][]string{
	"internal/meta/metalog/core":        {"crypto/sha256", "encoding/binary", "errors", "fmt", "iter", "math", "slices", module + "/internal/meta/metadata"},
	"internal/coordinator/share/queue":  {"errors", "fmt", "math", "slices"},
	"internal/coordinator/group/copied": {module + "/internal/uuid"},
	"internal/remote/mirror/round":      {"cmp", "crypto/sha256", "encoding/binary", "errors", "fmt", "slices", module + "/internal/coordinator/group/copied", module + "/internal/uuid"},
	"internal/remote/mirror/promotion":  {"cmp", "errors", "fmt", "slices", module + "/internal/remote/mirror/round"},
	"internal/remote/mirror/reconcile":  {"fmt", "maps", "slices", "strconv", "strings", module + "/internal/config", module + "/internal/meta/metadata", module + "/internal/shellword", module + "/internal/uuid"},
	"internal/cluster/ordering":         {"cmp", "slices"},
	"internal/cluster/replica/flow":     {"cmp", "math", "slices", "time"},
	"internal/cluster/replica/core":     {"errors", "fmt", "math", "slices"},
}

func TestCoresArePure(t *testing.T) {
	for dir, allowed := range pure {
		paths, err := filepath.Glob(filepath.Join("../../..", dir, "*.go"))
		if err != nil || len(paths) == 0 {
			t.Errorf("%s: no Go files (%v)", dir, err)
		}
		for _, path := range paths {
			if strings.HasSuffix(path, "_test.go") {
				continue
			}
			set := token.NewFileSet()
			file, err := parser.ParseFile(set, path, nil, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			for _, imp := range file.Imports {
				if name := strings.Trim(imp.Path.Value, `"`); !slices.Contains(allowed, name) {
					t.Errorf("%s: %s must not import %s", set.Position(imp.Pos()), dir, name)
				}
			}
			ast.Inspect(file, func(n ast.Node) bool {
				switch n.(type) {
				case *ast.GoStmt, *ast.SelectStmt, *ast.ChanType, *ast.SendStmt:
					t.Errorf("%s: %s must not use goroutines or channels", set.Position(n.Pos()), dir)
				}
				return true
			})
		}
	}
}
