package bench

import (
	"fmt"
	"html/template"
	"math"
	"strings"
)

// Size of a chart in pixels, and of the margins for its labels.
const (
	chartWidth, chartHeight         = 720.0, 250.0
	marginLeft, marginRight         = 64.0, 64.0
	marginTop, marginBottom         = 12.0, 30.0
	plotWidth, plotHeight   float64 = chartWidth - marginLeft - marginRight, chartHeight - marginTop - marginBottom
)

// chart is a plot of lines. On a logarithmic axis, a point with the value 0 is a gap in its line. The colours come
// from the page, which has a dark and a light theme.
type chart struct {
	Title  string
	X, Y   axis
	Series []series
	Shaded [][2]float64 // parts of the x axis with another background, such as the warm-up
}

// series is a line with a name.
type series struct {
	Name   string
	Points [][2]float64
}

// parts returns the line without its gaps.
func (s series) parts(log bool) [][][2]float64 {
	var parts [][][2]float64
	gap := true
	for _, p := range s.Points {
		if log && p[1] <= 0 {
			gap = true
			continue
		}
		if gap {
			parts = append(parts, nil)
		}
		parts[len(parts)-1], gap = append(parts[len(parts)-1], p), false
	}
	return parts
}

// axis is one dimension of a chart.
type axis struct {
	Log   bool
	Label func(v float64) string
	Ticks []float64 // chosen from the values if empty

	from, to float64
}

// fit sets the range of the axis so that it contains all values. Linear axes begin at 0. The dimension is 0 for the x axis and 1 for the y axis.
func (a *axis) fit(s []series, dimension int) {
	a.from, a.to = math.Inf(1), math.Inf(-1)
	for _, line := range s {
		for _, p := range line.Points {
			if p[dimension] > 0 || !a.Log {
				a.from, a.to = min(a.from, p[dimension]), max(a.to, p[dimension])
			}
		}
	}
	if a.Log {
		a.from, a.to = math.Pow(10, math.Floor(math.Log10(a.from))), math.Pow(10, math.Ceil(math.Log10(a.to)))
		a.to = max(a.to, 10*a.from)
	} else if a.from = 0; a.to <= 0 {
		a.to = 1
	}
	if len(a.Ticks) > 0 {
		return
	}
	if a.Log {
		for v := a.from; v <= a.to*1.001; v *= 10 {
			a.Ticks = append(a.Ticks, v)
		}
		return
	}
	step := math.Pow(10, math.Floor(math.Log10(a.to/4)))
	for _, factor := range []float64{5, 2} {
		if a.to/(step*factor) >= 3 {
			step *= factor
			break
		}
	}
	if dimension == 1 { // the highest line is above the highest value
		a.to = math.Ceil(a.to/step) * step
	}
	for i := 0; float64(i)*step <= a.to*1.001; i++ {
		a.Ticks = append(a.Ticks, float64(i)*step)
	}
}

// place returns where a value is on the axis, from 0 to 1.
func (a *axis) place(v float64) float64 {
	if a.Log {
		return (math.Log10(v) - math.Log10(a.from)) / (math.Log10(a.to) - math.Log10(a.from))
	}
	return (v - a.from) / (a.to - a.from)
}

// SVG returns the chart as an element of a page. It is empty if no series has points.
func (c chart) SVG() template.HTML {
	var lines []series
	for _, s := range c.Series {
		if len(s.parts(c.Y.Log)) > 0 {
			lines = append(lines, s)
		}
	}
	if len(lines) == 0 {
		return ""
	}
	c.X.fit(lines, 0)
	c.Y.fit(lines, 1)
	x := func(v float64) float64 { return marginLeft + c.X.place(v)*plotWidth }
	y := func(v float64) float64 { return marginTop + (1-c.Y.place(v))*plotHeight }
	var b strings.Builder
	fmt.Fprintf(&b, `<svg viewBox="0 0 %g %g" role="img" aria-label="%s">`, chartWidth, chartHeight, template.HTMLEscapeString(c.Title))
	for _, part := range c.Shaded {
		from, to := x(max(part[0], c.X.from)), x(min(part[1], c.X.to))
		fmt.Fprintf(&b, `<rect class="shaded" x="%.1f" y="%g" width="%.1f" height="%g"/>`, from, marginTop, to-from, plotHeight)
	}
	for _, v := range c.Y.Ticks {
		fmt.Fprintf(&b, `<line class="grid" x1="%g" x2="%g" y1="%.1f" y2="%.1f"/>`, marginLeft, marginLeft+plotWidth, y(v), y(v))
		fmt.Fprintf(&b, `<text class="y" x="%g" y="%.1f">%s</text>`, marginLeft-8, y(v)+4, template.HTMLEscapeString(c.Y.Label(v)))
	}
	for _, v := range c.X.Ticks {
		if place := c.X.place(v); place >= 0 && place <= 1.001 {
			fmt.Fprintf(&b, `<text class="x" x="%.1f" y="%g">%s</text>`, x(v), chartHeight-10, template.HTMLEscapeString(c.X.Label(v)))
		}
	}
	for i, s := range lines {
		for _, part := range s.parts(c.Y.Log) {
			var points []string
			for _, p := range part {
				points = append(points, fmt.Sprintf("%.1f,%.1f", x(p[0]), y(p[1])))
			}
			fmt.Fprintf(&b, `<polyline class="line s%d" points="%s"/>`, i+1, strings.Join(points, " "))
			for _, p := range part { // an invisible circle shows the values under the pointer
				fmt.Fprintf(&b, `<circle class="point s%d" cx="%.1f" cy="%.1f" r="4"><title>%s</title></circle>`, i+1, x(p[0]), y(p[1]),
					template.HTMLEscapeString(strings.TrimSpace(fmt.Sprintf("%s %s at %s", s.Name, c.Y.Label(p[1]), c.X.Label(p[0])))))
			}
		}
	}
	b.WriteString(lineNames(lines, c.Y.Log, y))
	b.WriteString("</svg>")
	return template.HTML(b.String())
}

// lineNames writes the names of the lines at their ends, moved apart where they would overlap.
func lineNames(lines []series, log bool, y func(float64) float64) string {
	const apart = 14
	type label struct {
		class int
		at    float64
	}
	var labels []label
	for i, s := range lines {
		parts := s.parts(log)
		last := parts[len(parts)-1]
		l := label{i + 1, y(last[len(last)-1][1]) + 4}
		at := len(labels)
		for at > 0 && labels[at-1].at > l.at {
			at--
		}
		labels = append(labels[:at], append([]label{l}, labels[at:]...)...)
	}
	for i := len(labels) - 2; i >= 0; i-- { // overlapping labels: the lowest stays in place
		labels[i].at = min(labels[i].at, labels[i+1].at-apart)
	}
	var b strings.Builder
	for _, l := range labels {
		fmt.Fprintf(&b, `<text class="name s%d" x="%g" y="%.1f">%s</text>`, l.class, marginLeft+plotWidth+8, l.at, template.HTMLEscapeString(lines[l.class-1].Name))
	}
	return b.String()
}
