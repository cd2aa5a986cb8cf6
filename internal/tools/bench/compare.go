package bench

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/chronik-io/chronik/internal/tools/bench/stats"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

// significant is the p-value below which two sets differ.
const significant = 0.05

// The kinds of samples that a comparison is based on.
const (
	basisRuns      = "runs"      // one value per run
	basisIntervals = "intervals" // one value per interval, because there are too few runs
)

// Comparison is the result of comparing two sets of runs, with the kind BenchComparison.
type Comparison struct {
	Before  ComparedSet      `json:"before"`
	After   ComparedSet      `json:"after"`
	Basis   string           `json:"basis"`
	Metrics []ComparedMetric `json:"metrics"`
	Notes   []string         `json:"notes"` // what limits the conclusions
}

// ComparedSet describes one of the sets.
type ComparedSet struct {
	Name    string    `json:"name"`
	Runs    int       `json:"runs"`
	Server  string    `json:"server"`
	Started time.Time `json:"started"` // of the first run
	Broken  int       `json:"broken"`  // runs that lost or damaged records, or did not recover from a fault
	Failed  int       `json:"failed"`  // runs with failed records, and those that ended early or could not be read back
	Load    Load      `json:"load"`
}

// ComparedMetric contains the medians of both sets and how much they differ.
type ComparedMetric struct {
	Name   string  `json:"name"`
	Unit   string  `json:"unit"`
	Before float64 `json:"before"`
	After  float64 `json:"after"`
	Change float64 `json:"change"` // relative: 0.1 is 10 % more
	// Interval contains the bounds of the 95 % confidence interval of the change. It is empty if there are too few values for one.
	Interval []float64 `json:"interval,omitempty"`
	P        float64   `json:"p"`
	Verdict  string    `json:"verdict"`

	lowerIsBetter bool
}

// Verdicts of a metric.
const (
	verdictBetter  = "better"
	verdictWorse   = "worse"
	verdictUnclear = "no clear difference"
	verdictTooFew  = "too few runs"
)

// metric is a figure of a run. ofRow is nil if intervals do not have it.
type metric struct {
	name, unit    string
	lowerIsBetter bool
	ofRun         func(*Report) float64
	ofRow         func(Row) float64
}

// metricsOf returns the figures that runs like this one have.
func metricsOf(r *Report) []metric {
	if r.Load.Mode == modeRebalance {
		return rebalanceMetrics()
	}
	all := []metric{{"throughput", r.Load.unit() + "/s", false, func(r *Report) float64 { return r.Result.PerSecond }, func(r Row) float64 { return r.PerSecond }}}
	if r.Latency != nil && r.Load.Model != modelAsync {
		of := func(pick func(*Latency) float64) func(*Report) float64 {
			return func(r *Report) float64 { return r.Latency.or0(pick) }
		}
		all = append(all,
			metric{"p50", "ms", true, of(func(l *Latency) float64 { return l.P50Ms }), func(r Row) float64 { return r.P50Ms }},
			metric{"p99", "ms", true, of(func(l *Latency) float64 { return l.P99Ms }), func(r Row) float64 { return r.P99Ms }},
			metric{"p99.9", "ms", true, of(func(l *Latency) float64 { return l.P999Ms }), func(r Row) float64 { return r.P999Ms }})
	}
	if r.Consumed != nil {
		all = append(all, metric{"consumed", "records/s", false, func(r *Report) float64 {
			if r.Consumed == nil {
				return 0
			}
			return r.Consumed.PerSecond
		}, nil})
	}
	if r.Failover != nil {
		of := func(pick func(*Failover) float64) func(*Report) float64 {
			return func(r *Report) float64 {
				if r.Failover == nil {
					return 0
				}
				return pick(r.Failover)
			}
		}
		all = append(all, metric{"longest gap", "ms", true, of(func(f *Failover) float64 { return f.GapMs }), nil},
			metric{"recovered", "ms", true, of(func(f *Failover) float64 { return f.RecoveredMs }), nil})
	}
	for i, op := range r.Operations {
		of := func(pick func(*Latency) float64) func(*Report) float64 {
			return func(r *Report) float64 {
				if i >= len(r.Operations) {
					return 0
				}
				return r.Operations[i].Latency.or0(pick)
			}
		}
		all = append(all, metric{op.Name + " p50", "ms", true, of(func(l *Latency) float64 { return l.P50Ms }), nil},
			metric{op.Name + " p99", "ms", true, of(func(l *Latency) float64 { return l.P99Ms }), nil})
	}
	return all
}

// values returns the values of a metric in a set.
func (s *resultSet) values(m metric, basis string) []float64 {
	var out []float64
	for _, r := range s.reports {
		if basis == basisRuns {
			out = append(out, m.ofRun(r))
			continue
		}
		for _, row := range r.wholeRows() {
			if v := m.ofRow(row); v > 0 {
				out = append(out, v)
			}
		}
	}
	return out
}

// compare compares two sets. It refuses loads whose figures mean different things.
func compare(before, after *resultSet) (*Comparison, error) {
	a, b := before.reports[0], after.reports[0]
	if a.Load.Mode != b.Load.Mode || a.Load.Model != b.Load.Model {
		return nil, cli.Failf("cannot compare %s with %s: their figures mean different things", a.Load.kind(), b.Load.kind()).
			WithNext("run both with the same --mode and load model")
	}
	c := &Comparison{Before: before.describe(), After: after.describe(), Basis: basisRuns, Notes: notes(before, after)}
	if !stats.Decidable(len(before.reports), len(after.reports)) {
		c.Basis = basisIntervals
		c.Notes = append([]string{"too few runs: intervals are compared, which do not show how much runs differ; make at least 4 runs of each"}, c.Notes...)
	}
	for _, m := range metricsOf(a) {
		if cm, ok := m.compare(before, after, c.Basis); ok {
			c.Metrics = append(c.Metrics, cm)
		}
	}
	if len(c.Metrics) == 0 {
		return nil, cli.Failf("the runs are too short to compare").WithNext("a longer --duration, or at least 4 runs of each")
	}
	return c, nil
}

// compare compares a figure of two sets. It returns false if a run does not have it.
func (m metric) compare(before, after *resultSet, basis string) (ComparedMetric, bool) {
	undecided := basis == basisIntervals && m.ofRow == nil
	if undecided {
		basis = basisRuns
	}
	x, y := before.values(m, basis), after.values(m, basis)
	if len(x) == 0 || len(y) == 0 || slices.Min(x) <= 0 || slices.Min(y) <= 0 {
		return ComparedMetric{}, false
	}
	change := stats.ChangeOf(x, y)
	c := ComparedMetric{Name: m.name, Unit: m.unit, Before: stats.Median(x), After: stats.Median(y), Change: change.Factor - 1, P: stats.MannWhitney(x, y),
		Verdict: verdictUnclear, lowerIsBetter: m.lowerIsBetter}
	if change.High > 0 {
		c.Interval = []float64{change.Low - 1, change.High - 1}
	}
	switch {
	case undecided:
		c.Verdict = verdictTooFew
	case c.P >= significant:
	case change.Factor > 1 == m.lowerIsBetter:
		c.Verdict = verdictWorse
	default:
		c.Verdict = verdictBetter
	}
	return c, true
}

// kind returns the mode and the load model, such as "produce (closed loop)".
func (l Load) kind() string {
	loop := " loop"
	if l.Model == modelAsync {
		loop = ""
	}
	return fmt.Sprintf("%s (%s%s)", l.Mode, l.Model, loop)
}

func (s *resultSet) describe() ComparedSet {
	first := s.reports[0]
	c := ComparedSet{Name: s.name, Runs: len(s.reports), Server: first.Environment.Server, Started: first.Started, Load: first.Load}
	for _, r := range s.reports {
		c.Broken += count(r.broken())
		c.Failed += count(r.failed())
	}
	return c
}

// notes lists what makes the comparison less meaningful than its numbers.
func notes(before, after *resultSet) []string {
	out := []string{}
	a, b := before.reports[0], after.reports[0]
	if d := a.Load.differences(b.Load); len(d) > 0 {
		out = append(out, "the loads differ: "+strings.Join(d, ", "))
	}
	if d := a.Environment.differences(b.Environment); len(d) > 0 {
		out = append(out, "the environments differ: "+strings.Join(d, ", "))
	}
	if len(before.reports) > 1 && len(after.reports) > 1 && (before.before(after) || after.before(before)) {
		out = append(out, "all runs of one set were before those of the other: alternate them, or a change of the machine looks like one of the cluster")
	}
	for _, s := range []*resultSet{before, after} {
		broken, failed, saturated, unsteady, disturbed := 0, 0, 0, 0, 0
		for _, r := range s.reports {
			broken += count(r.broken())
			failed += count(r.failed())
			saturated += count(r.verdictIsBad(verdictClient))
			unsteady += count(r.verdictIsBad(verdictSteady))
			disturbed += count(r.verdictIsBad(verdictMachine))
		}
		for _, n := range []struct {
			runs int
			text string
		}{{broken, "lost or damaged records, or did not recover from a fault"}, {failed, "had failures or did not finish"}, {saturated, "were limited by the client, not by the cluster"}, {unsteady, "were not steady"},
			{disturbed, "were disturbed by steal time or other programs"}} {
			if n.runs > 0 {
				out = append(out, fmt.Sprintf("%s: %d of %s %s", s.name, n.runs, cli.Plural(len(s.reports), "run"), n.text))
			}
		}
	}
	return out
}

func count(is bool) int {
	if is {
		return 1
	}
	return 0
}

// before reports whether all runs of s started before those of o.
func (s *resultSet) before(o *resultSet) bool {
	return s.reports[len(s.reports)-1].Started.Before(o.reports[0].Started)
}

// failed reports whether records failed, or the run did not do all that it should have.
func (rep *Report) failed() bool {
	unverified := rep.verdictIsBad(verdictIntegrity) && !rep.Integrity.Verified
	noFault := rep.Load.Mode == modeFailover && rep.Failover == nil
	return rep.Result.Failed > 0 || rep.Interrupted || rep.verdictIsBad(verdictCluster) || unverified || noFault
}

func (rep *Report) verdictIsBad(name string) bool {
	return slices.ContainsFunc(rep.Verdicts, func(v Verdict) bool { return v.Name == name && v.Bad })
}

func newCompareCommand(app *cli.App) *cobra.Command {
	out := &cli.Output{Formats: []cli.Format{cli.Table, cli.JSON, cli.YAML, cli.CSV}}
	var maxLoss float64
	cmd := &cobra.Command{
		Use: "compare BEFORE AFTER", Short: "Compare two sets of runs, with a significance test", Args: cobra.ExactArgs(2),
		Long: `Compare two sets of runs, with a significance test.

A set is a file with one or more reports in JSON (--save run.json), a directory of such files, or a quoted pattern
('old-*.json'). With at least 4 runs on each side, the Mann-Whitney U test decides whether the runs differ. With less it can only
compare the intervals of these runs. Runs with different modes or load models are refused.`,
		Example: `  chronik-bench compare old.json new.json
  chronik-bench compare old/ new/
  chronik-bench compare old/ new/ --max-loss 5   # exit code 10 if a figure is worse by more than 5 %`,
		RunE: func(cmd *cobra.Command, args []string) error {
			before, err := readResults(args[0])
			if err != nil {
				return err
			}
			after, err := readResults(args[1])
			if err != nil {
				return err
			}
			c, err := compare(before, after)
			if err != nil {
				return err
			}
			if err := app.Print(out, cli.View{Kind: "BenchComparison", Doc: c, Table: c.numbers(), Text: c.writeText}); err != nil {
				return err
			}
			if cmd.Flags().Changed("max-loss") {
				return c.exit(maxLoss / 100)
			}
			return nil
		},
	}
	cmd.Flags().Float64Var(&maxLoss, "max-loss", 0, "exit with 10 if a figure is significantly worse, by more than this `percentage`, or if a run of AFTER has failed")
	out.Register(cmd)
	return cmd
}

// exit returns an error with ExitNo if a figure is worse by more than maxLoss, or if a run of the second set is broken or has failed: then its
// speed does not matter. It fails if there are too few runs to decide.
func (c *Comparison) exit(maxLoss float64) error {
	if c.After.Broken+c.After.Failed > 0 {
		return cli.SilentExit(cli.ExitNo)
	}
	if c.Basis != basisRuns {
		return cli.Failf("too few runs for --max-loss: %d and %d", c.Before.Runs, c.After.Runs).WithNext("at least 4 runs of each")
	}
	for _, m := range c.Metrics {
		worse := m.Change
		if !m.lowerIsBetter {
			worse = -worse
		}
		if m.Verdict == verdictWorse && worse > maxLoss {
			return cli.SilentExit(cli.ExitNo)
		}
	}
	return nil
}
