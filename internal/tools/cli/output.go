package cli

import (
	"bytes"
	"cmp"
	"encoding/csv"
	"encoding/json"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v3"
)

// Format is an output format.
type Format string

// The output formats.
const (
	Table Format = "table"
	Wide  Format = "wide"
	JSON  Format = "json"
	JSONL Format = "jsonl"
	YAML  Format = "yaml"
	CSV   Format = "csv"
	Name  Format = "name"
)

// plainCSV selects CSV with exact numbers, wherever there is CSV.
const plainCSV = "csv-plain"

// AllFormats are the formats of commands that print a table.
var AllFormats = []Format{Table, Wide, JSON, JSONL, YAML, CSV, Name}

// Output is a command's -o flag.
type Output struct {
	Formats []Format // the first is the default
	Format  Format
	plain   bool
}

// Register adds -o/--output with its completion.
func (o *Output) Register(cmd *cobra.Command) {
	if len(o.Formats) == 0 {
		o.Formats = AllFormats
	}
	o.Format = o.Formats[0]
	cmd.Flags().VarP(o, "output", "o", "output `format`: "+o.list())
	_ = cmd.RegisterFlagCompletionFunc("output", o.complete)
}

func (o *Output) complete(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
	return o.names(), cobra.ShellCompDirectiveNoFileComp
}

func (o *Output) names() []string {
	var names []string
	for _, f := range o.Formats {
		names = append(names, string(f))
	}
	if slices.Contains(o.Formats, CSV) {
		names = append(names, plainCSV)
	}
	return names
}

func (o *Output) list() string { return strings.Join(o.names(), "|") }

// Set implements pflag.Value.
func (o *Output) Set(s string) error {
	if !slices.Contains(o.names(), s) {
		return fmt.Errorf("must be one of %s", o.list())
	}
	if o.Format, o.plain = Format(s), s == plainCSV; o.plain {
		o.Format = CSV
	}
	return nil
}

func (o *Output) String() string { return string(o.Format) }

// Type returns the placeholder for the value in help texts.
func (o *Output) Type() string { return "format" }

// Human reports whether the format is meant for people rather than programs.
func (o *Output) Human() bool { return o.Format == Table || o.Format == Wide }

// View is a command's result, which can be printed in every format.
type View struct {
	Kind    string
	Version int // version of the document's schema; 0 means 1
	Doc     any // a struct, or a slice that becomes "items"
	Items   any // the slice that JSONL prints line by line, if that is not Doc
	Table   *Grid
	Names   []string
	// Text replaces the table in human formats, for results that are more than one table.
	Text func(w io.Writer, st Style) error
	// Painted keeps every colour in Text, not only those of Style. Text must then pass names through Printable itself.
	Painted bool
}

// Print writes a view to standard output in the selected format. Commands in a text get the flags of the connection.
func (a *App) Print(o *Output, v View) error {
	if text := v.Text; text != nil {
		v.Text = func(w io.Writer, st Style) error {
			var b strings.Builder
			err := text(&b, st)
			_, failed := io.WriteString(w, a.Connection().Add(b.String()))
			return cmp.Or(err, failed)
		}
	}
	if o.plain && v.Table != nil {
		v.Table = v.Table.plain()
	}
	return Write(a.Out, o.Format, a.OutStyle(), v)
}

// Write writes a view in the given format.
func Write(w io.Writer, f Format, st Style, v View) error {
	var err error
	switch f {
	case JSON:
		err = writeJSON(w, v)
	case JSONL:
		err = writeJSONL(w, v)
	case YAML:
		err = writeYAML(w, v)
	case CSV:
		err = writeViewCSV(w, v)
	case Name:
		for _, n := range v.Names {
			if _, err = fmt.Fprintln(w, Printable(n)); err != nil {
				break
			}
		}
	default:
		if v.Text != nil {
			var b strings.Builder
			err := v.Text(&b, st)
			_, failed := io.WriteString(w, st.screen(b.String(), v.Painted))
			return cmp.Or(err, failed)
		}
		err = v.Table.Write(w, st, f == Wide)
	}
	if err != nil {
		return fmt.Errorf("write output: %w", err)
	}
	return nil
}

// document returns the view as one JSON object that starts with "kind" and "version".
func document(v View) ([]byte, error) {
	version := max(v.Version, 1)
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(v.Doc); err != nil {
		return nil, fmt.Errorf("encode %s: %w", v.Kind, err)
	}
	body := InertJSON(bytes.TrimRight(b.Bytes(), "\n"))
	head := fmt.Sprintf(`{"kind":%q,"version":%d`, v.Kind, version)
	switch {
	case bytes.Equal(body, []byte("null")):
		return []byte(head + `,"items":[]}`), nil
	case body[0] == '[':
		return append(append([]byte(head+`,"items":`), body...), '}'), nil
	case bytes.Equal(body, []byte("{}")):
		return []byte(head + "}"), nil
	}
	return append([]byte(head+","), body[1:]...), nil
}

func writeJSON(w io.Writer, v View) error {
	doc, err := document(v)
	if err != nil {
		return err
	}
	var b bytes.Buffer
	if err := json.Indent(&b, doc, "", "  "); err != nil {
		return err
	}
	b.WriteByte('\n')
	_, err = w.Write(b.Bytes())
	return err
}

func writeJSONL(w io.Writer, v View) error {
	items := reflect.ValueOf(v.Doc)
	if v.Items != nil {
		items = reflect.ValueOf(v.Items)
	}
	if items.Kind() != reflect.Slice {
		doc, err := document(v)
		if err != nil {
			return err
		}
		_, err = w.Write(append(doc, '\n'))
		return err
	}
	var line bytes.Buffer
	enc := json.NewEncoder(&line)
	enc.SetEscapeHTML(false)
	for i := range items.Len() {
		line.Reset()
		if err := enc.Encode(items.Index(i).Interface()); err != nil {
			return err
		}
		if _, err := w.Write(InertJSON(line.Bytes())); err != nil {
			return err
		}
	}
	return nil
}

// writeYAML converts the JSON document, so that both formats have the same names in the same order.
func writeYAML(w io.Writer, v View) error {
	doc, err := document(v)
	if err != nil {
		return err
	}
	var n yaml.Node
	if err := yaml.Unmarshal(doc, &n); err != nil {
		return err
	}
	blockStyle(&n)
	var b bytes.Buffer
	enc := yaml.NewEncoder(&b)
	enc.SetIndent(2)
	if err := enc.Encode(&n); err != nil {
		return err
	}
	if err := enc.Close(); err != nil {
		return err
	}
	_, err = w.Write(InertJSON(b.Bytes())) // within double quotes, YAML has the escapes of JSON
	return err
}

func blockStyle(n *yaml.Node) {
	if n.Kind == yaml.MappingNode || n.Kind == yaml.SequenceNode || n.Tag == "!!str" {
		n.Style = 0
	}
	if PrintableLines(n.Value) != n.Value {
		n.Style = yaml.DoubleQuotedStyle
	}
	if n.Kind == yaml.SequenceNode && len(n.Content) == 0 || n.Kind == yaml.MappingNode && len(n.Content) == 0 {
		n.Style = yaml.FlowStyle
	}
	for _, c := range n.Content {
		blockStyle(c)
	}
}

// writeCSV writes all columns, including wide ones.
func (g *Grid) writeCSV(w io.Writer) error {
	cw := csv.NewWriter(w)
	head := make([]string, len(g.Columns))
	for i, c := range g.Columns {
		head[i] = strings.ToLower(strings.ReplaceAll(c.Title, " ", "_"))
	}
	if err := cw.Write(head); err != nil {
		return err
	}
	for _, r := range g.Rows {
		row := make([]string, len(r))
		for i, c := range r {
			row[i] = csvCell(c.Text)
		}
		if err := cw.Write(row); err != nil {
			return err
		}
	}
	cw.Flush()
	return cw.Error()
}
