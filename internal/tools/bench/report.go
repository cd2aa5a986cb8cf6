package bench

import (
	"fmt"
	"math"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"github.com/chronik-io/chronik/internal/tools/cli"
)

// Thresholds of the verdicts.
const (
	saturatedShare = 0.85 // share of the machine's cores that this process used
	unsteadyShift  = 0.10 // relative difference between the halves of the measured time
	unsteadySpread = 0.25 // standard deviation of the rows divided by their mean
)

// Names of the verdicts.
const (
	verdictClient    = "client"
	verdictSteady    = "steady"
	verdictCluster   = "cluster"
	verdictIntegrity = "integrity"
	verdictFailover  = "failover"
	verdictGroup     = "group"
	verdictMachine   = "machine"
)

// Report is the result of a run, with the kind BenchReport.
type Report struct {
	Started     time.Time    `json:"started"`
	Load        Load         `json:"load"`
	Result      Result       `json:"result"`
	Latency     *Latency     `json:"latency,omitempty"`     // from the intended start; mode e2e: until consumed
	Service     *Latency     `json:"service,omitempty"`     // open loop: from the real start
	ScheduleLag *Latency     `json:"scheduleLag,omitempty"` // open loop: from the intended to the real start
	Acknowledge *Latency     `json:"acknowledge,omitempty"` // mode e2e: until acknowledged
	Operations  []Operation  `json:"operations,omitempty"`
	Failover    *Failover    `json:"failover,omitempty"` // mode failover
	Consumed    *Consumed    `json:"consumed,omitempty"` // mode mixed
	Integrity   Integrity    `json:"integrity"`
	Verdicts    []Verdict    `json:"verdicts"`
	Usage       usageBetween `json:"usage"`
	Rows        []Row        `json:"intervals"`
	Environment Environment  `json:"environment"`
	Rounds      int          `json:"rounds,omitempty"` // mode consume: number of times the whole topic was read
	Interrupted bool         `json:"interrupted"`
	// Distribution contains the latency by percentile, in ascending order. Each step halves the records above it.
	Distribution []Percentile `json:"distribution,omitempty"`
	Group        *Group       `json:"group,omitempty"`     // mode queue, and mode consume with a group
	Rebalance    *Rebalance   `json:"rebalance,omitempty"` // mode rebalance
	Machine      *Machine     `json:"machine,omitempty"`
	// LoadStarted is the time from which the intervals count, so that concurrent runs can be aligned.
	LoadStarted time.Time `json:"loadStarted,omitzero"`

	histograms []byte // of all intervals, as a log; nil unless it is written
	failedAcks int64
	verifyErr  error
	unhealthy  string     // problems of the cluster, if records failed
	ended      *cli.Error // why the run has failed regardless of its measurements, or nil
}

// Load describes the load, with its model first.
type Load struct {
	Model       string  `json:"model"`
	Mode        string  `json:"mode"`
	Concurrency int     `json:"concurrency,omitempty"`
	RatePerS    float64 `json:"ratePerSecond,omitempty"`
	Outstanding int     `json:"maxOutstanding,omitempty"`
	Clients     int     `json:"clients"`
	Topic       string  `json:"topic,omitempty"`
	Partitions  int     `json:"partitions,omitempty"`
	Replicas    int     `json:"replicas,omitempty"`
	MessageSize int64   `json:"messageSize"`
	Acks        string  `json:"acks"`
	Idempotent  bool    `json:"idempotent"`
	Compression string  `json:"compression"`
	Payload     string  `json:"payload"`
	Keyed       bool    `json:"keyed"`
	LingerMs    float64 `json:"lingerMs"`
	WarmupS     float64 `json:"warmupSeconds"`
	DurationS   float64 `json:"durationSeconds"`
	Messages    int64   `json:"messages,omitempty"`
	// TransactionRecords is the number of records in each transaction (mode transactions).
	TransactionRecords int `json:"transactionRecords,omitempty"`
	// AlterTopics is the number of topics that each request changes, if it is more than one (mode metadata).
	AlterTopics int  `json:"alterTopics,omitempty"`
	Forwarded   bool `json:"forwarded,omitempty"` // mode metadata: all requests went to one node that is not the controller
	FanOut      bool `json:"fanOut,omitempty"`    // mode consume: every client read all partitions
	// GroupProtocol is the type of the run's group, if it has one, and Consumers the number of its members.
	GroupProtocol string `json:"groupProtocol,omitempty"`
	Consumers     int    `json:"consumers,omitempty"`
}

func newLoad(o *Options) Load {
	l := Load{Model: o.model(), Mode: o.Mode, Clients: o.Clients, MessageSize: int64(o.size), Acks: o.Acks, Idempotent: o.idempotent(), Compression: o.Compression,
		Payload: o.Payload, Keyed: o.Keyed, LingerMs: float64(o.Linger) / 1e6, WarmupS: o.Warmup.Seconds(), DurationS: o.Duration.Seconds(), Messages: o.Messages}
	if o.Mode == modeTransactions {
		l.TransactionRecords = o.TransactionRecords
	}
	if o.AlterTopics > 1 {
		l.AlterTopics = o.AlterTopics
	}
	l.Forwarded, l.FanOut = o.Forwarded, o.FanOut
	if o.Protocol != "" {
		l.GroupProtocol, l.Consumers = string(o.Protocol), o.Consumers
	}
	switch l.Model {
	case modelClosed:
		l.Concurrency = o.Concurrency
	case modelOpen:
		l.RatePerS, l.Outstanding = o.Rate, o.Outstanding
	case modelAsync:
		l.Outstanding = o.Outstanding
	}
	return l
}

// Result contains the throughput.
type Result struct {
	Seconds    float64 `json:"seconds"`
	Records    int64   `json:"records"` // successes that ended within the measured time
	Late       int64   `json:"late"`    // ended later; only in the latencies
	Discarded  int64   `json:"discarded"`
	Failed     int64   `json:"failed"`
	Overflow   int64   `json:"overflow"`
	PerSecond  float64 `json:"recordsPerSecond"`
	MiBPerS    float64 `json:"mibPerSecond"`
	ErrorsText string  `json:"errors,omitempty"`
}

// Latency summarizes a histogram in milliseconds.
type Latency struct {
	Count  int64   `json:"count"`
	MeanMs float64 `json:"meanMs"`
	MinMs  float64 `json:"minMs"`
	P50Ms  float64 `json:"p50Ms"`
	P90Ms  float64 `json:"p90Ms"`
	P99Ms  float64 `json:"p99Ms"`
	P999Ms float64 `json:"p999Ms"`
	P9999  float64 `json:"p9999Ms"`
	MaxMs  float64 `json:"maxMs"`
}

// or0 returns a figure of the latency, or 0 if none was measured.
func (l *Latency) or0(pick func(*Latency) float64) float64 {
	if l == nil {
		return 0
	}
	return pick(l)
}

// Percentile is a point of a latency distribution.
type Percentile struct {
	Percentile float64 `json:"percentile"`
	Ms         float64 `json:"ms"`
}

// Operation contains the results of one kind of request in the modes metadata and transactions.
type Operation struct {
	Name      string   `json:"name"`
	PerSecond float64  `json:"perSecond"`
	Latency   *Latency `json:"latency"`
}

// Verdict is a statement on how far the figures can be trusted.
type Verdict struct {
	Name string `json:"name"`
	Bad  bool   `json:"bad"`
	Text string `json:"text"`
}

func newLatency(h *hdrhistogram.Histogram) *Latency {
	if h == nil || h.TotalCount() == 0 {
		return nil
	}
	return &Latency{Count: h.TotalCount(), MeanMs: h.Mean() / 1e6, MinMs: ms(h.Min()), P50Ms: ms(h.ValueAtPercentile(50)), P90Ms: ms(h.ValueAtPercentile(90)),
		P99Ms: ms(h.ValueAtPercentile(99)), P999Ms: ms(h.ValueAtPercentile(99.9)), P9999: ms(h.ValueAtPercentile(99.99)), MaxMs: ms(h.Max())}
}

// measure sets the figures of the load.
func (rep *Report) measure(r *run, s *sampler, u usageBetween) {
	t := s.total
	seconds := math.Max(0, float64(r.window.end.Load()-r.window.start.Load())/1e9)
	rep.Result = Result{Seconds: seconds, Records: t.done, Late: t.late, Discarded: t.discard, Failed: t.failed + rep.failedAcks, Overflow: t.overflow, ErrorsText: r.explainErrors()}
	if seconds > 0 {
		rep.Result.PerSecond = float64(t.done) / seconds
		rep.Result.MiBPerS = float64(t.bytes) / seconds / (1 << 20)
	}
	rep.Latency = newLatency(t.response)
	if rep.Latency != nil {
		for _, b := range t.response.CumulativeDistribution() {
			rep.Distribution = append(rep.Distribution, Percentile{b.Quantile, ms(b.ValueAt)})
		}
	}
	if t.service != nil {
		rep.Service, rep.ScheduleLag = newLatency(t.service), newLatency(t.lag)
	}
	for i, op := range rep.Operations {
		if op.Latency != nil && seconds > 0 {
			rep.Operations[i].PerSecond = float64(op.Latency.Count) / seconds
		}
	}
	rep.Rows, rep.Usage = s.rows, u
	rep.LoadStarted = r.clock.base.Add(time.Duration(s.begin)).UTC()
	rep.histograms = s.log.bytes()
}

// conclude adds the verdicts.
func (rep *Report) conclude(o *Options) {
	rep.judgeLoad(o)
	rep.Verdicts = append(rep.Verdicts, rep.Machine.verdict(rep.Usage.Cores))
}

// judgeLoad sets the verdicts on the client, the cluster and the records.
func (rep *Report) judgeLoad(o *Options) {
	rep.Verdicts = []Verdict{rep.saturation()}
	switch o.Mode {
	case modeFailover: // throughput is not expected to be steady
		rep.Verdicts = append(rep.Verdicts, rep.Failover.verdict())
	case modeRebalance:
		rep.Verdicts = append(rep.Verdicts, rep.Rebalance.verdict(rep.Load, o.Fault != ""))
	default:
		rep.Verdicts = append(rep.Verdicts, rep.steadyThroughput())
	}
	if rep.unhealthy != "" {
		rep.Verdicts = append(rep.Verdicts, Verdict{verdictCluster, true, "UNHEALTHY CLUSTER: " + rep.unhealthy})
	}
	if rep.ended != nil {
		rep.Verdicts = append(rep.Verdicts, Verdict{verdictCluster, true, "ENDED EARLY: " + rep.ended.Error()})
	}
	if countsRequests(o.Mode) || o.Mode == modeTransactions {
		return
	}
	i := rep.Integrity
	switch {
	case rep.verifyErr != nil:
		rep.Verdicts = append(rep.Verdicts, Verdict{verdictIntegrity, true, "NOT READ BACK: " + rep.verifyErr.Error()})
	case i.Verified && i.bad():
		rep.Verdicts = append(rep.Verdicts, Verdict{verdictIntegrity, true, fmt.Sprintf("RECORDS DAMAGED: lost %d, duplicated %d, reordered %d, corrupt %d of %s read", i.Lost, i.Duplicated, i.Reordered, i.Corrupt, cli.Count(i.Read))})
	case i.Verified:
		rep.Verdicts = append(rep.Verdicts, Verdict{verdictIntegrity, false, fmt.Sprintf("%s records read back: lost 0, duplicated 0, reordered 0, corrupt 0", cli.Count(i.Read)) + i.compaction()})
	case rep.Group != nil:
		rep.Verdicts = append(rep.Verdicts, Verdict{verdictIntegrity, true, "NOT VERIFIED: the run ended before the group had received all records"})
	default:
		rep.Verdicts = append(rep.Verdicts, Verdict{verdictIntegrity, false, "not read back; every acknowledgement had an offset above the one before (--verify reads everything)"})
	}
}

// saturation returns the verdict on whether the client, not the cluster, limited the load.
func (rep *Report) saturation() Verdict {
	u := rep.Usage
	share := u.ClientCores / float64(max(1, u.Cores))
	text := fmt.Sprintf("this client used %.2f of %d cores", u.ClientCores, u.Cores)
	if u.MachineCores >= 0 {
		text += fmt.Sprintf(", the machine %.2f", u.MachineCores)
	}
	if share >= saturatedShare {
		return Verdict{verdictClient, true, "SATURATED CLIENT: " + text + "; the cluster may be faster than this"}
	}
	if lag := rep.ScheduleLag; lag != nil && rep.Latency != nil && rep.Service != nil && lag.P99Ms > 1 && lag.P99Ms > rep.Service.P99Ms {
		return Verdict{verdictClient, true, fmt.Sprintf("SATURATED CLIENT: records were sent late by %s (p99), more than they took (%s)", msText(lag.P99Ms), msText(rep.Service.P99Ms))}
	}
	if u.MachineCores >= 0 && u.MachineCores/float64(max(1, u.Cores)) >= 0.95 {
		text += ": all cores are busy, so client and brokers slow each other down if they share this machine"
	}
	return Verdict{verdictClient, false, text}
}

// steadyThroughput returns the verdict on whether the throughput was constant. It compares the halves of the measured time and the spread of the
// rows.
func (rep *Report) steadyThroughput() Verdict {
	var v []float64
	for _, r := range rep.wholeRows() {
		v = append(v, r.PerSecond)
	}
	if len(v) < 4 {
		return Verdict{verdictSteady, false, "too short to tell whether it was steady"}
	}
	first, second, all := mean(v[:len(v)/2]), mean(v[len(v)/2:]), mean(v)
	var sq float64
	for _, x := range v {
		sq += (x - all) * (x - all)
	}
	spread := math.Sqrt(sq/float64(len(v))) / math.Max(all, 1e-9)
	shift := (second - first) / math.Max(first, 1e-9)
	text := fmt.Sprintf("second half %+.1f %%, spread %.1f %%", shift*100, spread*100)
	if first == 0 && second > 0 {
		text = fmt.Sprintf("nothing in the first half, spread %.1f %%", spread*100)
	}
	if math.Abs(shift) > unsteadyShift || spread > unsteadySpread {
		return Verdict{verdictSteady, true, "NOT STEADY: " + text + "; run longer, or find out what changed"}
	}
	return Verdict{verdictSteady, false, "steady: " + text}
}

// wholeRows returns the rows of whole intervals within the measured time.
func (rep *Report) wholeRows() []Row {
	var rows []Row
	for _, r := range rep.Rows {
		if r.Phase == phaseMeasured && r.EndS >= rep.Load.WarmupS+0.5 {
			rows = append(rows, r)
		}
	}
	if len(rows) > 2 { // the first row may contain a part of the warm-up, the last one a part of an interval
		rows = rows[1 : len(rows)-1]
	}
	return rows
}

func mean(v []float64) float64 {
	var s float64
	for _, x := range v {
		s += x
	}
	return s / float64(max(1, len(v)))
}

// broken reports whether acknowledged records are lost or damaged, the cluster did not recover from a fault, or a group misbehaved.
func (rep *Report) broken() bool {
	return rep.damaged() || rep.Failover != nil && rep.Failover.RecoveredMs < 0 || rep.verdictIsBad(verdictGroup)
}

func (rep *Report) damaged() bool {
	return rep.Integrity.Verified && rep.Integrity.bad() || rep.Consumed != nil && rep.Consumed.Lost+rep.Consumed.Corrupt > 0 ||
		rep.Rebalance != nil && rep.Rebalance.TwoOwners > 0
}

// exit returns the error of a finished run, or nil if it succeeded.
func (rep *Report) exit() error {
	switch {
	case rep.damaged():
		return cli.SilentExit(cli.ExitFailed)
	case rep.Interrupted:
		return cli.SilentExit(cli.ExitInterrupted)
	case rep.verifyErr != nil:
		return rep.verifyErr
	case rep.ended != nil:
		return rep.ended
	case rep.Result.Records+rep.Result.Late == 0 && rep.Rebalance == nil:
		e := &cli.Error{Code: cli.ExitFailed, What: "nothing was measured", Err: causeOf(rep.Result.ErrorsText)}
		if rep.Result.ErrorsText == "" && rep.Result.Discarded > 0 {
			e.What += ": everything was in the warm-up"
			return e.WithNext("--warmup 0, or a longer --duration")
		}
		return e
	case rep.broken():
		return cli.SilentExit(cli.ExitNo)
	case rep.Result.Failed > 0:
		return cli.SilentExit(cli.ExitPartial)
	}
	return nil
}

func causeOf(text string) error {
	if text == "" {
		return nil
	}
	return fmt.Errorf("%s", text)
}
