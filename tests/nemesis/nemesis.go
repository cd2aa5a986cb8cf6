package nemesis

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

// Nemesis injects faults into a cluster.
type Nemesis struct {
	cluster *testcluster.Cluster
	// controller returns the index of the node that leads now, or -1 if no node reports that it does.
	controller  func(context.Context) int
	incarnation []atomic.Int64 // by node
}

// New returns a Nemesis for a running cluster.
func New(c *testcluster.Cluster, controller func(context.Context) int) *Nemesis {
	return &Nemesis{cluster: c, controller: controller, incarnation: make([]atomic.Int64, len(c.Nodes))}
}

// Incarnation returns a number that changes before a node's process ends. Operations within one incarnation used the same process.
func (n *Nemesis) Incarnation(node int) int64 { return n.incarnation[node].Load() }

// Outcome describes an injected fault.
type Outcome struct {
	Fault   Fault
	Victims []int     // indexes of the affected nodes
	Began   time.Time // time of the first signal
	Healing time.Time // time of SIGCONT or of the restart
	Healed  time.Time // time at which all processes were ready
	// Majority reports whether the unaffected nodes were a majority.
	Majority bool
}

// Do waits for f.Before, injects the fault, holds it, and heals it. It returns when all processes are ready again.
func (n *Nemesis) Do(ctx context.Context, f Fault) (*Outcome, error) {
	if err := pause.For(ctx, f.Before); err != nil {
		return nil, err
	}
	out := &Outcome{Fault: f, Victims: n.victims(ctx, &f)}
	out.Majority = len(n.cluster.Nodes)-len(out.Victims) > len(n.cluster.Nodes)/2
	out.Began = time.Now()
	var errs []error
	for i, v := range out.Victims { // suspend these nodes first, because the kills below wait for processes to exit
		if f.damage(i) == Pause || f.damage(i) == PauseThenKill {
			errs = append(errs, n.cluster.Nodes[v].Pause())
		}
	}
	errs = append(errs, n.each(out, func(i, v int) error {
		switch f.damage(i) {
		case Kill, KillInStart:
			n.kill(v)
		case Terminate:
			n.incarnation[v].Add(1)
			if err := n.cluster.Nodes[v].Stop(); err != nil {
				return fmt.Errorf("stop node %d: %w", v+1, err)
			}
		}
		return nil
	}))
	if err := pause.For(ctx, f.Hold); err != nil {
		errs = append(errs, err)
	}
	out.Healing = time.Now()
	errs = append(errs, n.each(out, func(i, v int) error { return n.heal(v, f.damage(i), f.Pick) }))
	out.Healed = time.Now()
	return out, errors.Join(errs...)
}

func (n *Nemesis) heal(node int, d Damage, pick uint64) error {
	s := n.cluster.Nodes[node]
	switch d {
	case Pause:
		return s.Cont()
	case PauseThenKill:
		n.kill(node)
	case KillInStart:
		early := time.AfterFunc(time.Duration(pick%120)*time.Millisecond, func() { n.kill(node) })
		if err := s.TryRestart(); err == nil && early.Stop() {
			return nil // it was ready before the second kill
		}
		n.kill(node) // the timer may have fired before there was a process
	}
	if err := s.TryRestart(); err != nil {
		return fmt.Errorf("start node %d: %w", node+1, err)
	}
	return nil
}

func (n *Nemesis) kill(node int) {
	n.incarnation[node].Add(1)
	n.cluster.Nodes[node].Kill()
}

func (n *Nemesis) each(out *Outcome, do func(i, node int) error) error {
	errs := make([]error, len(out.Victims))
	var wg sync.WaitGroup
	for i, v := range out.Victims {
		wg.Go(func() { errs[i] = do(i, v) })
	}
	wg.Wait()
	return errors.Join(errs...)
}

// victims chooses the affected nodes. If there is no controller, another node takes its place.
func (n *Nemesis) victims(ctx context.Context, f *Fault) []int {
	count := len(n.cluster.Nodes)
	leader := n.controller(ctx)
	if leader < 0 {
		leader = int(f.Pick % uint64(count))
	}
	var followers []int
	for i := range count {
		if i != leader {
			followers = append(followers, i)
		}
	}
	at := f.Pick % uint64(len(followers))
	one := followers[at]
	other := followers[(at+1)%uint64(len(followers))]
	switch f.Target {
	case Controller:
		return []int{leader}
	case Follower:
		return []int{one}
	case Two:
		return []int{leader, one}
	case TwoFollowers:
		return []int{one, other}
	}
	return append([]int{leader}, followers...)
}
