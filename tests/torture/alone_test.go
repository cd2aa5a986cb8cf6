package torture

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/chronik-io/chronik/internal/testkit/stopwatch"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
	"github.com/chronik-io/chronik/internal/tools/health"
)

// This file checks availability: a fault hits a cluster that is whole, and lasts until the cluster serves in spite of it.

const (
	promised   = 10 * time.Second // the longest outage after a single fault
	lastWithin = time.Minute      // the same on a busy machine, and the time for the status to name the fault
	waitOneIn  = 4                // of the nodes that must prove to be well; the others are restarted, which is quicker (H8)
)

// alone injects a fault into a cluster that is whole, and ends it.
func (r *run) alone(ctx context.Context, f Fault) (*Outcome, error) {
	if err := r.operator.finish(ctx, false); err != nil {
		return nil, err
	}
	out := &Outcome{Fault: f}
	if err := r.aim(ctx, out); err != nil {
		return nil, err
	}
	out.hold = func() error {
		if len(out.Victims) > 1 {
			return nil
		}
		return r.awaitService(ctx, out)
	}
	damage := r.tormentor.damage
	switch f.Damage {
	case Move, MoveKilled:
		damage = r.move
	case Replace:
		damage = r.replaceMachine
	}
	if err := r.tormentor.inject(ctx, out, damage); err != nil {
		return nil, fmt.Errorf("%s: %w", victims(out), err)
	}
	if (stalls(f.Damage) || slows(f.Damage)) && f.Pick/11%waitOneIn != 0 {
		return out, r.restart(out.Victims[0])
	}
	return out, nil
}

// stalls reports whether a node that still sends heartbeats must lose its leaderships (H4, H5).
func stalls(d Damage) bool { return d == HungDisk || d == Firewall || d == Walled }

// slows reports whether a node must leave the ISRs of the partitions that it follows (H7).
func slows(d Damage) bool { return d == CrawlingDisk || d == LongDelay }

func (r *run) restart(node int) error {
	s := r.tormentor.node(node)
	if err := r.tormentor.stop(s); err != nil {
		return fmt.Errorf("stop node %d: %w", node+1, err)
	}
	if err := s.TryRestart(); err != nil {
		return fmt.Errorf("start node %d: %w", node+1, err)
	}
	return nil
}

// awaitStatus returns the first status that meets a condition.
func (r *run) awaitStatus(ctx context.Context, what string, met func(*health.Status) bool) (s *health.Status, err error) {
	err = until(ctx, "wait for "+what, func(ctx context.Context) error {
		if s, err = r.operator.c.Status(ctx); err == nil && !met(s) {
			return fmt.Errorf("%s\n%+v", testcluster.Describe(s), mainPartitions(s))
		}
		return err
	})
	return s, err
}

// awaitWhole waits until the cluster is healthy, and all partitions acknowledge.
func (r *run) awaitWhole(ctx context.Context) (*health.Status, error) {
	ctx, cancel := context.WithTimeout(ctx, fullWithin)
	defer cancel()
	if err := r.awaitAcks(ctx); err != nil {
		return nil, err
	}
	return r.awaitStatus(ctx, "a healthy cluster", func(s *health.Status) bool {
		return s.State == health.Healthy && s.Controller > 0 && len(mainPartitions(s)) == partitions &&
			!slices.ContainsFunc(s.Partitions, func(p health.Partition) bool { return len(p.ISR) < len(p.Replicas) })
	})
}

// awaitAcks waits until each partition of the main topic has acknowledged a record that is sent from now on.
func (r *run) awaitAcks(ctx context.Context) error {
	now := time.Now()
	for p, acks := range r.load.acks {
		if _, err := acks.AwaitAsked(ctx, now); err != nil {
			return fmt.Errorf("%s-%d: %w", topic, p, err)
		}
	}
	return nil
}

func mainPartitions(s *health.Status) []health.Partition {
	return slices.DeleteFunc(slices.Clone(s.Partitions), func(p health.Partition) bool { return p.Topic != topic })
}

// aim waits until the cluster is whole, and chooses the victims and links of a fault.
func (r *run) aim(ctx context.Context, out *Outcome) error {
	f := &out.Fault
	if f.Damage == CutFollowers {
		return r.aimBesideController(ctx, out)
	}
	s, err := r.awaitWhole(ctx)
	if err != nil {
		return err
	}
	controller := int(s.Controller) - 1
	led, followed := map[int]int{}, map[int]int{}
	for _, p := range mainPartitions(s) {
		led[int(p.Leader)-1]++
		for _, id := range p.Replicas {
			if id != p.Leader {
				followed[int(id)-1]++
			}
		}
	}
	founders := []int{0, 1, 2}
	slices.SortStableFunc(founders, func(a, b int) int { return led[b] - led[a] })
	switch f.Target {
	case Leader:
		out.Victims = founders[:1]
	case Controller:
		out.Victims = []int{controller}
	case Broker:
		out.Victims = slices.DeleteFunc(founders, func(v int) bool { return v == controller })[:1]
	case Follower:
		out.Victims = []int{slices.MaxFunc(founders, func(a, b int) int { return followed[a] - followed[b] })}
	case Founder:
		out.Victims = []int{r.turn % len(founders)}
		r.turn++
	case All:
		out.Victims = founders
	default:
		return fmt.Errorf("no victim for the target %q", f.Target)
	}
	switch f.Damage {
	case Firewall:
		out.Peers = []int{controller}
	case Bridge:
		out.Peers = []int{r.tormentor.otherFounder(f, out.Victims[0])}
	}
	return nil
}

// aimBesideController moves a partition to the three nodes that are not the controller, and chooses its leader and the links to its followers.
func (r *run) aimBesideController(ctx context.Context, out *Outcome) error {
	o := r.operator
	ctx, cancel := context.WithTimeout(ctx, restWithin)
	defer cancel()
	if err := until(ctx, "add node 4", o.admit); err != nil {
		return err
	}
	for {
		if err := o.finish(ctx, false); err != nil {
			return err
		}
		s, err := r.awaitWhole(ctx)
		if err != nil {
			return err
		}
		for _, p := range mainPartitions(s) {
			if slices.Contains(p.Replicas, s.Controller) {
				continue
			}
			out.Victims = []int{int(p.Leader) - 1}
			for _, id := range p.Replicas {
				if id != p.Leader {
					out.Peers = append(out.Peers, int(id)-1)
				}
			}
			return nil
		}
		others := slices.DeleteFunc([]int32{1, 2, 3, extra}, func(id int32) bool { return id == s.Controller })
		move := map[int32][]int32{int32(out.Fault.Pick % partitions): others}
		if err := until(ctx, "move a partition off the controller", func(ctx context.Context) error { return o.assign(ctx, move) }); err != nil {
			return err
		}
	}
}

// awaitService holds a fault until the status names it, the cluster has acted on it, and all partitions acknowledge after that.
func (r *run) awaitService(ctx context.Context, out *Outcome) error {
	ctx, cancel := context.WithTimeout(ctx, lastWithin)
	defer cancel()
	f := &out.Fault
	touched := make(chan error, 1)
	if stalls(f.Damage) { // a node without replicas can only stall on the metadata
		go func() { touched <- until(ctx, "change the metadata", r.touchMetadata) }()
	} else {
		touched <- nil
	}
	var blame *health.Finding
	var named time.Duration
	_, err := r.awaitStatus(ctx, "the remedy, and a finding that names the fault", func(s *health.Status) bool {
		if blame = blameOf(s, out); blame != nil && named == 0 {
			named = time.Since(out.Began)
		}
		return blame != nil && remedied(s, out)
	})
	if err == nil {
		err = r.awaitAcks(ctx)
	}
	if err := errors.Join(err, <-touched); err != nil {
		return err
	}
	outage := time.Duration(0)
	for _, acks := range r.load.acks {
		outage = max(outage, acks.LongestGap(out.Began, time.Now()))
	}
	r.outages.lasted(f.Damage, outage, named)
	r.t.Logf("named after %v: %s", named.Round(time.Millisecond), blame.Text)
	stopwatch.Limit(r.t, "the outage of "+f.Kind(), outage.Round(time.Millisecond), promised)
	return nil
}

// touchMetadata makes a change that has no effect on the load.
func (r *run) touchMetadata(ctx context.Context) error {
	value := strconv.FormatInt((30*24*time.Hour).Milliseconds()+int64(r.faults), 10)
	altered, err := kadm.NewClient(r.operator.c.Kafka()).AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: "retention.ms", Value: &value}}, topic)
	if err != nil {
		return err
	}
	_, err = altered.On(topic, func(a *kadm.AlterConfigsResponse) error { return a.Err })
	return err
}

// blameOf returns the finding that names the victim, or nil. Nobody can tell which end of a single link that is cut is at fault.
func blameOf(s *health.Status, out *Outcome) *health.Finding {
	f := testcluster.Blame(s, int32(out.Victims[0]+1))
	if f == nil && out.Fault.Damage == Bridge {
		return testcluster.Blame(s, int32(out.Peers[0]+1))
	}
	return f
}

// remedied reports whether the partitions of all topics can be written, and the cluster has done what a fault requires. Before that,
// acknowledgements do not show that the outage is over.
func remedied(s *health.Status, out *Outcome) bool {
	d, victim := out.Fault.Damage, int32(out.Victims[0]+1)
	return !slices.ContainsFunc(s.Partitions, func(p health.Partition) bool {
		switch {
		case p.Offline || p.UnderMinISR || p.LeaderFull:
			return true
		case p.Leader == victim:
			return stalls(d) || d == CutFollowers && !slices.Contains(p.Replicas, s.Controller)
		}
		return slows(d) && p.Topic == topic && slices.Contains(p.ISR, victim)
	})
}
