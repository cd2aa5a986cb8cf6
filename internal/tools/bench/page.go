package bench

import (
	_ "embed" // for the template
	"fmt"
	"html/template"
	"io"
	"math"
	"strings"

	"github.com/chronik-io/chronik/internal/tools/cli"
)

//go:embed page.html
var pageText string

var pageTemplate = template.Must(template.New("page").Parse(pageText))

// page is a report as one self-contained HTML file.
type page struct {
	Title    string
	Subtitle []string
	Figures  []figure
	Verdicts []Verdict
	Charts   []chart
	Tables   []table
}

// figure is a number with its name.
type figure struct{ Name, Value string }

type table struct {
	Title string
	Grid  *cli.Grid
}

func (p *page) write(w io.Writer) error { return pageTemplate.Execute(w, p) }

// page returns the report as a page.
func (rep *Report) page() *page {
	r, l := rep.Result, rep.Latency
	p := &page{Title: "chronik-bench " + rep.Load.Mode, Verdicts: rep.Verdicts,
		Subtitle: append([]string{rep.Load.describe(), rep.Load.describeRecords(), rep.Started.Format(dateFormat)}, strings.Split(rep.Environment.describe(), "\n")...)}
	p.Figures = []figure{{rep.Load.unit() + "/s", cli.Count(int64(r.PerSecond))}}
	if r.MiBPerS > 0 {
		p.Figures = append(p.Figures, figure{"MiB/s", fmt.Sprintf("%.1f", r.MiBPerS)})
	}
	if l != nil {
		p.Figures = append(p.Figures, figure{"p50", msText(l.P50Ms)}, figure{"p99", msText(l.P99Ms)}, figure{"p99.9", msText(l.P999Ms)}, figure{"max", msText(l.MaxMs)})
	}
	if f := rep.Failover; f != nil {
		p.Figures = append(p.Figures, figure{"longest gap", msText(f.GapMs)})
	}
	if b := rep.Rebalance; b != nil {
		p.Figures = append(p.Figures, figure{"stable after", msText(b.StableMs)})
		if b.Pause != nil {
			p.Figures = append(p.Figures, figure{"pause", msText(b.Pause.PauseMs)})
		}
	}
	p.Figures = append(p.Figures, figure{"failed", cli.Count(r.Failed)})
	p.Charts = []chart{rep.throughputChart(), rep.latencyChart(), rep.distributionChart()}
	if len(rep.Operations) > 0 {
		p.Tables = append(p.Tables, table{"Operations", rep.operationGrid()})
	}
	p.Tables = append(p.Tables, table{"Intervals", rep.rowGrid()})
	return p
}

const dateFormat = "2006-01-02 15:04 MST"

func seconds(v float64) string { return fmt.Sprintf("%gs", math.Round(v*10)/10) }

func rounded(v float64) string { return cli.Count(int64(math.Round(v))) }

// line returns a figure of all intervals.
func (rep *Report) line(name string, of func(Row) float64) series {
	s := series{Name: name}
	for _, r := range rep.Rows {
		if r.Phase != phaseDrain {
			s.Points = append(s.Points, [2]float64{r.EndS, of(r)})
		}
	}
	return s
}

// shaded returns the warm-up, and the time from a fault until the cluster had recovered.
func (rep *Report) shaded() [][2]float64 {
	var parts [][2]float64
	if rep.Load.WarmupS > 0 {
		parts = append(parts, [2]float64{0, rep.Load.WarmupS})
	}
	if f := rep.Failover; f != nil {
		end := rep.Load.WarmupS + rep.Load.DurationS
		if f.RecoveredMs >= 0 {
			end = f.AtS + f.RecoveredMs/1000
		}
		parts = append(parts, [2]float64{f.AtS, end})
	}
	return parts
}

func (rep *Report) throughputChart() chart {
	return chart{Title: "Throughput, " + rep.Load.unit() + "/s", X: axis{Label: seconds}, Y: axis{Label: rounded}, Shaded: rep.shaded(),
		Series: []series{rep.line("", func(r Row) float64 { return r.PerSecond })}}
}

func (rep *Report) latencyChart() chart {
	return chart{Title: "Latency over time", X: axis{Label: seconds}, Y: axis{Log: true, Label: msText}, Shaded: rep.shaded(),
		Series: []series{rep.line("p50", func(r Row) float64 { return r.P50Ms }), rep.line("p99", func(r Row) float64 { return r.P99Ms }),
			rep.line("p99.9", func(r Row) float64 { return r.P999Ms }), rep.line("max", func(r Row) float64 { return r.MaxMs })}}
}

// distributionChart shows the latency by percentile. Each tick of the x axis has a tenth of the records above it.
func (rep *Report) distributionChart() chart {
	s := series{}
	for _, p := range rep.Distribution {
		if p.Percentile < 100 { // the maximum cannot be shown on this axis
			s.Points = append(s.Points, [2]float64{1 / (1 - p.Percentile/100), p.Ms})
		}
	}
	percentile := func(v float64) string { return fmt.Sprintf("%.6g %%", 100-100/v) }
	return chart{Title: "Latency by percentile", X: axis{Log: true, Label: percentile}, Y: axis{Log: true, Label: msText}, Series: []series{s}}
}

func (rep *Report) operationGrid() *cli.Grid {
	g := &cli.Grid{Columns: []cli.Column{{Title: "OPERATION"}, {Title: "PER SECOND", Right: true}, {Title: "P50", Right: true}, {Title: "P99", Right: true}, {Title: "MAX", Right: true}}}
	for _, op := range rep.Operations {
		if op.Latency != nil {
			g.Add(op.Name, cli.Count(int64(op.PerSecond)), msText(op.Latency.P50Ms), msText(op.Latency.P99Ms), msText(op.Latency.MaxMs))
		}
	}
	return g
}
