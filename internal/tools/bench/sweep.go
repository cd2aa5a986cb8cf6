package bench

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/chronik-io/chronik/internal/tools/bench/stats"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

// sweepable are the flags that a sweep can vary.
var sweepable = []string{"concurrency", "clients", "rate", "message-size", "partitions", "replication-factor", "acks", "compression", "linger", "batch-bytes", "max-in-flight", "keys",
	"transaction-records", "max-outstanding", "consumers"}

// Sweep contains runs that differ in one parameter, with the kind BenchSweep.
type Sweep struct {
	Parameter string       `json:"parameter"`
	Points    []SweepPoint `json:"points"`

	err error // the first failure of a run
}

// SweepPoint contains the runs with one value of the parameter, and their medians.
type SweepPoint struct {
	Value     string    `json:"value"`
	PerSecond float64   `json:"recordsPerSecond"`
	MiBPerS   float64   `json:"mibPerSecond"`
	P50Ms     float64   `json:"p50Ms"`
	P99Ms     float64   `json:"p99Ms"`
	P999Ms    float64   `json:"p999Ms"`
	Failed    int64     `json:"failed"`
	Errors    []string  `json:"errors,omitempty"` // of runs without a report
	Runs      []*Report `json:"runs"`
}

func newSweepCommand(app *cli.App) *cobra.Command {
	rounds := 1
	cmd := &cobra.Command{
		Use: "sweep PARAMETER=VALUE,...", Short: "Run the same load with several values of a parameter",
		Long: `Run the same load with several values of a parameter, and show how throughput and latency depend on it.

All other flags are those of a single run. Parameters: ` + strings.Join(sweepable, ", ") + `.`,
		Example: `  chronik-bench sweep concurrency=1,8,64,512
  chronik-bench sweep message-size=100,1KiB,10KiB,100KiB --duration 10s --rounds 3 --save sizes.html
  chronik-bench sweep rate=1000,5000,20000,50000 --mode e2e`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) != 1 || !strings.Contains(args[0], "=") {
				return cli.Usagef("sweep takes one parameter with its values").WithNext("%s concurrency=1,8,64", cmd.CommandPath())
			}
			return nil
		},
		ValidArgsFunction: func(_ *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
			var names []string
			for _, name := range sweepable {
				names = append(names, name+"=")
			}
			if len(args) > 0 {
				names = nil
			}
			return names, cobra.ShellCompDirectiveNoFileComp | cobra.ShellCompDirectiveNoSpace
		},
	}
	o := newOptions(cmd, []cli.Format{textFormat, cli.JSON, cli.YAML, cli.CSV, htmlFormat, benchFormat})
	cmd.Flags().IntVar(&rounds, "rounds", 1, "run all values this many times, in turn, and report medians")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		cmd.Flags().Visit(func(f *pflag.Flag) { o.given[f.Name] = true })
		name, values, _ := strings.Cut(args[0], "=")
		runs, err := o.variants(cmd.Flags(), name, strings.Split(values, ","))
		if err != nil {
			return err
		}
		if rounds < 1 {
			return cli.Usagef("--rounds %d: must be at least 1", rounds)
		}
		s, err := sweep(cmd.Context(), app, name, strings.Split(values, ","), runs, rounds)
		if err != nil {
			return err
		}
		if err := s.write(app.Out, o.out.Format, app.OutStyle()); err != nil {
			return err
		}
		if err := save(s, o.Save); err != nil {
			return err
		}
		return s.err
	}
	return cmd
}

// variants returns the options of a run for each value of a flag. It checks all of them before anything runs.
func (o *Options) variants(flags *pflag.FlagSet, name string, values []string) ([]*Options, error) {
	switch {
	case !slices.Contains(sweepable, name):
		e := cli.Usagef("%s cannot be varied; the parameters are %s", name, strings.Join(sweepable, ", "))
		if s := cli.Nearest(name, sweepable); s != "" {
			return nil, e.WithNext("chronik-bench sweep %s=%s", s, strings.Join(values, ","))
		}
		return nil, e
	case o.Mode == modeRebalance:
		return nil, cli.Usagef("a sweep shows throughput and latency, which --mode rebalance does not measure")
	case o.given[name]:
		return nil, cli.Usagef("--%s and the values of the sweep exclude each other", name)
	case o.Topic != "" && (name == "partitions" || name == "replication-factor"):
		return nil, cli.Usagef("%s cannot be varied with --topic, because each value needs a new topic", name).WithNext("leave out --topic")
	case name == "keys" && !o.Keyed:
		return nil, cli.Usagef("keys has no effect without --keyed")
	case name == "transaction-records" && o.Mode != modeTransactions:
		return nil, cli.Usagef("transaction-records has no effect without --mode transactions")
	}
	var out []*Options
	for _, value := range values {
		if err := flags.Set(name, value); err != nil {
			return nil, &cli.Error{Code: cli.ExitUsage, What: "sweep", Err: cli.FlagError(err)}
		}
		variant := *o
		variant.given = maps.Clone(o.given)
		variant.given[name] = true
		if err := variant.complete(); err != nil {
			return nil, err
		}
		if name == "max-outstanding" && variant.model() == modelClosed {
			return nil, cli.Usagef("max-outstanding has no effect without --rate or --async")
		}
		out = append(out, &variant)
	}
	return out, nil
}

// sweep runs all variants in turn. Every second round is in reverse order, so that a change of the machine does not look like an effect of the
// parameter. It fails if the first run does; later failures are part of the result.
func sweep(ctx context.Context, app *cli.App, name string, values []string, variants []*Options, rounds int) (*Sweep, error) {
	s := &Sweep{Parameter: name, Points: make([]SweepPoint, len(values))}
	for i, v := range values {
		s.Points[i] = SweepPoint{Value: v, Runs: []*Report{}}
	}
	for n := 0; n < rounds*len(values) && ctx.Err() == nil; n++ {
		i := n % len(values)
		if n/len(values)%2 == 1 {
			i = len(values) - 1 - i
		}
		app.Hintf("run %d of %d: %s %s", n+1, rounds*len(values), name, values[i])
		rep, err := execute(ctx, app, variants[i])
		if err != nil && n == 0 {
			return nil, err
		}
		p := &s.Points[i]
		if err != nil {
			p.Errors = append(p.Errors, err.Error())
		} else {
			p.Runs = append(p.Runs, rep)
			err = rep.exit()
		}
		if s.err == nil {
			s.err = err
		}
	}
	for i := range s.Points {
		s.Points[i].summarize()
	}
	return s, nil
}

// summarize sets the medians of the runs.
func (p *SweepPoint) summarize() {
	median := func(of func(*Report) float64) float64 {
		var v []float64
		for _, r := range p.Runs {
			v = append(v, of(r))
		}
		return stats.Median(v)
	}
	latency := func(of func(*Latency) float64) float64 {
		return median(func(r *Report) float64 { return r.Latency.or0(of) })
	}
	p.PerSecond = median(func(r *Report) float64 { return r.Result.PerSecond })
	p.MiBPerS = median(func(r *Report) float64 { return r.Result.MiBPerS })
	p.P50Ms = latency(func(l *Latency) float64 { return l.P50Ms })
	p.P99Ms = latency(func(l *Latency) float64 { return l.P99Ms })
	p.P999Ms = latency(func(l *Latency) float64 { return l.P999Ms })
	for _, r := range p.Runs {
		p.Failed += r.Result.Failed
	}
}

// write writes the sweep in a format.
func (s *Sweep) write(w io.Writer, f cli.Format, st cli.Style) error {
	switch f {
	case htmlFormat:
		return s.page().write(w)
	case benchFormat:
		for _, p := range s.Points {
			for _, r := range p.Runs {
				if err := r.writeBench(w, s.Parameter, p.Value); err != nil {
					return err
				}
			}
		}
		return nil
	}
	return cli.Write(w, f, st, cli.View{Kind: "BenchSweep", Doc: s, Table: s.numbers(), Text: s.writeText})
}

func (s *Sweep) numbers() *cli.Grid {
	g := &cli.Grid{}
	for _, title := range []string{s.Parameter, "per_second", "mib_per_second", "p50_ms", "p99_ms", "p99.9_ms", "failed", "runs"} {
		g.Columns = append(g.Columns, cli.Column{Title: title})
	}
	for _, p := range s.Points {
		g.Add(p.Value, p.PerSecond, p.MiBPerS, p.P50Ms, p.P99Ms, p.P999Ms, p.Failed, len(p.Runs))
	}
	return g
}

func (s *Sweep) grid() *cli.Grid {
	g := &cli.Grid{Columns: []cli.Column{{Title: strings.ToUpper(s.Parameter), Right: true}, {Title: "PER SECOND", Right: true}, {Title: "MiB/s", Right: true}, {Title: "P50", Right: true},
		{Title: "P99", Right: true}, {Title: "P99.9", Right: true}, {Title: "FAILED", Right: true}, {Title: "NOTES"}}}
	for _, p := range s.Points {
		notes := slices.Clone(p.Errors)
		for _, r := range p.Runs {
			for _, v := range r.Verdicts {
				if v.Bad && !slices.Contains(notes, v.Text) {
					notes = append(notes, v.Text)
				}
			}
		}
		g.Add(p.Value, cli.Count(int64(p.PerSecond)), fmt.Sprintf("%.1f", p.MiBPerS), msText(p.P50Ms), msText(p.P99Ms), msText(p.P999Ms), cli.Count(p.Failed), strings.Join(notes, "; "))
	}
	return g
}

// first returns the first report. There is one, because a sweep ends if its first run fails.
func (s *Sweep) first() *Report {
	for _, p := range s.Points {
		if len(p.Runs) > 0 {
			return p.Runs[0]
		}
	}
	return &Report{}
}

func (s *Sweep) writeText(w io.Writer, st cli.Style) error {
	r := s.first()
	if _, err := fmt.Fprintf(w, "%s   %s\n%s\n%s\n\n", st.Bold("chronik-bench sweep "+s.Parameter), r.Load.kind(), st.Dim(r.Load.describeRecords()), st.Dim(r.Environment.describe())); err != nil {
		return err
	}
	return s.grid().Write(w, st, false)
}

func (s *Sweep) page() *page {
	r := s.first()
	line := func(name string, of func(SweepPoint) float64) series {
		l := series{Name: name}
		for i, p := range s.Points {
			l.Points = append(l.Points, [2]float64{float64(i), of(p)})
		}
		return l
	}
	x := axis{Label: func(v float64) string { return s.Points[int(v+0.5)].Value }}
	for i := range s.Points {
		x.Ticks = append(x.Ticks, float64(i))
	}
	return &page{Title: "chronik-bench sweep " + s.Parameter, Subtitle: append([]string{r.Load.kind(), r.Load.describeRecords(), r.Started.Format(dateFormat)}, strings.Split(r.Environment.describe(), "\n")...),
		Charts: []chart{
			{Title: "Throughput, " + r.Load.unit() + "/s", X: x, Y: axis{Label: rounded}, Series: []series{line("", func(p SweepPoint) float64 { return p.PerSecond })}},
			{Title: "Latency", X: x, Y: axis{Log: true, Label: msText}, Series: []series{line("p50", func(p SweepPoint) float64 { return p.P50Ms }),
				line("p99", func(p SweepPoint) float64 { return p.P99Ms }), line("p99.9", func(p SweepPoint) float64 { return p.P999Ms })}},
		},
		Tables: []table{{"Medians", s.grid()}}}
}
