package torture

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

const (
	failWithin = 20 * time.Second // time for a process to end after a failed sync
	slowSync   = 20 * time.Millisecond
	longDelay  = 400 * time.Millisecond // in each direction
	distance   = 15 * time.Millisecond  // in each direction
	measureFor = 2 * time.Second        // for nodes to notice a new round trip time
)

// Tormentor injects faults into a cluster.
type Tormentor struct {
	cluster *testcluster.Cluster
	// leader and controller return the index of the node that is the current target, or -1 if it is unknown.
	leader, controller func(context.Context) int

	slowStops atomic.Int64
}

// exitSlow is the exit code of a server that could not stop gracefully in time. This is equivalent to a kill and loses nothing.
const exitSlow = 4

// stop ends a process with SIGTERM.
func (m *Tormentor) stop(s *testcluster.Server) error {
	err := s.Stop()
	if exit := (*exec.ExitError)(nil); errors.As(err, &exit) && exit.ExitCode() == exitSlow {
		m.slowStops.Add(1)
		return nil
	}
	return err
}

// Outcome describes an injected fault and its timing.
type Outcome struct {
	Fault   Fault
	Victims []int     // node indexes
	Peers   []int     // for a fault of some links of the victim: their other ends
	Began   time.Time // start of the damage
	Healing time.Time // end of the damage: SIGCONT, process start, or network repair
	Healed  time.Time // all processes are ready again

	hold func() error // returns when the damage is to end
}

// Majority reports whether a majority of the nodes was undamaged.
func (o *Outcome) Majority() bool {
	switch o.Fault.Damage {
	case Roll, RollKill:
		return true
	case Reset:
		return false
	}
	return len(o.Victims) == 1
}

// Do waits for f.Before, injects the fault, holds it, and ends it. It returns when all processes are ready and the network is repaired.
func (m *Tormentor) Do(ctx context.Context, f Fault) (*Outcome, error) {
	pause.For(ctx, f.Before)
	out := &Outcome{Fault: f, Victims: m.victims(ctx, &f)}
	out.hold = func() error { pause.For(ctx, f.Hold); return nil }
	if f.Damage == Bridge {
		out.Peers = []int{m.otherFounder(&f, out.Victims[0])}
	}
	return out, m.inject(ctx, out, m.damage)
}

// otherFounder returns the founder at the other end of a link that is cut.
func (m *Tormentor) otherFounder(f *Fault, victim int) int {
	n := len(m.cluster.Nodes)
	return (victim + 1 + int(f.Pick/7%uint64(n-1))) % n
}

// inject runs damage, which begins, holds and ends a fault, and notes its times.
func (m *Tormentor) inject(ctx context.Context, out *Outcome, damage func(context.Context, *Outcome) error) error {
	out.Began = time.Now()
	err := damage(ctx, out)
	out.Healed = time.Now()
	if out.Healing.IsZero() {
		out.Healing = out.Healed
	}
	return errors.Join(err, ctx.Err())
}

// held waits until the damage is to end.
func (o *Outcome) held() error {
	err := o.hold()
	o.Healing = time.Now()
	return err
}

// node returns a founder, or the node that joins and leaves.
func (m *Tormentor) node(index int) *testcluster.Server { return m.cluster.Proxied()[index] }

func (m *Tormentor) damage(ctx context.Context, out *Outcome) error {
	f := &out.Fault
	switch f.Damage {
	case Roll, RollKill:
		return m.roll(ctx, out)
	case Isolate, CutOut, CutIn, CutWAL, CutRaft, Bridge, Reset, HalfOpen, Delay, LongDelay, Firewall, Walled, CutFollowers:
		defer m.cluster.Net.Heal()
		m.network(out)
		return out.held()
	case DiskError:
		return m.failSync(out)
	case SlowDisk, CrawlingDisk, HungDisk:
		return m.delaySyncs(out)
	case KillDistant:
		defer m.cluster.Net.Heal()
		m.spread()
		pause.For(ctx, measureFor)
		out.Began = time.Now()
	}
	err := m.each(out, func(v int) error { return m.hit(f.Damage, m.node(v)) })
	err = errors.Join(err, out.held())
	return errors.Join(err, m.each(out, func(v int) error { return m.heal(f, m.node(v)) }))
}

func (m *Tormentor) hit(d Damage, s *testcluster.Server) error {
	switch d {
	case Kill, KillInStart, KillDistant, MoveKilled:
		s.Kill()
	case Pause, PauseThenKill:
		return s.Pause()
	case Terminate, Move:
		return m.stop(s)
	case DiskFull:
		return fill(s.Dir)
	}
	return nil
}

func (m *Tormentor) heal(f *Fault, s *testcluster.Server) error {
	switch f.Damage {
	case Pause:
		return s.Cont()
	case DiskFull:
		if err := unfill(s.Dir); err != nil || !removedWhileFull(s.Log()) && !admittedWhileFull(s.Log()) {
			return err
		}
		s.Kill()
	case PauseThenKill:
		s.Kill()
	case KillInStart:
		early := time.AfterFunc(time.Duration(f.Pick%200)*time.Millisecond, s.Kill)
		if err := s.TryRestart(); err == nil && early.Stop() {
			return nil // it was already ready
		}
		s.Kill()
	}
	return s.TryRestart()
}

// removedWhileFull reports whether a node's log ends with a stop because it was removed from the cluster and had no space to record that.
// No node that serves the cluster may stop because its disk is full.
func removedWhileFull(log string) bool {
	_, fatal, _ := strings.Cut(log[max(0, strings.LastIndex(log, "msg=started")):], "fatal error, stopping immediately")
	fatal, _, _ = strings.Cut(fatal, "\n")
	return strings.Contains(fatal, "founding.json") && strings.Contains(fatal, syscall.ENOSPC.Error())
}

// admittedWhileFull reports whether a node's log ends with a start that failed because it was admitted while its new disk had no space.
func admittedWhileFull(log string) bool {
	_, admitted, _ := strings.Cut(log[max(0, strings.LastIndex(log, "msg=started")):], `msg="cluster adopted"`)
	_, failure, _ := strings.Cut(admitted, "\nchronik-server: ")
	return strings.Contains(failure, syscall.ENOSPC.Error())
}

// roll restarts all nodes, one after the other.
func (m *Tormentor) roll(ctx context.Context, out *Outcome) error {
	for _, v := range out.Victims {
		s := m.cluster.Nodes[v]
		if out.Fault.Damage == RollKill {
			s.Kill()
		} else if err := m.stop(s); err != nil {
			return fmt.Errorf("stop node %d: %w", v+1, err)
		}
		if err := s.TryRestart(); err != nil {
			return fmt.Errorf("start node %d: %w", v+1, err)
		}
		pause.For(ctx, out.Fault.Hold)
	}
	return nil
}

// network damages the connections between nodes.
func (m *Tormentor) network(out *Outcome) {
	n, f := m.cluster.Net, &out.Fault
	for _, v := range out.Victims {
		for o := range m.cluster.Proxied() {
			if o == v || out.Peers != nil && !slices.Contains(out.Peers, o) {
				continue
			}
			switch f.Damage {
			case Isolate, Bridge, CutFollowers:
				n.Cut(v, o)
				n.Cut(o, v)
			case CutOut:
				n.Cut(v, o)
			case CutIn:
				n.Cut(o, v)
			case CutWAL:
				n.Cut(v, o, testcluster.WALPort)
				n.Cut(o, v, testcluster.WALPort)
			case CutRaft:
				n.Cut(v, o, testcluster.RaftPort)
				n.Cut(o, v, testcluster.RaftPort)
			case Firewall, Walled:
				n.Firewall(o, v)
			case LongDelay:
				n.Delay(v, o, longDelay)
				n.Delay(o, v, longDelay)
			case Reset:
				n.Reset(v, o)
			case HalfOpen:
				n.HalfOpen(v, o)
			case Delay:
				by := time.Duration(5+f.Pick%150) * time.Millisecond
				n.Delay(v, o, by)
				n.Delay(o, v, by)
			}
		}
	}
}

// spread delays the traffic between all nodes.
func (m *Tormentor) spread() {
	nodes := len(m.cluster.Proxied())
	for from := range nodes {
		for to := range nodes {
			m.cluster.Net.Delay(from, to, distance)
		}
	}
}

// delaySyncs slows down the disk of one node.
func (m *Tormentor) delaySyncs(out *Outcome) error {
	by := map[Damage]time.Duration{SlowDisk: slowSync, CrawlingDisk: time.Second, HungDisk: testcluster.Hang}[out.Fault.Damage]
	t, err := m.node(out.Victims[0]).DelaySyncs(by)
	if err != nil {
		return err
	}
	defer t.Detach()
	out.Began = time.Now()
	return out.held()
}

// failSync makes a sync of one node fail, which must end its process.
func (m *Tormentor) failSync(out *Outcome) error {
	s := m.node(out.Victims[0])
	t, err := s.FailSync()
	if err != nil {
		return err
	}
	defer t.Detach()
	select {
	case <-s.Exited():
	case <-time.After(failWithin):
		return fmt.Errorf("node %d runs %v after its sync has failed", out.Victims[0]+1, failWithin)
	}
	t.Detach()
	return errors.Join(out.held(), s.TryRestart())
}

func (m *Tormentor) each(out *Outcome, do func(node int) error) error {
	errs := make([]error, len(out.Victims))
	var wg sync.WaitGroup
	for i, v := range out.Victims {
		wg.Go(func() {
			if err := do(v); err != nil {
				errs[i] = fmt.Errorf("node %d: %w", v+1, err)
			}
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}

// victims returns the nodes that the fault affects.
func (m *Tormentor) victims(ctx context.Context, f *Fault) []int {
	n := len(m.cluster.Nodes)
	first := int(f.Pick % uint64(n))
	who := -1
	switch f.Target {
	case Leader, Two:
		who = m.leader(ctx)
	case Controller:
		who = m.controller(ctx)
	}
	if who >= 0 {
		first = who
	}
	count := 1
	switch f.Target {
	case Two:
		count = 2
	case All:
		count = n
	}
	step := 1 + int(f.Pick/3%uint64(n-1)) // n is prime, so that every node is reached
	var all []int
	for i := range count {
		all = append(all, (first+i*step)%n)
	}
	return all
}
