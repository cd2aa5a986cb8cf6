package bench

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/chronik-io/chronik/internal/textfile"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

// reportKind is the kind of a report in JSON and YAML.
const reportKind = "BenchReport"

// resultSet contains the reports of runs with the same load, in the order of their start.
type resultSet struct {
	name    string
	reports []*Report
}

// readResults reads the reports of a set: a file with one or more JSON reports, a directory of such files, or a pattern such as 'old-*.json'.
func readResults(name string) (*resultSet, error) {
	files := []string{name}
	info, err := os.Stat(name)
	switch {
	case err == nil && info.IsDir():
		if files, err = filepath.Glob(filepath.Join(name, "*.json")); err == nil && len(files) == 0 {
			return nil, cli.Failf("directory %s contains no *.json files", name).WithNext("chronik-bench --save %s", cli.Quote(filepath.Join(name, "1.json")))
		}
	case errors.Is(err, os.ErrNotExist) && strings.ContainsAny(name, "*?["):
		if files, err = filepath.Glob(name); err == nil && len(files) == 0 {
			return nil, cli.Failf("no file matches %s", name)
		}
	}
	if err != nil {
		return nil, &cli.Error{Code: cli.ExitFailed, What: "read results", Err: err, Next: "chronik-bench --save " + cli.Quote(name)}
	}
	set := &resultSet{name: name}
	for _, file := range files {
		reports, err := readReports(file)
		if err != nil {
			return nil, &cli.Error{Code: cli.ExitFailed, What: "read results", Err: err}
		}
		set.reports = append(set.reports, reports...)
	}
	slices.SortFunc(set.reports, func(a, b *Report) int { return a.Started.Compare(b.Started) })
	return set, set.check()
}

// readReports reads all reports of a file.
func readReports(file string) ([]*Report, error) {
	text, err := textfile.Read(file)
	if err != nil {
		return nil, err
	}
	var reports []*Report
	for dec := json.NewDecoder(bytes.NewReader(text)); ; {
		doc := struct {
			Kind string `json:"kind"`
			Report
		}{}
		err := dec.Decode(&doc)
		switch {
		case errors.Is(err, io.EOF) && len(reports) > 0:
			return reports, nil
		case errors.Is(err, io.EOF):
			return nil, fmt.Errorf("%s is empty", file)
		case err != nil:
			return nil, fmt.Errorf("%s is not a report in JSON: %w", file, err)
		case doc.Kind != reportKind:
			return nil, fmt.Errorf("%s contains a document of kind %q, not %s", file, doc.Kind, reportKind)
		case doc.Result.Records == 0:
			return nil, fmt.Errorf("%s contains a run that measured nothing", file)
		}
		reports = append(reports, &doc.Report)
	}
}

// check returns an error if the runs had different loads, because their differences would then not reflect
// run-to-run variation.
func (s *resultSet) check() error {
	for _, r := range s.reports[1:] {
		if d := s.reports[0].Load.differences(r.Load); len(d) > 0 {
			return cli.Failf("%s contains runs with different loads: %s", s.name, strings.Join(d, ", ")).WithNext("one file or directory for each load")
		}
	}
	return nil
}

// differences lists the settings that differ, such as "acks all → 1", except for the topic's name.
func (l Load) differences(o Load) []string {
	l.Topic, o.Topic = "", ""
	return fieldDifferences(l, o)
}

// differences lists what differs between the machines and clusters of two runs.
func (e Environment) differences(o Environment) []string {
	for _, x := range []*Environment{&e, &o} {
		x.Cluster, x.Bootstrap, x.RTTMs = "", nil, 0
		x.BrokerConfigs = maps.Clone(x.BrokerConfigs)
		maps.DeleteFunc(x.BrokerConfigs, func(name, _ string) bool { return !affectsFigures(name) })
	}
	return fieldDifferences(e, o)
}

// fieldDifferences lists the fields of two documents that differ.
func fieldDifferences(a, b any) []string {
	x, y := map[string]string{}, map[string]string{}
	flatten(x, a)
	flatten(y, b)
	names := maps.Clone(x)
	maps.Copy(names, y)
	var out []string
	for _, name := range slices.Sorted(maps.Keys(names)) {
		if x[name] != y[name] {
			out = append(out, fmt.Sprintf("%s %s → %s", name, orNone(x[name]), orNone(y[name])))
		}
	}
	return out
}

// flatten adds the fields of a document, and of the objects in it, as text.
func flatten(to map[string]string, doc any) {
	text, err := json.Marshal(doc)
	if err != nil {
		return // maps and structs of strings and numbers can always be encoded
	}
	var fields map[string]json.RawMessage
	if json.Unmarshal(text, &fields) != nil {
		return
	}
	for name, value := range fields {
		var inner map[string]string
		if json.Unmarshal(value, &inner) == nil {
			maps.Copy(to, inner)
		} else {
			to[name] = strings.Trim(string(value), `"`)
		}
	}
}

func orNone(s string) string {
	if s == "" {
		return "(none)"
	}
	return s
}
