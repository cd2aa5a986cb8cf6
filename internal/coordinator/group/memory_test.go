package group

import (
	"errors"
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/budget"
	"github.com/chronik-io/chronik/internal/coordinator/group/offsets"
	"github.com/chronik-io/chronik/internal/coordinator/group/share"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
)

// limit gives the machine, and those that replace it, a budget of that size.
func (r *rig) limit(bytes int64) {
	r.cfg.Budget = budget.New(budget.Groups, bytes, nil)
	r.cfg.Budget.Charge("g", r.m.usage.memory.Used())
	r.m.usage.memory = r.cfg.Budget
	r.m.open = offsets.NewTransactions(r.cfg.Budget.Charge)
}

// fill lets other partitions use the budget up to that many bytes.
func (r *rig) fill(bytes int64) { r.cfg.Budget.Charge("others", bytes-r.cfg.Budget.Used()) }

// flood commits under new ids until that is refused, and returns how many groups it has created.
func (r *rig) flood() (n int) {
	r.t.Helper()
	for ; ; n++ {
		if err := r.commit(fmt.Sprint("cache-", n), "", -1, "t", 0, 1).v[0]; err != nil {
			wantErr(r.t, "new group", err, errNoRoomForGroup)
			return n
		}
	}
}

func (r *rig) commitMetadata(group string, partition int32, metadata string, inTransaction bool) error {
	req := &CommitRequest{Group: group, Generation: -1, Retention: -1,
		Offsets: []CommitOffset{{Topic: "t", Partition: partition, Metadata: metadata}}}
	return collect(r, func(rep *statelog.Reply[[]error]) {
		if inTransaction {
			r.m.commitInTransaction(&Transaction{ProducerID: 1}, req, rep)
		} else {
			r.m.commit(req, rep)
		}
	}).v[0]
}

func (r *rig) shareJoin(group string) (err error) {
	withShare[struct{}](r.m, group, true, statelog.NewReply(func(_ struct{}, refusal error) { err = refusal }),
		func(s *shareMembers) error {
			_, err := s.state.Heartbeat(&share.HeartbeatRequest{MemberID: "m", Topics: []string{"none"}})
			return err
		})
	r.settle()
	return err
}

// wantWorking checks that an existing group can get members, rebalance and commit in a new partition.
func (r *rig) wantWorking(group string) {
	r.t.Helper()
	ids, generation := r.stable(group, 3)
	wantErr(r.t, "commit", r.commit(group, ids[0], generation, "t", 1, 5).v[0], nil)
}

func TestAFullBudgetRefusesOnlyNewGroups(t *testing.T) {
	r := consumerRig(t)
	r.limit(1 << 20)
	for _, group := range []string{"billing", "g"} {
		r.commit(group, "", -1, "t", 0, 1)
	}
	r.flood()
	wantErr(t, "a new group of another application", r.commit("audit", "", -1, "t", 0, 1).v[0], nil)
	r.fill(1 << 20)
	wantAnswer(t, "classic", r.join(aJoin("new", "")), errNoRoomForGroup)
	modernJoin := (&modern{id: "a"}).request()
	modernJoin.Group = "new"
	wantAnswer(t, "consumer", r.ask(modernJoin), errNoRoomForGroup)
	wantErr(t, "share", r.shareJoin("new"), errNoRoomForGroup)
	wantErr(t, "transaction", r.commitMetadata("new", 0, "", true), errNoRoomForGroup)
	r.wantWorking("billing")
	r.heartbeats(&modern{id: "a"}, &modern{id: "b"})
	wantErr(t, "transaction of an existing group", r.commitMetadata("billing", 0, "", true), nil)
}

func TestGroupsLoadAndWorkAboveTheBudget(t *testing.T) {
	r := newRig(t, Config{})
	r.limit(2 << 20)
	r.commit("billing", "", -1, "t", 0, 1)
	flooded := r.flood()
	r.limit(1 << 20)
	r.reload()
	if len(r.m.groups) != flooded+1 {
		t.Fatalf("%d of %d groups are loaded", len(r.m.groups), flooded+1)
	}
	r.wantWorking("billing")
	wantAnswer(t, "new group", r.join(aJoin("cache-99999", "")), errNoRoomForGroup)
	wantErr(t, "a new group of another application", r.commit("audit", "", -1, "t", 0, 1).v[0], nil)
	r.m.journal.Drop(r.m, statelog.ErrNotCoordinator)
	if used := r.cfg.Budget.Used(); used != 0 {
		t.Errorf("%d bytes are left after resigning", used)
	}
}

func TestOneGroupCannotTakeTheReserve(t *testing.T) {
	large := strings.Repeat("m", 4000)
	for name, grow := range map[string]func(r *rig, i int) error{
		"offsets":     func(r *rig, i int) error { return r.commitMetadata("g", int32(i), large, false) },
		"transaction": func(r *rig, _ int) error { return r.commitMetadata("g", 0, large, true) },
		"classic":     func(r *rig, _ int) error { return r.join(oldJoin("g", "")).err },
		"consumer":    func(r *rig, i int) error { return r.ask((&modern{id: fmt.Sprint(i)}).request()).err },
		"metadata": func(r *rig, i int) error {
			j := static(aJoin("g", ""), "one")
			j.Protocols = append(j.Protocols, Protocol{Name: "large", Metadata: make([]byte, i*4000)})
			return r.join(j).err
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := consumerRig(t)
			r.limit(1 << 20)
			r.commit("billing", "", -1, "t", 0, 1)
			r.commit("g", "", -1, "t", 0, 1)
			r.flood()
			for i := 0; !errors.Is(grow(r, i), errNoRoomToGrow); i++ {
				if above := r.cfg.Budget.Used() - 1<<20; above > 1<<17+1<<13 || i > 1000 {
					t.Fatalf("after %d steps the group has taken %d bytes of the reserve", i, above)
				}
			}
			r.wantWorking("billing")
		})
	}
}

func liveHeap() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

func TestEstimatesCoverTheHeap(t *testing.T) {
	const n = 1000
	id := func(i int) string { return fmt.Sprintf("cache-%036d", i) }
	consume := func(r *rig, group, member string) {
		req := (&modern{id: member}).request()
		req.Group = group
		wantAnswer(t, "join", r.ask(req), nil)
	}
	for name, add := range map[string]func(r *rig, i int){
		"group with an offset": func(r *rig, i int) { r.commit(id(i), "", -1, "t", 0, 1) },
		"offset":               func(r *rig, i int) { r.commit("g", "", -1, "t", int32(i), 1) },
		"pending offset":       func(r *rig, i int) { _ = r.commitMetadata("g", int32(i), "", true) },
		"topic":                func(r *rig, i int) { r.commit("g", "", -1, id(i), 0, 1) },
		"issued member id":     func(r *rig, i int) { r.join(aJoin(id(i), "")) },
		"classic group":        func(r *rig, i int) { r.sync(id(i), r.join(static(aJoin(id(i), ""), "one")).v.MemberID, 1) },
		"classic member":       func(r *rig, _ int) { r.join(oldJoin("g", "")) },
		"consumer group":       func(r *rig, i int) { consume(r, id(i), "m") },
		"consumer member":      func(r *rig, i int) { consume(r, "g", id(i)) },
		"share group":          func(r *rig, i int) { wantErr(t, "join", r.shareJoin(id(i)), nil) },
	} {
		r := consumerRig(t)
		before := liveHeap()
		for i := range n {
			add(r, i)
			r.log, r.batchEnds = nil, nil
		}
		heap, estimate := (liveHeap()-before)/n, r.m.usage.memory.Used()/n
		t.Logf("%s: %d bytes, estimated %d", name, heap, estimate)
		if estimate < heap || estimate == 0 {
			t.Errorf("%s: the estimate is too low", name)
		}
	}
}
