package bench

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/chronik-io/chronik/internal/tools/cli"
)

// Output formats besides those of all tools.
const (
	textFormat  cli.Format = "text" // the default, a human-readable report
	htmlFormat  cli.Format = "html" // one self-contained page with plots
	hdrFormat   cli.Format = "hdr"  // HdrHistogram's log format, one histogram per interval
	benchFormat cli.Format = "go"   // lines as `go test -bench` writes them, for benchstat
)

// formats are the output formats of a run.
var formats = []cli.Format{textFormat, cli.JSON, cli.YAML, cli.CSV, htmlFormat, hdrFormat, benchFormat}

// extensions contains the format that --save chooses for the extension of a file.
var extensions = map[string]cli.Format{".txt": textFormat, ".json": cli.JSON, ".yaml": cli.YAML, ".yml": cli.YAML, ".csv": cli.CSV, ".html": htmlFormat,
	".hlog": hdrFormat, ".bench": benchFormat}

// checkSave creates the folders of the files of --save, so that a run whose report cannot be saved does not start.
func (o *Options) checkSave() error {
	for _, file := range o.Save {
		if f, ok := extensions[filepath.Ext(file)]; !ok {
			return cli.Usagef("--save %s: the extension must be .txt, .json, .yaml, .csv, .html, .hlog or .bench", file)
		} else if !slices.Contains(o.out.Formats, f) {
			return cli.Usagef("--save %s: a sweep has no histograms of its own", file)
		}
		if info, err := os.Stat(file); err == nil && info.IsDir() {
			return cli.Usagef("--save %s: is a directory", file)
		}
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			return &cli.Error{Code: cli.ExitFailed, What: "--save " + file, Err: err}
		}
	}
	return nil
}

// wants reports whether the report is written in a format.
func (o *Options) wants(f cli.Format) bool {
	return o.out.Format == f || slices.ContainsFunc(o.Save, func(file string) bool { return extensions[filepath.Ext(file)] == f })
}

// document is a result that can be written in several formats.
type document interface {
	write(w io.Writer, f cli.Format, st cli.Style) error
}

// save writes a result to the files of --save. If one fails, the others are still written.
func save(d document, files []string) error {
	var errs []error
	for _, file := range files {
		var b bytes.Buffer
		err := d.write(&b, extensions[filepath.Ext(file)], cli.Style{})
		if err == nil {
			err = os.WriteFile(file, b.Bytes(), 0o644)
		}
		errs = append(errs, err)
	}
	if err := errors.Join(errs...); err != nil {
		return &cli.Error{Code: cli.ExitFailed, What: "save the report", Err: err}
	}
	return nil
}

// write writes the report in a format.
func (rep *Report) write(w io.Writer, f cli.Format, st cli.Style) error {
	switch f {
	case htmlFormat:
		return rep.page().write(w)
	case hdrFormat:
		_, err := w.Write(rep.histograms)
		return err
	case benchFormat:
		return rep.writeBench(w, "", "")
	}
	v := cli.View{Kind: reportKind, Doc: rep, Table: rep.rowNumbers(), Text: func(w io.Writer, st cli.Style) error { return rep.writeText(w, st) }}
	return cli.Write(w, f, st, v)
}

// rowNumbers returns the interval table as plain numbers, for CSV.
func (rep *Report) rowNumbers() *cli.Grid {
	g := &cli.Grid{}
	for _, title := range []string{"end_s", "phase", "records", "per_second", "mib_per_second", "failed", "p50_ms", "p99_ms", "p99.9_ms", "max_ms", "client_cores"} {
		g.Columns = append(g.Columns, cli.Column{Title: title})
	}
	number := func(v float64) string { return fmt.Sprintf("%.3f", v) }
	for _, r := range rep.Rows {
		g.Add(number(r.EndS), r.Phase, r.Records, number(r.PerSecond), number(r.MiBPerS), r.Failed, number(r.P50Ms), number(r.P99Ms), number(r.P999Ms), number(r.MaxMs),
			number(r.ClientCores))
	}
	return g
}
