package torture

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"time"
)

// Damage is a kind of damage.
type Damage int

// The kinds of damage. Network damage affects the node's connections to other nodes, not those to clients.
const (
	Kill          Damage = iota // SIGKILL, and a restart after the hold
	KillInStart                 // the same, with another SIGKILL during the restart
	Pause                       // SIGSTOP, and SIGCONT after the hold
	PauseThenKill               // SIGSTOP, and SIGKILL instead of SIGCONT
	Terminate                   // SIGTERM, and a restart after the hold
	Roll                        // SIGTERM and restart, one node after the other
	RollKill                    // SIGKILL and restart, one node after the other
	Isolate                     // no traffic from or to the node
	CutOut                      // no traffic from the node
	CutIn                       // no traffic to the node
	CutWAL                      // no traffic from or to the node on the wal port
	CutRaft                     // no traffic from or to the node on the raft port
	Bridge                      // no traffic between the node and one other; the third reaches both
	Reset                       // all connections are reset
	HalfOpen                    // all connections are closed at the remote end only
	Delay                       // all traffic from and to the node is delayed
	DiskFull                    // the node's disk has no free space
	DiskError                   // a sync fails, and the process is restarted after the hold
	SlowDisk                    // syncs are slow
	HungDisk                    // syncs do not finish
	CrawlingDisk                // each sync takes a second
	LongDelay                   // a round trip to the node takes most of a second
	Firewall                    // the controller cannot connect to the node's ports; the node's own connections work
	Walled                      // the same for all other nodes
	CutFollowers                // a leader reaches the controller, but none of its followers
	KillDistant                 // SIGKILL, while all nodes are as far apart as data centres
	Move                        // SIGTERM, and a restart at other addresses
	MoveKilled                  // SIGKILL, and a restart at other addresses with --moved-from
	Replace                     // a founder is lost, and a machine with another address and an empty disk takes its place
	Overflow                    // a topic and another program fill the disk to the last byte, and it is not enlarged
	Flip                        // a bit flips in a segment, at another offset on each node
	FlipSame                    // a bit flips in the same batch on all nodes
	damages
)

var damageNames = [damages]string{"kill -9", "kill -9, again in start", "SIGSTOP", "SIGSTOP then kill -9", "SIGTERM", "rolling restart", "rolling kill -9",
	"isolated", "cut outwards", "cut inwards", "wal port cut", "raft port cut", "cut from one other", "connections reset", "connections half-open",
	"slow network", "disk full", "sync fails", "slow disk", "disk hangs", "1 s per sync", "round trip of 800 ms", "firewall against the controller",
	"firewall against all nodes", "cut from its followers", "kill -9 at a round trip of 30 ms", "new address", "new address after kill -9",
	"replaced by a new machine", "disk stays full", "flipped bit", "flipped bit in one batch"}

// String returns the name used in reports.
func (d Damage) String() string { return damageNames[d] }

// Target selects the nodes that a fault affects.
type Target int

// The targets.
const (
	Leader     Target = iota // the leader of most partitions of the main topic
	Controller               // the metadata controller
	Random
	Two
	All
	Broker   // the founder that leads most partitions of the main topic, among those that are not the controller
	Follower // the founder that follows most of them
	Founder  // each founder in turn
)

// String returns the name used in reports.
func (t Target) String() string {
	return [...]string{"leader", "controller", "any node", "two", "all", "broker", "follower", "founder"}[t]
}

// Fault is one damage to one target.
type Fault struct {
	Damage Damage
	Target Target
	Before time.Duration // load without faults before this one
	Hold   time.Duration
	Pick   uint64 // selects among the nodes
	// Hurry starts the next fault as soon as all partitions acknowledge again, without waiting for all replicas to be in sync.
	Hurry bool
	// Alone makes it the only fault of a cluster that is whole. If it hits one node, it has no Hold: it lasts until all partitions
	// acknowledge records and the status names it.
	Alone bool
	// Killed adds SIGKILL and a restart to damage that needs a remedy.
	Killed bool
}

// NeedsRemedy reports whether the damage lasts until the cluster repairs it, or the command is run that the status names.
func (f *Fault) NeedsRemedy() bool {
	return f.Damage == Overflow || f.Damage == Flip || f.Damage == FlipSame
}

// Kind returns the name of the fault's kind: its damage and target.
func (f *Fault) Kind() string {
	if f.Killed {
		return fmt.Sprintf("%v and kill -9: %v", f.Damage, f.Target)
	}
	if f.Alone {
		return fmt.Sprintf("%v: %v, alone", f.Damage, f.Target)
	}
	return fmt.Sprintf("%v: %v", f.Damage, f.Target)
}

// needs lists the optional capabilities of a machine that some faults require.
type needs struct{ disks, strace bool }

// kinds returns the faults of one round.
func kinds(have needs, match *regexp.Regexp) (all []Fault) {
	alone, killed := false, false
	add := func(d Damage, targets ...Target) {
		for _, t := range targets {
			if f := (Fault{Damage: d, Target: t, Alone: alone, Killed: killed}); match == nil || match.MatchString(f.Kind()) {
				all = append(all, f)
			}
		}
	}
	add(Kill, Leader, Leader, Controller, Controller, Random, Two, Two, All, All)
	add(KillInStart, Leader, All)
	add(Pause, Leader, Leader, Controller, Random, Two, All)
	add(PauseThenKill, Leader, Controller, All)
	add(Terminate, Leader, Controller, Random, Two, All)
	add(Roll, All)
	add(RollKill, All)
	add(Isolate, Leader, Controller, Random, All)
	add(CutOut, Leader, Controller)
	add(CutIn, Leader, Controller)
	add(CutWAL, Leader, Controller)
	add(CutRaft, Controller)
	add(Bridge, Leader, Controller)
	add(Reset, Leader, All)
	add(HalfOpen, Leader, Random)
	add(Delay, Leader, Random)
	if have.disks {
		add(DiskFull, Leader, Random, All)
	}
	if have.strace {
		add(DiskError, Leader, Controller)
		add(SlowDisk, Leader, Random)
	}
	for _, killed = range []bool{true, false} {
		add(Flip, Leader, Two, All, All)
		add(FlipSame, All)
		if have.disks {
			add(Overflow, Leader, All)
		}
	}
	alone = true
	add(Kill, Broker, Controller)
	add(KillDistant, Controller)
	add(Pause, Broker, Controller)
	add(Isolate, Broker, Controller)
	add(CutOut, Leader)
	add(CutIn, Leader)
	add(CutWAL, Controller)
	add(Bridge, Leader)
	add(Firewall, Broker)
	add(Walled, Broker, Controller)
	add(CutFollowers, Leader)
	add(LongDelay, Follower)
	add(Move, Leader, All)
	add(MoveKilled, Leader, All)
	add(Replace, Founder, Founder)
	if have.disks {
		add(DiskFull, Leader)
	}
	if have.strace {
		add(HungDisk, Broker, Controller)
		add(CrawlingDisk, Follower)
	}
	return all
}

// Schedule is an endless, seeded sequence of faults.
type Schedule struct {
	r     *rand.Rand
	kinds []Fault
	left  []Fault // of the current round
}

// NewSchedule returns the schedule for a seed.
func NewSchedule(seed uint64, kinds []Fault) *Schedule {
	return &Schedule{r: rand.New(rand.NewPCG(seed, 2)), kinds: kinds}
}

// Next returns the next fault. Every kind occurs once before any kind repeats.
func (s *Schedule) Next() Fault {
	if len(s.left) == 0 {
		s.left = append(s.left, s.kinds...)
		s.r.Shuffle(len(s.left), func(i, j int) { s.left[i], s.left[j] = s.left[j], s.left[i] })
	}
	f := s.left[0]
	s.left = s.left[1:]
	f.Pick, f.Hurry = s.r.Uint64(), s.r.IntN(2) == 0
	f.Before = s.between(50*time.Millisecond, 800*time.Millisecond)
	switch f.Damage {
	case Kill, KillInStart, Terminate, DiskError:
		f.Hold = s.between(0, 2500*time.Millisecond)
	case Pause:
		f.Hold = s.between(100*time.Millisecond, 3*time.Second)
		if s.r.IntN(3) == 0 {
			f.Hold = s.between(3*time.Second, 10*time.Second)
		}
	case Reset, HalfOpen, Roll, RollKill:
		f.Hold = s.between(0, 500*time.Millisecond)
	default:
		f.Hold = s.between(200*time.Millisecond, 5*time.Second)
	}
	return f
}

func (s *Schedule) between(least, most time.Duration) time.Duration {
	return least + time.Duration(s.r.Int64N(int64(most-least)))
}
