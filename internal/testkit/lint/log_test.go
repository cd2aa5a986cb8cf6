package lint

import (
	"go/ast"
	"go/parser"
	"go/token"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// logKey is the form of a log attribute's key. Users search their logs for these keys.
var logKey = regexp.MustCompile(`^[a-z][a-z0-9]*(_[a-z0-9]+)*$`)

// TestLogKeys checks the keys of the log attributes: they are in snake_case, and that of an error is "error".
func TestLogKeys(t *testing.T) {
	calls := 0
	eachGoFile(t, func(path string) {
		if strings.HasSuffix(path, "_test.go") {
			return
		}
		fset := token.NewFileSet()
		file, err := parser.ParseFile(fset, path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Error(err)
			return
		}
		ast.Inspect(file, func(node ast.Node) bool {
			call, ok := node.(*ast.CallExpr)
			if !ok || !isLogCall(call) {
				return true
			}
			calls++
			for i := 1; i+1 < len(call.Args); i += 2 {
				literal, ok := call.Args[i].(*ast.BasicLit)
				if !ok {
					break // an attribute that is built elsewhere shifts the keys
				}
				key, err := strconv.Unquote(literal.Value)
				value, isName := call.Args[i+1].(*ast.Ident)
				switch {
				case err != nil || !logKey.MatchString(key):
					t.Errorf("%s: log key %s is not in snake_case", fset.Position(literal.Pos()), literal.Value)
				case key == "err" || isName && value.Name == "err" && key != "error":
					t.Errorf("%s: the log key of an error is \"error\", not %q", fset.Position(literal.Pos()), key)
				}
			}
			return true
		})
	})
	if calls < 50 {
		t.Errorf("found only %d log lines", calls)
	}
}

// isLogCall reports whether a call writes a log line with a message and attributes.
func isLogCall(call *ast.CallExpr) bool {
	method, ok := call.Fun.(*ast.SelectorExpr)
	if !ok {
		return false
	}
	switch method.Sel.Name {
	case "Debug", "Info", "Warn", "Error":
	default:
		return false
	}
	switch on := method.X.(type) {
	case *ast.Ident:
		return strings.HasSuffix(strings.ToLower(on.Name), "log") || on.Name == "logger"
	case *ast.SelectorExpr:
		return strings.HasSuffix(strings.ToLower(on.Sel.Name), "log") || strings.EqualFold(on.Sel.Name, "logger")
	}
	return false
}
