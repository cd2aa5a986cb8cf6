package bench

import (
	"fmt"
	"io"
	"strings"
)

// writeBench writes the result as `go test -bench` does, so that benchstat can read it. Each operation of the modes metadata and transactions
// has a line of its own. The parameter of a sweep is added to the name with its value, unless the name always has it.
func (rep *Report) writeBench(w io.Writer, parameter, value string) error {
	var b strings.Builder
	os, arch, _ := strings.Cut(rep.Environment.OS, "/")
	fmt.Fprintf(&b, "goos: %s\ngoarch: %s\npkg: %s\ncpu: %s\n", os, arch, rep.Environment.Server, rep.Environment.CPU)
	l, r := rep.Load, rep.Result
	name := "Benchmark" + strings.ToUpper(l.Mode[:1]) + l.Mode[1:]
	settings := ""
	switch l.Model {
	case modelClosed:
		settings = fmt.Sprintf("/concurrency=%d", l.Concurrency)
	case modelOpen:
		settings = fmt.Sprintf("/rate=%g", l.RatePerS)
	default:
		settings = "/" + l.Model
	}
	if l.Mode != modeMetadata {
		settings += fmt.Sprintf("/size=%d/partitions=%d/acks=%s", l.MessageSize, l.Partitions, l.Acks)
	}
	if l.Consumers > 0 {
		settings += fmt.Sprintf("/group=%s/consumers=%d", l.GroupProtocol, l.Consumers)
	}
	if parameter != "" && !strings.Contains(settings, "/"+strings.TrimPrefix(parameter, "message-")+"=") {
		settings += "/" + parameter + "=" + value
	}
	line := func(name string, n int64, perSecond float64, latency *Latency) {
		if n == 0 || perSecond == 0 {
			return
		}
		fmt.Fprintf(&b, "%s%s-%d\t%d\t%.1f ns/op", name, settings, rep.Environment.GOMAXPROCS, n, 1e9/perSecond)
		if latency != nil {
			fmt.Fprintf(&b, "\t%.0f p50-ns\t%.0f p99-ns\t%.0f p99.9-ns", latency.P50Ms*1e6, latency.P99Ms*1e6, latency.P999Ms*1e6)
		}
	}
	line(name, r.Records, r.PerSecond, rep.Latency)
	if r.MiBPerS > 0 {
		fmt.Fprintf(&b, "\t%.2f MB/s", r.MiBPerS*(1<<20)/1e6)
	}
	if g := rep.Rebalance; g != nil && g.StableMs > 0 {
		fmt.Fprintf(&b, "\t%.0f stable-ns", g.StableMs*1e6)
		if g.Pause != nil {
			fmt.Fprintf(&b, "\t%.0f pause-ns", g.Pause.PauseMs*1e6)
		}
	}
	b.WriteString("\n")
	for _, op := range rep.Operations {
		if op.Latency != nil {
			line(name+"/"+op.Name, op.Latency.Count, op.PerSecond, op.Latency)
			b.WriteString("\n")
		}
	}
	_, err := io.WriteString(w, b.String())
	return err
}
