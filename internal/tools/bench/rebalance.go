package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

const (
	// rebalanceFaultAfter is the default time between a stable group and the fault.
	rebalanceFaultAfter = 2 * time.Second
	// connecting is the number of members that connect, or leave, at a time.
	connecting = 32
)

// Rebalance is the result of mode rebalance, as the members saw it.
type Rebalance struct {
	Group     string  `json:"group"`
	StableMs  float64 `json:"stableMs"`  // from the first join; -1 if the group did not become stable
	TwoOwners int     `json:"twoOwners"` // how often a member got a partition that another one had; always 0 in a share group
	Revoked   int     `json:"revoked"`   // partitions that members gave up before the group was stable
	Retries   int64   `json:"retries"`   // requests that failed and were repeated
	Pause     *Pause  `json:"pause,omitempty"`
}

// Pause is what the members of a stable group noticed of a fault of their coordinator.
type Pause struct {
	Fault     string  `json:"fault"`
	Node      int32   `json:"node"`
	PauseMs   float64 `json:"pauseMs"`   // the longest time in which a member had no successful commit or heartbeat, since the fault
	BeforeMs  float64 `json:"beforeMs"`  // the same before the fault, for comparison
	Changed   int     `json:"changed"`   // members whose partitions changed since the fault, even if they got them back
	Recovered bool    `json:"recovered"` // every member had a successful heartbeat, and commit, that it sent after the fault
}

// rebalance is the load of mode rebalance: members that join at the same time, and fetch nothing.
type rebalance struct {
	run     *run
	topicID [16]byte
	members []*member
	wg      sync.WaitGroup
	fault   fault
	retries atomic.Int64
	view    *groupView
}

func newRebalance(r *run) *rebalance {
	return &rebalance{run: r, view: newGroupView(r.o.Protocol, r.o.Consumers, r.partitions, newRecorder(&r.window, false))}
}

// completeRebalance checks the flags of the fault.
func (o *Options) completeRebalance() error {
	if o.Repair != "" && o.Fault == "" {
		return cli.Usagef("--repair needs --fault")
	}
	o.FaultAfter, o.RepairAfter = cmp.Or(o.FaultAfter, min(rebalanceFaultAfter, o.Duration/3)), cmp.Or(o.RepairAfter, o.Duration/3)
	if o.FaultAfter < 0 || o.FaultAfter >= o.Duration || o.RepairAfter < 0 {
		return cli.Usagef("--fault-after %s and --repair-after %s: must be within --duration %s", o.FaultAfter, o.RepairAfter, o.Duration)
	}
	return nil
}

// connect opens a client for each member, with a connection to the coordinator. The clients load no partitions, so they need little memory.
func (b *rebalance) connect(ctx context.Context) error {
	r := b.run
	ctx, cancel := context.WithTimeout(ctx, max(r.app.Timeout, joinTimeout))
	defer cancel()
	topics, err := r.meta.RequireTopics(ctx, r.topic)
	if err != nil {
		return err
	}
	b.topicID = topics[r.topic].ID
	for i := range r.o.Consumers {
		kc, err := r.meta.With(kgo.WithHooks(r.contact), kgo.RequestRetries(0))
		if err != nil {
			return err
		}
		b.members = append(b.members, newMember(b, i, kc))
	}
	err = b.each(func(m *member) error { return retryWhile(ctx, mayRetry, func() error { return m.connect(ctx) }) })
	if err != nil {
		return metaclient.Explain("reach the coordinator of group "+r.groupName(), err)
	}
	return nil
}

// each calls a function for all members, some at a time, and returns one of the errors.
func (b *rebalance) each(do func(*member) error) error {
	var wg sync.WaitGroup
	errs, slots := make([]error, len(b.members)), make(chan struct{}, connecting)
	for i, m := range b.members {
		slots <- struct{}{}
		wg.Go(func() { errs[i] = do(m); <-slots })
	}
	wg.Wait()
	return cmp.Or(errs...)
}

// close makes the members leave.
func (b *rebalance) close() {
	bound := b.run.app.Timeout
	if b.run.ended() != nil {
		bound = min(bound, giveUp)
	}
	ctx, cancel := context.WithTimeout(context.Background(), bound)
	defer cancel()
	_ = b.each(func(m *member) error { // if a member cannot leave, deleting the group fails and says so
		defer m.kafka.Close()
		return retryWhile(ctx, mayRetry, func() error { return m.leave(ctx) })
	})
}

func (r *run) rebalanceActivity(ctx context.Context) (activity, error) {
	b := r.rebalance
	r.recorders = []*recorder{b.view.recorder}
	members, cancel := context.WithCancel(context.Background())
	var begin int64
	return activity{
		begin: func() {
			begin = r.clock.now()
			for _, m := range b.members {
				b.wg.Go(func() { m.live(members) })
			}
		},
		wait: func() error {
			if r.await(b.view.stable) && r.o.Fault != "" {
				b.fault.wg.Go(func() { b.damage(ctx) })
				r.await(b.view.moved)
			}
			r.window.end.Store(min(r.window.end.Load(), r.clock.now()))
			r.stopped.stop()
			cancel()
			b.wg.Wait()
			b.fault.wg.Wait()
			return nil
		},
		report: func(rep *Report) {
			rep.Rebalance = b.view.result(begin, r.window.end.Load())
			rep.Rebalance.Group, rep.Rebalance.Retries = r.groupName(), b.retries.Load()
			if p := rep.Rebalance.Pause; p != nil {
				p.Fault = r.o.Fault
			}
		},
	}, nil
}

// await waits until a channel is closed. It returns false if the load has ended before.
func (r *run) await(event <-chan struct{}) bool {
	select {
	case <-event:
		return true
	case <-r.stopped.ch:
		return false
	}
}

// damage runs the fault command for the coordinator of the stable group.
func (b *rebalance) damage(ctx context.Context) {
	r := b.run
	if !r.sleepUntil(r.clock.now() + int64(r.o.FaultAfter)) {
		return
	}
	tctx, cancel := r.app.WithTimeout(ctx)
	defer cancel()
	node, address, err := findCoordinator(tctx, r.meta.Kafka(), r.groupName())
	if err != nil {
		r.abort(&cli.Error{Code: metaclient.Code(err), What: "find the node for --fault", Err: errors.New(metaclient.Cause(err))})
		return
	}
	b.fault.begun.Store(r.clock.now())
	b.view.faulted(node, &b.fault)
	r.inject(ctx, &b.fault, node, address)
}

// failed reports whether the group did not become stable, or did not recover from the fault.
func (b *Rebalance) failed() bool { return b.StableMs < 0 || b.Pause != nil && !b.Pause.Recovered }

// verdict states whether the group behaved. fault says whether there should have been one.
func (b *Rebalance) verdict(l Load, fault bool) Verdict {
	switch {
	case b.TwoOwners > 0:
		return Verdict{verdictGroup, true, fmt.Sprintf("TWO OWNERS: %s given to a member while another one had them", cli.Plural(b.TwoOwners, "partition"))}
	case b.StableMs < 0:
		return Verdict{verdictGroup, true, "NOT STABLE: the members did not reach an even assignment within --duration"}
	case fault && b.Pause == nil:
		return Verdict{verdictGroup, true, "NO FAULT: the load ended before it"}
	case b.failed():
		return Verdict{verdictGroup, true, "NOT RECOVERED: a member had no successful heartbeat or commit after the fault"}
	case l.GroupProtocol == string(metaclient.ShareGroup):
		return Verdict{verdictGroup, false, "every partition has a member"}
	}
	return Verdict{verdictGroup, false, "no partition had two owners"}
}

func (b *Rebalance) writeText(w *strings.Builder, st cli.Style) {
	fmt.Fprintf(w, "%-12s %s   %s\n", "stable after", st.Bold(msText(b.StableMs)),
		st.Dim(fmt.Sprintf("(%s revoked, %s repeated)", cli.Plural(b.Revoked, "partition"), cli.Plural(int(b.Retries), "request"))))
	if p := b.Pause; p != nil {
		fmt.Fprintf(w, "%-12s %s   %s\n", "fault", cli.Printable(p.Fault), st.Dim(fmt.Sprintf("(node %d was the coordinator)", p.Node)))
		fmt.Fprintf(w, "%-12s %s   %s\n", "pause", st.Bold(msText(p.PauseMs)+" without a successful commit or heartbeat of a member"),
			st.Dim("(before the fault at most "+msText(p.BeforeMs)+")"))
		fmt.Fprintf(w, "%-12s the partitions of %s changed\n", "", cli.Plural(p.Changed, "member"))
	}
}

// rebalanceMetrics returns the figures that compare takes from runs of mode rebalance.
func rebalanceMetrics() []metric {
	return []metric{
		{"stable", "ms", true, func(r *Report) float64 { return cmp.Or(r.Rebalance, &Rebalance{}).StableMs }, nil},
		{"pause", "ms", true, func(r *Report) float64 { return cmp.Or(cmp.Or(r.Rebalance, &Rebalance{}).Pause, &Pause{}).PauseMs }, nil},
	}
}
