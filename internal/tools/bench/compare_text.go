package bench

import (
	"fmt"
	"io"
	"strings"

	"github.com/chronik-io/chronik/internal/tools/cli"
)

// numbers returns the figures as plain numbers, for CSV.
func (c *Comparison) numbers() *cli.Grid {
	g := &cli.Grid{}
	for _, title := range []string{"figure", "unit", "before", "after", "change", "low", "high", "p", "verdict"} {
		g.Columns = append(g.Columns, cli.Column{Title: title})
	}
	for _, m := range c.Metrics {
		low, high := "", ""
		if len(m.Interval) == 2 {
			low, high = fmt.Sprint(m.Interval[0]), fmt.Sprint(m.Interval[1])
		}
		g.Add(m.Name, m.Unit, m.Before, m.After, m.Change, low, high, m.P, m.Verdict)
	}
	return g
}

// grid returns the figures as a human-readable table.
func (c *Comparison) grid() *cli.Grid {
	g := &cli.Grid{Columns: []cli.Column{{Title: "FIGURE"}, {Title: "BEFORE", Right: true}, {Title: "AFTER", Right: true}, {Title: "CHANGE", Right: true}, {Title: "95 % INTERVAL", Right: true},
		{Title: "P", Right: true}, {Title: "VERDICT"}}}
	for _, m := range c.Metrics {
		interval := "-"
		if len(m.Interval) == 2 {
			interval = percent(m.Interval[0]) + " to " + percent(m.Interval[1])
		}
		verdict := cli.Cell{Text: m.Verdict}
		switch m.Verdict {
		case verdictBetter:
			verdict.Level = cli.LevelGood
		case verdictWorse:
			verdict.Level = cli.LevelBad
		}
		g.Add(m.Name, m.show(m.Before), m.show(m.After), percent(m.Change), interval, fmt.Sprintf("%.3f", m.P), verdict)
	}
	return g
}

func (m ComparedMetric) show(v float64) string {
	if m.Unit == "ms" {
		return msText(v)
	}
	return cli.Count(int64(v)) + "/s"
}

func percent(v float64) string {
	if v >= 1 {
		return fmt.Sprintf("%+.0f %%", v*100)
	}
	return fmt.Sprintf("%+.1f %%", v*100)
}

func (c *Comparison) writeText(w io.Writer, st cli.Style) error {
	var b strings.Builder
	b.WriteString(st.Bold(c.Before.Load.describe()) + "\n" + st.Dim(c.Before.Load.describeRecords()) + "\n")
	for _, s := range []struct {
		title string
		set   ComparedSet
	}{{"before", c.Before}, {"after", c.After}} {
		fmt.Fprintf(&b, "%-7s %s: %s, %s, %s\n", s.title, cli.Printable(s.set.Name), cli.Plural(s.set.Runs, "run"), orUnknown(s.set.Server), s.set.Started.Format("2006-01-02 15:04"))
	}
	b.WriteString("\n")
	if err := c.grid().Write(&b, st, false); err != nil {
		return err
	}
	if len(c.Notes) > 0 {
		b.WriteString("\n")
	}
	for _, n := range c.Notes {
		b.WriteString(st.Warn("▲ ") + cli.Printable(n) + "\n")
	}
	_, err := io.WriteString(w, b.String())
	return err
}
