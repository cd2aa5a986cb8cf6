package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// failoverRate is the default rate of mode failover in records per second: high enough to measure gaps of all partitions,
// and low enough for a cluster of two nodes.
const failoverRate = 1000

// Failover is the result of mode failover. Times are in milliseconds since the fault command was started.
type Failover struct {
	Fault          string  `json:"fault"`
	Node           int32   `json:"node"`               // led the most partitions; passed to the command in its environment
	Led            int     `json:"led"`                // partitions that it led
	AtS            float64 `json:"atSeconds"`          // since the load began
	GapMs          float64 `json:"gapMs"`              // the longest time in which a partition acknowledged nothing, since the fault
	GapPartition   int     `json:"gapPartition"`       // the partition
	GapFromMs      float64 `json:"gapFromMs"`          // its start
	SilenceMs      float64 `json:"silenceMs"`          // the longest time in which no partition acknowledged anything, since the fault
	BeforeMs       float64 `json:"beforeMs"`           // the longest gap of a partition before the fault, for comparison
	RecoveredMs    float64 `json:"recoveredMs"`        // until every partition had acknowledged a record sent after the command; -1 if one did not
	RepairMs       float64 `json:"repairMs,omitempty"` // when the repair command was started
	FirstErrorMs   float64 `json:"firstErrorMs"`       // -1 if no record failed
	FirstErrorText string  `json:"firstError,omitempty"`
}

// gap is a time without an acknowledgement, in nanoseconds since the start of the run.
type gap struct{ from, to int64 }

func (g gap) length() int64 { return g.to - g.from }

// gaps measures the time between acknowledgements. Only the goroutine that finishes the records uses it, until the load has ended.
type gaps struct {
	fault      *fault
	from       int64 // start of the measured time; gaps before that are those of the connections
	all        gap   // the longest one of all partitions together since the fault
	latest     int64 // acknowledgement of any partition
	partitions []partitionGaps
	firstError int64
	errorText  string
}

type partitionGaps struct {
	latest    int64 // last acknowledgement
	before    gap   // the longest one before the fault
	since     gap   // the longest one since
	recovered int64 // when a record was acknowledged that was sent after the fault
}

func newGaps(f *fault, partitions int, from int64) *gaps {
	return &gaps{fault: f, from: from, partitions: make([]partitionGaps, partitions)}
}

// acked records that a partition has acknowledged a record.
func (g *gaps) acked(partition int32, sent, at int64) {
	p := &g.partitions[partition]
	g.close(p, at)
	if done := g.fault.done.Load(); done > 0 && sent >= done && p.recovered == 0 {
		p.recovered = at
	}
}

// close ends the gap of a partition, and that of all partitions.
func (g *gaps) close(p *partitionGaps, at int64) {
	longest, own := &p.before, gap{p.latest, at}
	if begun := g.fault.begun.Load(); begun > 0 && at > begun {
		longest, own.from = &p.since, max(own.from, g.from)
		if all := (gap{g.latest, at}); all.length() > g.all.length() {
			g.all = all
		}
	}
	if own.from >= g.from && own.length() > longest.length() {
		*longest = own
	}
	p.latest, g.latest = max(p.latest, at), max(g.latest, at)
}

// failed records that a record was not acknowledged.
func (g *gaps) failed(cause string, at int64) {
	if begun := g.fault.begun.Load(); g.firstError == 0 && begun > 0 && at > begun {
		g.firstError, g.errorText = at, cause
	}
}

// report fills in the measured times. Partitions that did not acknowledge anything until the end of the load have a gap until then.
func (g *gaps) report(r *Failover, end int64) {
	begun := g.fault.begun.Load()
	since := func(at int64) float64 { return ms(at - begun) }
	r.FirstErrorMs, r.FirstErrorText = -1, g.errorText
	if g.firstError > 0 {
		r.FirstErrorMs = since(g.firstError)
	}
	for i := range g.partitions {
		p := &g.partitions[i]
		if p.latest < end {
			g.close(p, end)
		}
		r.BeforeMs = max(r.BeforeMs, ms(p.before.length()))
		if length := ms(p.since.length()); length > r.GapMs {
			r.GapMs, r.GapPartition, r.GapFromMs = length, i, since(p.since.from)
		}
		switch {
		case p.recovered == 0:
			r.RecoveredMs = -1
		case r.RecoveredMs >= 0:
			r.RecoveredMs = max(r.RecoveredMs, since(p.recovered))
		}
	}
	r.SilenceMs = ms(g.all.length())
}

// verdict states whether the cluster recovered. f is nil if the load ended before the fault.
func (f *Failover) verdict() Verdict {
	switch {
	case f == nil:
		return Verdict{verdictFailover, true, "NO FAULT: the load ended before it"}
	case f.RecoveredMs < 0:
		return Verdict{verdictFailover, true, "NOT RECOVERED: a partition acknowledged no record that was sent after the fault"}
	case f.RepairMs > 0 && f.RecoveredMs > f.RepairMs:
		return Verdict{verdictFailover, true, "ONLY AFTER --repair: the times may be those of the repair, or of the client's timeouts"}
	}
	return Verdict{verdictFailover, false, "every partition acknowledged new records " + msText(f.RecoveredMs) + " after the fault"}
}

// writeText writes the times as lines of the report.
func (f *Failover) writeText(b *strings.Builder, st cli.Style) {
	fmt.Fprintf(b, "%-12s %s   %s\n", "fault", cli.Printable(f.Fault), st.Dim(fmt.Sprintf("(at %.1fs; node %d led %s)", f.AtS, f.Node, cli.Plural(f.Led, "partition"))))
	began := "with the fault"
	if f.GapFromMs > 0 {
		began = msText(f.GapFromMs) + " after the fault"
	}
	fmt.Fprintf(b, "%-12s %s   %s\n", "longest gap", st.Bold(msText(f.GapMs)+" without an acknowledgement of partition "+strconv.Itoa(f.GapPartition)),
		st.Dim(fmt.Sprintf("(began %s; before the fault at most %s)", began, msText(f.BeforeMs))))
	fmt.Fprintf(b, "%-12s %s without an acknowledgement of any partition\n", "", msText(f.SilenceMs))
	text := "none"
	if f.FirstErrorMs >= 0 {
		text = fmt.Sprintf("%s after the fault: %s", msText(f.FirstErrorMs), cli.Printable(f.FirstErrorText))
	}
	fmt.Fprintf(b, "%-12s %s\n", "first error", text)
}

// fault runs the commands that damage and repair the cluster. The times are 0 until then.
type fault struct {
	begun, done atomic.Int64
	wg          sync.WaitGroup
	result      Failover // read after wg
}

// completeFailover configures one client to write to all partitions in turn at a fixed rate, so that each has a gap of
// its own.
func (o *Options) completeFailover() error {
	switch {
	case o.Fault == "":
		return cli.Usagef("--mode failover needs --fault, a command that kills or pauses a node").WithNext(`--fault 'ssh node$CHRONIK_BENCH_NODE systemctl kill -s KILL chronik'`)
	case o.given["concurrency"] || o.Async:
		return cli.Usagef("--mode failover is an open loop, because a closed one stops with the first partition").WithNext("--rate %d", failoverRate)
	case o.Clients > 1:
		return cli.Usagef("--mode failover measures one client")
	case o.Messages > 0:
		return cli.Usagef("--mode failover ends after --duration, not after --messages")
	case o.Acks == "0":
		return cli.Usagef("--mode failover needs acknowledgements: --acks all or 1")
	}
	if o.Rate == 0 {
		o.Rate = failoverRate
	}
	if o.FaultAfter == 0 {
		o.FaultAfter = o.Duration / 3
	}
	if o.RepairAfter == 0 {
		o.RepairAfter = o.Duration / 3
	}
	if o.FaultAfter < 0 || o.FaultAfter >= o.Duration {
		return cli.Usagef("--fault-after %s: must be within --duration %s", o.FaultAfter, o.Duration)
	}
	if o.Repair != "" && (o.RepairAfter < 0 || o.FaultAfter+o.RepairAfter >= o.Duration) {
		return cli.Usagef("--fault-after %s and --repair-after %s: must end before --duration %s", o.FaultAfter, o.RepairAfter, o.Duration)
	}
	o.Verify = true
	return nil
}

func (r *run) failoverActivity(ctx context.Context) (activity, error) {
	if r.o.Keyed && r.o.Keys < r.partitions {
		return activity{}, cli.Usagef("--keys %d: --mode failover needs a key for each of the %d partitions", r.o.Keys, r.partitions).
			WithNext("--keys %d", r.partitions)
	}
	a, err := r.produceActivity()
	if err != nil {
		return a, err
	}
	f := &fault{}
	g := newGaps(f, r.partitions, r.window.start.Load())
	r.producers[0].gaps = g
	load := a
	a.begin = func() {
		load.begin()
		f.wg.Go(func() { r.damage(ctx, f) })
	}
	a.wait = func() error {
		err := load.wait()
		f.wg.Wait()
		return err
	}
	a.report = func(rep *Report) {
		load.report(rep)
		if f.begun.Load() > 0 {
			rep.Failover = &f.result
			g.report(rep.Failover, r.window.end.Load())
		}
	}
	return a, nil
}

// damage runs the fault command and later the repair command, even after Ctrl-C. A command that fails ends the run.
func (r *run) damage(ctx context.Context, f *fault) {
	at := r.window.start.Load() + int64(r.o.FaultAfter)
	if !r.sleepUntil(at) {
		return
	}
	leader, led, address, err := r.busiestLeader(ctx)
	if err != nil {
		r.abort(&cli.Error{Code: metaclient.Code(err), What: "find the node for --fault", Err: err})
		return
	}
	begun := r.clock.now()
	f.result = Failover{Fault: r.o.Fault, Node: leader, Led: led, AtS: float64(begun-r.window.start.Load())/1e9 + r.o.Warmup.Seconds()}
	f.begun.Store(begun)
	r.inject(ctx, f, leader, address)
}

// inject runs the commands of a fault that has begun, for a node.
func (r *run) inject(ctx context.Context, f *fault, node int32, address string) {
	env := []string{fmt.Sprintf("CHRONIK_BENCH_NODE=%d", node), "CHRONIK_BENCH_ADDRESS=" + address}
	if err := runCommand(ctx, r.o.Fault, env, r.stopped.ch); err != nil {
		r.abort(&cli.Error{Code: cli.ExitFailed, What: "--fault", Err: err})
	} else {
		f.done.Store(r.clock.now())
	}
	if r.o.Repair == "" {
		return
	}
	r.sleepUntil(r.clock.now() + int64(r.o.RepairAfter)) // if the load ends before, the cluster is still repaired
	f.result.RepairMs = ms(r.clock.now() - f.begun.Load())
	switch err := runCommand(context.WithoutCancel(ctx), r.o.Repair, env, r.stopped.ch); {
	case errors.Is(err, errStillRunning): // it may be the node itself
		r.app.Hintf("--repair: %v", err)
	case err != nil:
		r.abort(&cli.Error{Code: cli.ExitFailed, What: "--repair", Err: err})
	}
}

// sleepUntil waits until a time of the run's clock. It returns false if the load has ended before.
func (r *run) sleepUntil(at int64) bool {
	select {
	case <-r.stopped.ch:
		return false
	case <-time.After(time.Duration(at - r.clock.now())):
		return true
	}
}

// busiestLeader returns the broker that leads most partitions of the topic, and how many.
func (r *run) busiestLeader(ctx context.Context) (id int32, led int, address string, err error) {
	ctx, cancel := r.app.WithTimeout(ctx)
	defer cancel()
	m, err := r.meta.Admin().Metadata(ctx, r.topic)
	if err != nil {
		return 0, 0, "", err
	}
	leads := map[int32]int{}
	for _, p := range m.Topics[r.topic].Partitions {
		leads[p.Leader]++
	}
	b := slices.MaxFunc(m.Brokers, func(a, b kadm.BrokerDetail) int {
		return cmp.Or(cmp.Compare(leads[a.NodeID], leads[b.NodeID]), cmp.Compare(b.NodeID, a.NodeID))
	})
	return b.NodeID, leads[b.NodeID], net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port))), nil
}

var errStillRunning = errors.New("the command has not ended and is left running")

// runCommand runs a shell command. Once stopped is closed, it waits for giveUp at most and then returns errStillRunning. Processes that
// it leaves in the background survive the tool, also when the user presses Ctrl-C.
func runCommand(ctx context.Context, command string, env []string, stopped <-chan struct{}) error {
	output, err := os.CreateTemp("", "chronik-bench-*") // a pipe would stay open as long as processes in the background
	if err != nil {
		return err
	}
	defer os.Remove(output.Name())
	defer output.Close() // first, because Windows removes no open file
	cmd := shellCommand(ctx, command)
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), env...), output, output
	ended := make(chan error, 1)
	go func() { ended <- cmd.Run() }()
	select {
	case err = <-ended:
	case <-stopped:
		select {
		case err = <-ended:
		case <-time.After(giveUp):
			return errStillRunning
		}
	}
	if err == nil {
		return nil
	}
	said := make([]byte, 300)
	n, _ := io.ReadFull(io.NewSectionReader(output, 0, int64(len(said))), said) // fewer bytes are not an error here
	if text := strings.TrimSpace(string(said[:n])); text != "" {
		return fmt.Errorf("%w: %s", err, text)
	}
	return err
}
