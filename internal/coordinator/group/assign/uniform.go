package assign

import (
	"math"
	"slices"

	"github.com/chronik-io/chronik/internal/uuid"
)

// maxRounds limits how often Uniform balances each pool. Only long chains of overlapping subscriptions need more; their next assignment
// continues where this one has stopped.
const maxRounds = 64

// Uniform gives each partition to one member, so that none could move to a subscriber that has at least two partitions fewer than its
// owner. If all members subscribe to the same topics, it moves as few partitions as that allows.
//
// It first settles how many partitions of each pool a member gets, and then which: a member loses partitions only if its number falls.
func Uniform(members []Member, partitions map[uuid.UUID]int32) []Assignment {
	l := newLayout(members, partitions, byID)
	u := &uniform{layout: l, held: l.previous(), taken: make([]bool, len(l.topicOf)), load: make([]int32, len(members)),
		quota: make([][]int32, len(l.pools))}
	u.keepOnce()
	for i := range l.pools {
		u.fill(i)
	}
	for round, moved := 0, true; moved && round < maxRounds; round++ {
		moved = false
		for i := range l.pools {
			moved = u.balance(i) || moved
		}
	}
	assigned := make([][]int32, len(members))
	for rank := range assigned {
		assigned[rank] = make([]int32, 0, u.load[rank])
	}
	for i := range l.pools {
		u.deal(i, assigned)
	}
	return l.result(assigned)
}

type uniform struct {
	*layout
	held        [][]int32 // previous partitions, by rank
	taken       []bool    // by number of partition
	load        []int32   // the sum of a member's quotas, by rank
	quota       [][]int32 // by pool and index of subscriber
	least, most heap      // reused
}

// keepOnce leaves a partition that is in several previous targets with the first of those members.
func (u *uniform) keepOnce() {
	for rank := range u.held {
		u.held[rank] = slices.DeleteFunc(u.held[rank], func(n int32) bool {
			twice := u.taken[n]
			u.taken[n] = true
			return twice
		})
		u.load[rank] = int32(len(u.held[rank]))
	}
}

// fill sets the quotas of a pool to what its subscribers hold, and counts the other partitions towards those with the least load.
func (u *uniform) fill(i int) {
	p := &u.pools[i]
	quota, free := make([]int32, len(p.subscribers)), p.end-p.first
	for j, rank := range p.subscribers {
		quota[j] = int32(len(p.within(u.held[rank])))
		free -= quota[j]
	}
	u.quota[i] = quota
	if free > 0 {
		u.sortByLoad(p)
	}
	for range free {
		u.giveToLeast(p, quota)
	}
}

func (u *uniform) sortByLoad(p *pool) {
	u.least = u.least[:0]
	for j, rank := range p.subscribers {
		u.least = append(u.least, newEntry(u.load[rank], j))
	}
	u.least.init()
}

func (u *uniform) giveToLeast(p *pool, quota []int32) {
	j := u.least[0].index()
	quota[j]++
	u.load[p.subscribers[j]]++
	u.least.raise()
}

// balance moves quota of a pool from the most to the least loaded subscribers, and reports whether it has moved any. No member both gives
// and receives in one call, so its entry in the other heap need not be updated.
func (u *uniform) balance(i int) bool {
	p, quota, lowest := &u.pools[i], u.quota[i], int32(math.MaxInt32)
	for _, rank := range p.subscribers {
		lowest = min(lowest, u.load[rank])
	}
	u.most = u.most[:0]
	for j, rank := range p.subscribers {
		if quota[j] > 0 && u.load[rank] >= lowest+2 {
			u.most = append(u.most, newEntry(-u.load[rank], j))
		}
	}
	if len(u.most) == 0 {
		return false
	}
	u.most.init()
	u.sortByLoad(p)
	for len(u.most) > 0 && -u.most[0].key() >= u.least[0].key()+2 {
		j := u.most[0].index()
		quota[j]--
		u.load[p.subscribers[j]]--
		if quota[j] == 0 {
			u.most = u.most.pop()
		} else {
			u.most.raise()
		}
		u.giveToLeast(p, quota)
	}
	return true
}

// deal lets the subscribers of a pool keep partitions up to their quotas, and hands out the others in turn, which spreads each topic.
func (u *uniform) deal(i int, assigned [][]int32) {
	p, quota := &u.pools[i], u.quota[i]
	var waiting []int
	for j, rank := range p.subscribers {
		kept := p.within(u.held[rank])
		if len(kept) > int(quota[j]) {
			kept = u.byPartition(kept)
			for _, n := range kept[quota[j]:] {
				u.taken[n] = false
			}
			kept = kept[:quota[j]]
		}
		assigned[rank] = append(assigned[rank], kept...)
		if quota[j] -= int32(len(kept)); quota[j] > 0 {
			waiting = append(waiting, j)
		}
	}
	for next := p.first; len(waiting) > 0; {
		for _, j := range waiting {
			for u.taken[next] {
				next++
			}
			assigned[p.subscribers[j]] = append(assigned[p.subscribers[j]], next)
			quota[j]--
			next++
		}
		waiting = slices.DeleteFunc(waiting, func(j int) bool { return quota[j] == 0 })
	}
}
