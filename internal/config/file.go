package config

import (
	"errors"
	"fmt"
	"strings"

	"github.com/pelletier/go-toml/v2"
	"github.com/pelletier/go-toml/v2/unstable"

	"github.com/chronik-io/chronik/internal/textfile"
)

// maxFileBytes bounds a configuration file.
const maxFileBytes = 1 << 20

// entry is a key of the file with its line number.
type entry struct {
	key  string // dotted path; the keys of the n-th peer start with peers[n]
	line int
}

// document is a parsed file: its entries in order, and its values by key.
type document struct {
	path    string
	entries []entry
	values  map[string]any
}

// line returns the line of a key, or 0 if the file does not contain it.
func (d *document) line(key string) int {
	for _, e := range d.entries {
		if e.key == key {
			return e.line
		}
	}
	return 0
}

// errorf returns an error with file and line.
func (d *document) errorf(line int, format string, args ...any) error {
	return fmt.Errorf("%s:%d: %w", d.path, line, fmt.Errorf(format, args...))
}

// parseDocument parses the TOML twice: once for the values and once for the line numbers, which the decoder does not keep.
func parseDocument(path string, text []byte) (*document, error) {
	d := &document{path: path, values: map[string]any{}}
	var tree map[string]any
	if err := toml.Unmarshal(text, &tree); err != nil {
		var at *toml.DecodeError
		if errors.As(err, &at) {
			row, _ := at.Position()
			return nil, d.errorf(row, "%w: %v%s", ErrSyntax, strings.TrimPrefix(err.Error(), "toml: "), textfile.Lookalike(text, row))
		}
		return nil, fmt.Errorf("%s: %w: %v", path, ErrSyntax, err)
	}
	flatten(d.values, "", tree)
	if err := d.readLines(text); err != nil {
		return nil, err
	}
	return d, nil
}

// flatten joins the names of nested tables with dots, and numbers the elements of arrays of tables.
func flatten(into map[string]any, prefix string, tree map[string]any) {
	for k, v := range tree {
		name := prefix + k
		switch v := v.(type) {
		case map[string]any:
			flatten(into, name+".", v)
		case []any:
			tables := 0
			for i, e := range v {
				if t, ok := e.(map[string]any); ok {
					flatten(into, fmt.Sprintf("%s[%d].", name, i), t)
					tables++
				}
			}
			if tables == 0 {
				into[name] = v
			}
		default:
			into[name] = v
		}
	}
}

// readLines records the line of each key.
func (d *document) readLines(text []byte) error {
	var p unstable.Parser
	p.Reset(text)
	table, arrays := "", map[string]int{}
	for p.NextExpression() {
		e := p.Expression()
		name, line := joinKey(&p, e.Key())
		switch e.Kind {
		case unstable.Table:
			table = name + "."
		case unstable.ArrayTable:
			table = fmt.Sprintf("%s[%d].", name, arrays[name])
			arrays[name]++
		case unstable.KeyValue:
			d.addLines(table+name, line, e.Value())
		}
	}
	if err := p.Error(); err != nil {
		return fmt.Errorf("%s: %w: %v", d.path, ErrSyntax, err)
	}
	return nil
}

// addLines records a key, or the keys of an inline table or of an array of inline tables. All of these get the line of the outer key.
func (d *document) addLines(name string, line int, v *unstable.Node) {
	children := 0
	switch v.Kind {
	case unstable.InlineTable:
		for it := v.Children(); it.Next(); {
			d.addLines(name+"."+plainKey(it.Node().Key()), line, it.Node().Value())
			children++
		}
	case unstable.Array:
		for it, i := v.Children(), 0; it.Next(); i++ {
			if it.Node().Kind == unstable.InlineTable {
				d.addLines(fmt.Sprintf("%s[%d]", name, i), line, it.Node())
				children++
			}
		}
	}
	if children == 0 {
		d.entries = append(d.entries, entry{name, line})
	}
}

// joinKey returns a dotted key as one string, with its line.
func joinKey(p *unstable.Parser, it unstable.Iterator) (string, int) {
	var parts []string
	line := 0
	for it.Next() {
		n := it.Node()
		if line == 0 {
			line = p.Shape(n.Raw).Start.Line
		}
		parts = append(parts, string(n.Data))
	}
	return strings.Join(parts, "."), line
}

func plainKey(it unstable.Iterator) string {
	var parts []string
	for it.Next() {
		parts = append(parts, string(it.Node().Data))
	}
	return strings.Join(parts, ".")
}
