package bench

import (
	"slices"
	"sync"

	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// groupView combines what the members of mode rebalance know. Times are those of the run's clock. It is safe for concurrent use.
type groupView struct {
	shared bool          // a partition may have several members
	stable chan struct{} // closed when the group first is stable
	moved  chan struct{} // closed when another node than that of the fault has answered all members

	mu        sync.Mutex // guards the following
	recorder  *recorder
	members   []memberView
	owners    []int // by partition: how many members have it
	unowned   int
	stableAt  int64
	twoOwners int
	revoked   int
	fault     *fault // nil until it begins
	pause     Pause
	unmoved   int
}

type memberView struct {
	epoch      int32 // or generation; 0 while the member joins
	partitions []int32
	latest     int64 // its last success
	changed    bool  // its partitions, since the fault
	recovered  requestKinds
	moved      requestKinds
}

// requestKinds is a set of the kinds of request that have succeeded.
type requestKinds uint8

const (
	kindHeartbeat requestKinds = 1 << iota
	kindCommit
)

func newGroupView(protocol metaclient.GroupType, members, partitions int, rec *recorder) *groupView {
	return &groupView{shared: protocol == metaclient.ShareGroup, stable: make(chan struct{}), moved: make(chan struct{}), recorder: rec,
		members: make([]memberView, members), owners: make([]int, partitions), unowned: partitions, unmoved: members}
}

// assigned records the epoch and the sorted partitions of a member. A member calls it before it confirms that it has given up partitions.
func (v *groupView) assigned(member int, epoch int32, partitions []int32, at int64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	m := &v.members[member]
	same := slices.Equal(m.partitions, partitions)
	if same && m.epoch == epoch {
		return
	}
	for _, p := range m.partitions {
		if _, kept := slices.BinarySearch(partitions, p); !kept {
			v.owners[p]--
			v.unowned += count(v.owners[p] == 0)
			v.revoked += count(v.stableAt == 0)
		}
	}
	for _, p := range partitions {
		if _, had := slices.BinarySearch(m.partitions, p); !had {
			v.unowned -= count(v.owners[p] == 0)
			v.twoOwners += count(v.owners[p] > 0 && !v.shared)
			v.owners[p]++
		}
	}
	m.epoch, m.partitions, m.changed = epoch, partitions, m.changed || !same && v.fault != nil
	if v.stableAt == 0 && v.isStable() {
		v.stableAt = at
		close(v.stable)
	}
}

// isStable reports whether all members have one epoch, all partitions have a member, and the assignment is even. The first two alone also
// hold while new members wait for the next assignment.
func (v *groupView) isStable() bool {
	if v.unowned > 0 {
		return false
	}
	least, most := len(v.owners), 0
	for _, m := range v.members {
		if m.epoch <= 0 || m.epoch != v.members[0].epoch {
			return false
		}
		least, most = min(least, len(m.partitions)), max(most, len(m.partitions))
	}
	if v.shared {
		return least > 0
	}
	return most-least <= 1
}

// faulted records that a fault of a node begins.
func (v *groupView) faulted(node int32, f *fault) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.fault, v.pause.Node = f, node
}

// succeeded records that a node has accepted a request of a member.
func (v *groupView) succeeded(member int, kind requestKinds, node int32, sent, at int64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.recorder.ok(sent, sent, at, 0)
	m := &v.members[member]
	v.endGap(m, at)
	if v.fault == nil {
		return
	}
	if done := v.fault.done.Load(); done == 0 || sent < done {
		return
	}
	m.recovered |= kind
	if node != v.pause.Node && !v.complete(m, m.moved) {
		if m.moved |= kind; v.complete(m, m.moved) {
			if v.unmoved--; v.unmoved == 0 {
				close(v.moved)
			}
		}
	}
}

// complete reports whether a set has all kinds of request that a member sends.
func (v *groupView) complete(m *memberView, kinds requestKinds) bool {
	return kinds&kindHeartbeat != 0 && (kinds&kindCommit != 0 || v.shared || len(m.partitions) == 0)
}

// endGap ends a time without a success. Members without partitions do not count: they commit nothing, and heartbeats are seconds apart.
func (v *groupView) endGap(m *memberView, at int64) {
	if v.stableAt > 0 && (len(m.partitions) > 0 || m.changed) {
		longest := &v.pause.BeforeMs
		if v.fault != nil {
			longest = &v.pause.PauseMs
		}
		*longest = max(*longest, ms(at-max(m.latest, v.stableAt)))
	}
	m.latest = at
}

// result returns the result of a load that lasted from begin to end.
func (v *groupView) result(begin, end int64) *Rebalance {
	v.mu.Lock()
	defer v.mu.Unlock()
	b := &Rebalance{StableMs: -1, TwoOwners: v.twoOwners, Revoked: v.revoked}
	if v.stableAt > 0 {
		b.StableMs = ms(v.stableAt - begin)
	}
	if v.fault == nil {
		return b
	}
	changed, recovered := 0, true
	for i := range v.members {
		m := &v.members[i]
		v.endGap(m, end)
		changed += count(m.changed)
		recovered = recovered && v.complete(m, m.recovered)
	}
	b.Pause = &Pause{Node: v.pause.Node, PauseMs: v.pause.PauseMs, BeforeMs: v.pause.BeforeMs, Changed: changed, Recovered: recovered}
	return b
}
