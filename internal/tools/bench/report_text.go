package bench

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/chronik-io/chronik/internal/tools/cli"
)

// writeText writes the report as plain text.
func (rep *Report) writeText(w io.Writer, st cli.Style) error {
	var b strings.Builder
	fmt.Fprintf(&b, "%s   %s\n", st.Bold("chronik-bench "+rep.Load.Mode), rep.Load.describe())
	b.WriteString(st.Dim(rep.Load.describeRecords()) + "\n")
	b.WriteString(st.Dim(rep.Environment.describe()) + "\n\n")
	if err := rep.rowGrid().Write(&b, st, false); err != nil {
		return err
	}
	b.WriteString("\n")
	rep.writeResult(&b, st)
	for _, v := range rep.Verdicts {
		mark := st.Good("● ")
		text := v.Text
		if v.Bad {
			mark, text = st.Bad("▲ "), st.Bad(v.Text)
		}
		fmt.Fprintf(&b, "%s%-10s %s\n", mark, v.Name, text)
	}
	if rep.Interrupted {
		b.WriteString(st.Warn("▲ interrupted: figures cover the time until the interruption") + "\n")
	}
	_, err := io.WriteString(w, b.String())
	return err
}

// describe returns the load model in words.
func (l Load) describe() string {
	clients := cli.Plural(l.Clients, "client")
	if l.Forwarded {
		clients += " of a node that is not the controller"
	}
	group := fmt.Sprintf("a %s group of %s", l.GroupProtocol, cli.Plural(l.Consumers, "member"))
	if l.Mode == modeQueue {
		clients += ", to " + group
	}
	switch {
	case l.Mode == modeRebalance:
		return group + ", who join at the same time"
	case l.Mode == modeConsume && l.Consumers > 0:
		return "every record once, as fast as possible, " + group
	case l.FanOut:
		return fmt.Sprintf("as fast as possible, %s, each with all partitions", clients)
	case l.Mode == modeConsume:
		return fmt.Sprintf("as fast as possible, %s", clients)
	case l.Model == modelOpen:
		return fmt.Sprintf("open loop: %s records/s, latency from the intended start, %s", cli.Rate(l.RatePerS), clients)
	case l.Model == modelAsync:
		return fmt.Sprintf("async: up to %s records outstanding, throughput only, %s", cli.Count(int64(l.Outstanding)), clients)
	}
	return fmt.Sprintf("closed loop: %d %s outstanding, %s", l.Concurrency, l.unit(), clients)
}

// countsRequests reports whether the figures of a mode are those of requests without records.
func countsRequests(mode string) bool { return mode == modeMetadata || mode == modeRebalance }

// unit returns what the figures count.
func (l Load) unit() string {
	switch {
	case countsRequests(l.Mode):
		return "requests"
	case l.Mode == modeTransactions:
		return "transactions"
	}
	return "records"
}

func (l Load) describeRecords() string {
	if l.AlterTopics > 0 {
		return cli.Plural(l.AlterTopics, "topic") + " in each request"
	}
	if l.Mode == modeMetadata && l.Topic != "" {
		return "topic " + l.Topic
	}
	if l.Mode == modeMetadata {
		return "a new topic for each round"
	}
	parts := []string{fmt.Sprintf("topic %s, %s, %s", l.Topic, cli.Plural(l.Partitions, "partition"), cli.Plural(l.Replicas, "replica")), cli.Bytes(l.MessageSize)}
	if l.Mode == modeRebalance {
		return parts[0]
	}
	if l.Mode == modeTransactions {
		parts = append(parts, cli.Plural(l.TransactionRecords, "record")+" in each transaction")
	}
	if l.Mode != modeConsume {
		keyed, idem := "unkeyed", "not idempotent"
		if l.Keyed {
			keyed = "keyed"
		}
		if l.Idempotent {
			idem = "idempotent"
		}
		parts = append(parts, keyed, "acks "+l.Acks, idem, "compression "+l.Compression)
		if l.LingerMs > 0 {
			parts = append(parts, fmt.Sprintf("linger %gms", l.LingerMs))
		}
	}
	return strings.Join(parts, " · ")
}

func (e Environment) describe() string {
	at := strings.Join(e.Bootstrap, ",")
	if e.Protocol != "" && e.Protocol != "PLAINTEXT" {
		at += " with " + e.Protocol
	}
	lines := []string{fmt.Sprintf("%s · %s at %s · rtt %s", orUnknown(e.Server), cli.Plural(e.Brokers, "broker"), at, msText(e.RTTMs)),
		fmt.Sprintf("client %s · %s · %d cores · %s · %s %s · %s", e.Tool, orUnknown(e.CPU), e.Cores, e.memory(), e.system(), e.Kernel, e.Go)}
	if c := changed(e.BrokerConfigs); c != "" {
		lines = append(lines, "broker settings: "+c)
	}
	if c := changed(e.TopicConfigs); c != "" {
		lines = append(lines, "topic settings: "+c)
	}
	return strings.Join(lines, "\n")
}

// notSettings are prefixes of settings that do not affect the figures: addresses, identities, internal topics. The JSON report contains
// all.
var notSettings = []string{"offsets.topic.", "transaction.state.log.", "share.coordinator.", "group.", "auto.create.", "num.partitions", "default.replication.factor", "broker.id", "sasl.", "cluster.id",
	"listeners", "advertised.listeners", "log.dirs", "log.dir", "node.id", "broker.id", "controller.quorum", "controller.listener", "process.roles", "listener.security",
	"inter.broker.listener", "broker.rack", "replica.selector"}

// affectsFigures reports whether a setting may affect the figures.
func affectsFigures(name string) bool {
	return !slices.ContainsFunc(notSettings, func(p string) bool { return strings.HasPrefix(name, p) })
}

func changed(m map[string]string) string {
	var out []string
	for _, k := range slices.Sorted(maps.Keys(m)) {
		if affectsFigures(k) {
			out = append(out, k+"="+m[k])
		}
	}
	return strings.Join(out, " ")
}

func orUnknown(s string) string {
	if s == "" {
		return "unknown"
	}
	return cli.Printable(s)
}

func (rep *Report) rowGrid() *cli.Grid {
	g := &cli.Grid{Empty: "no interval was completed", Columns: []cli.Column{{Title: "TIME", Right: true}, {Title: "PHASE"}, {Title: "PER SECOND", Right: true}, {Title: "MiB/s", Right: true},
		{Title: "P50", Right: true}, {Title: "P99", Right: true}, {Title: "P99.9", Right: true}, {Title: "MAX", Right: true}, {Title: "FAILED", Right: true}, {Title: "CLIENT CPU", Right: true}}}
	for _, r := range rep.Rows {
		rate, size := cli.Count(int64(r.PerSecond)), fmt.Sprintf("%.1f", r.MiBPerS)
		switch {
		case r.Phase == phaseDrain:
			rate, size = "-", "-"
		case countsRequests(rep.Load.Mode):
			size = "-"
		}
		g.Add(fmt.Sprintf("%.1fs", r.EndS), r.Phase, rate, size, msText(r.P50Ms), msText(r.P99Ms), msText(r.P999Ms), msText(r.MaxMs),
			cli.Count(r.Failed), fmt.Sprintf("%.2f", r.ClientCores))
	}
	return g
}

func (rep *Report) writeResult(b *strings.Builder, st cli.Style) {
	r := rep.Result
	rate := fmt.Sprintf("%s %s/s", cli.Count(int64(r.PerSecond)), rep.Load.unit())
	if !countsRequests(rep.Load.Mode) {
		rate += fmt.Sprintf("   %.1f MiB/s", r.MiBPerS)
	}
	fmt.Fprintf(b, "%-12s %s   %s\n", "throughput", st.Bold(rate), st.Dim(fmt.Sprintf("(%s in %.1fs; %s of the warm-up discarded, %s ended later)", cli.Count(r.Records), r.Seconds, cli.Count(r.Discarded), cli.Count(r.Late))))
	name := "latency"
	if rep.Load.Mode == modeEndToEnd || rep.Load.Mode == modeQueue {
		name = "end to end"
	}
	writeLatency(b, st, name, rep.Latency)
	writeLatency(b, st, "service", rep.Service)
	writeLatency(b, st, "sent late", rep.ScheduleLag)
	writeLatency(b, st, "acknowledge", rep.Acknowledge)
	for _, op := range rep.Operations {
		writeLatency(b, st, op.Name, op.Latency)
		if op.Latency != nil {
			fmt.Fprintf(b, "%-12s %s/s\n", "", cli.Count(int64(op.PerSecond)))
		}
	}
	if rep.Consumed != nil {
		rep.Consumed.writeText(b, st)
	}
	if rep.Failover != nil {
		rep.Failover.writeText(b, st)
	}
	if rep.Group != nil {
		rep.Group.writeText(b, st)
	}
	if rep.Rebalance != nil {
		rep.Rebalance.writeText(b, st)
	}
	if r.Failed > 0 {
		fmt.Fprintf(b, "%-12s %s\n", "failed", st.Bad(fmt.Sprintf("%s: %s", cli.Count(r.Failed), cli.Printable(r.ErrorsText))))
	}
	if r.Overflow > 0 {
		fmt.Fprintf(b, "%-12s %s\n", "overflow", st.Bad(fmt.Sprintf("%s samples above 10 minutes", cli.Count(r.Overflow))))
	}
	if rep.Usage.GCCycles > 0 {
		fmt.Fprintf(b, "%-12s %s\n", "client GC", st.Dim(fmt.Sprintf("%d cycles, longest pause %s", rep.Usage.GCCycles, msText(rep.Usage.GCPauseMaxMs))))
	}
	if i := rep.Integrity; i.Verified && i.Unacknowledged+i.Foreign > 0 {
		fmt.Fprintf(b, "%-12s %s\n", "also there", st.Dim(fmt.Sprintf("%s unacknowledged, %s of other runs", cli.Count(i.Unacknowledged), cli.Count(i.Foreign))))
	}
}

func writeLatency(b *strings.Builder, st cli.Style, name string, l *Latency) {
	if l == nil {
		return
	}
	fmt.Fprintf(b, "%-12s p50 %s  p90 %s  %s  p99.9 %s  p99.99 %s  max %s  mean %s\n", name, msText(l.P50Ms), msText(l.P90Ms), st.Bold("p99 "+msText(l.P99Ms)), msText(l.P999Ms), msText(l.P9999), msText(l.MaxMs), msText(l.MeanMs))
}

// msText formats milliseconds with three significant figures, or a dash if nothing was measured.
func msText(v float64) string {
	if v <= 0 {
		return "-"
	}
	return cli.Duration(time.Duration(v * float64(time.Millisecond)))
}

// system returns the name of the client's operating system.
func (e Environment) system() string {
	switch name, _, _ := strings.Cut(e.OS, "/"); name {
	case "darwin":
		return "Darwin"
	case "windows":
		return "Windows"
	}
	return "Linux"
}

func (e Environment) memory() string {
	if e.MemoryBytes == 0 {
		return "memory unknown"
	}
	return cli.Bytes(e.MemoryBytes)
}
