package examples

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/testkit/prerequisite"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl"
)

const (
	hostile   = `pay 1;echo HI $(echo HI) 'x" *`
	elsewhere = "[::1]:19092"
)

// suggestion is a command in the source, with hostile text for each of its values.
type suggestion struct{ place, line string }

// Each command that the source suggests is pasted into each shell. It must arrive as one command of chronikctl, with flags that exist, and
// go to the cluster that the user had chosen.
func TestSuggestionsCanBePasted(t *testing.T) {
	all := suggestions(t)
	if len(all) < 150 {
		t.Fatalf("found only %d suggestions", len(all))
	}
	connection := (&cli.App{Env: &cli.Env{Getenv: func(string) string { return "" }}, Flags: cli.Flags{Bootstrap: []string{elsewhere}}}).Connection()
	for shell, function := range map[string]string{
		"bash": `chronikctl() { printf '%s\t' "$@"; }`,
		"zsh":  `chronikctl() { printf '%s\t' "$@"; }`,
		"fish": `function chronikctl; printf '%s\t' $argv; end`,
	} {
		t.Run(shell, func(t *testing.T) {
			if _, err := exec.LookPath(shell); err != nil {
				prerequisite.Missing(t, "%s is not installed", shell)
			}
			script := function
			for _, s := range all {
				script += "\n" + connection.Add(s.line) + "\necho END"
			}
			cmd := exec.CommandContext(t.Context(), shell, "-c", script)
			cmd.Dir = t.TempDir()
			cmd.Env = append(cmd.Environ(), "HOME="+cmd.Dir)
			out, err := cmd.CombinedOutput()
			lines := strings.Split(strings.TrimSuffix(string(out), "END\n"), "END\n")
			if err != nil || len(lines) != len(all) {
				t.Fatalf("%v, %d lines for %d commands:\n%s", err, len(lines), len(all), out)
			}
			for i, s := range all {
				if fault := judge(strings.Split(strings.TrimSuffix(lines[i], "\t"), "\t")); fault != "" {
					t.Errorf("%s: %s: %s", s.place, s.line, fault)
				}
			}
		})
	}
}

// local lists the commands that reach no cluster.
var local = []string{"cert", "completion", "help", "profile", "unsafe-recover", "version"}

// judge returns what is wrong with the arguments that a shell has passed to chronikctl.
func judge(args []string) string {
	for _, arg := range args {
		if strings.Contains(arg, "HI") && !strings.Contains(arg, hostile) {
			return "the shell has changed a value: " + arg
		}
	}
	app := &cli.App{Env: cli.OSEnv()}
	cmd, rest, err := cli.NewRoot(app, ctl.Tool).Find(args)
	if err != nil {
		return err.Error()
	}
	if slices.Contains(args, "--help") {
		return ""
	}
	// Only the names of flags are checked: the source has no valid values.
	reaches := false
	for i, arg := range rest {
		name, _, _ := strings.Cut(strings.TrimPrefix(arg, "--"), "=")
		if strings.HasPrefix(arg, "--") && name != "" && cmd.Flag(name) == nil {
			return "there is no flag " + arg
		}
		reaches = reaches || arg == "-b" && rest[i+1] == elsewhere || slices.Contains([]string{"--socket", "--profile"}, arg)
	}
	path := strings.Fields(cmd.CommandPath())
	switch {
	case len(path) > 1 && slices.Contains(local, path[1]):
	case cmd.HasSubCommands() && slices.ContainsFunc(rest, func(arg string) bool { return arg != "-b" && arg != elsewhere }):
		return "there is no such command"
	case !reaches:
		return "it goes to the default cluster"
	}
	return ""
}

// suggestions collects the calls of cli.Ctl, and the commands in the strings of the product, apart from its help texts.
func suggestions(t *testing.T) []suggestion {
	var all []suggestion
	files := token.NewFileSet()
	err := filepath.WalkDir("../../internal", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") || strings.Contains(path, "/testkit/") {
			return err
		}
		file, err := parser.ParseFile(files, path, nil, 0)
		if err != nil {
			return err
		}
		ast.Inspect(file, func(n ast.Node) bool {
			lines, deeper := suggestedBy(n)
			for _, line := range lines {
				all = append(all, suggestion{files.Position(n.Pos()).String(), line})
			}
			return deeper
		})
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

var (
	// written matches a command in a text, up to the remark or sentence that follows it.
	written = regexp.MustCompile("chronikctl ((?:-[a-zX-]+ \\S+ )*(?:" + subjects() + ")\\b.*?)(?:$|\n|  |[;,.:] |\\.$| has | \\(|\\)|`| && | or | \\| )")
	verb    = regexp.MustCompile(`%(\[\d\])?[dsvq]`)
)

func subjects() string {
	var names []string
	for _, cmd := range cli.NewRoot(&cli.App{Env: cli.OSEnv()}, ctl.Tool).Commands() {
		names = append(names, cmd.Name())
	}
	return strings.Join(names, "|")
}

// suggestedBy returns the commands that a node of the syntax tree suggests, and whether the nodes below it may suggest others.
func suggestedBy(n ast.Node) (lines []string, deeper bool) {
	switch n := n.(type) {
	case *ast.KeyValueExpr:
		key, ok := n.Key.(*ast.Ident)
		return nil, !ok || !slices.Contains([]string{"Short", "Long", "Example"}, key.Name)
	case *ast.CallExpr:
		if command, ok := built(n); ok {
			return []string{command.String()}, false
		}
		if slices.ContainsFunc(n.Args, func(arg ast.Expr) bool { return calls(arg, "Quote") != nil }) {
			for _, arg := range n.Args {
				lines = append(lines, commandsIn(literal(arg), cli.Quote(hostile))...)
			}
			return lines, len(lines) == 0
		}
	case *ast.BinaryExpr:
		if text := literal(n.X); strings.HasSuffix(text, " ") && literal(n.Y) == "" && calls(n.Y, "Quote") == nil {
			lines = commandsIn(text+"%s", hostile)
			return lines, len(lines) == 0
		}
	case *ast.BasicLit:
		return commandsIn(literal(n), hostile), false
	}
	return nil, true
}

func commandsIn(format, value string) []string {
	var lines []string
	for _, m := range written.FindAllStringSubmatch(format, -1) {
		lines = append(lines, "chronikctl "+verb.ReplaceAllStringFunc(m[1], func(v string) string {
			if strings.HasSuffix(v, "d") {
				return "1"
			}
			return value
		}))
	}
	return lines
}

// built returns the command of an expression such as cli.Ctl("topic restore", name).With("--as", other).
func built(e ast.Expr) (cli.Command, bool) {
	values := func(call *ast.CallExpr) []any { return slices.Repeat([]any{hostile}, len(call.Args)-1) }
	if call := calls(e, "Ctl"); call != nil && literal(call.Args[0]) != "" {
		return cli.Ctl(literal(call.Args[0]), values(call)...), true
	}
	if call := calls(e, "With"); call != nil {
		if command, ok := built(call.Fun.(*ast.SelectorExpr).X); ok && literal(call.Args[0]) != "" {
			return command.With(literal(call.Args[0]), values(call)...), true
		}
	}
	return cli.Command{}, false
}

func calls(e ast.Expr, name string) *ast.CallExpr {
	if call, ok := e.(*ast.CallExpr); ok && len(call.Args) > 0 {
		if f, ok := call.Fun.(*ast.SelectorExpr); ok && f.Sel.Name == name {
			return call
		}
	}
	return nil
}

// literal returns the value of a string literal, and "" for any other expression.
func literal(e ast.Expr) string {
	if l, ok := e.(*ast.BasicLit); ok && l.Kind == token.STRING {
		if text, err := strconv.Unquote(l.Value); err == nil {
			return text
		}
	}
	return ""
}
