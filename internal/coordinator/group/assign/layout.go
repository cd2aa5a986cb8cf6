package assign

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"maps"
	"slices"

	"github.com/chronik-io/chronik/internal/uuid"
)

// layout numbers the members by rank, and the partitions of all subscribed topics consecutively, pool by pool and topic by topic.
type layout struct {
	members []Member
	order   []int32 // index in members, by rank
	pools   []pool
	topics  map[uuid.UUID]*topic
	topicOf []*topic // by number of partition
}

// pool is a set of topics with the same subscribers. A group whose members subscribe to the same topics has one pool.
type pool struct {
	subscribers []int32 // ranks, sorted
	topics      []*topic
	first, end  int32 // numbers of its partitions
}

type topic struct {
	id           uuid.UUID
	first, count int32   // numbers of its partitions
	classes      []int32 // the subscriptions that contain it, sorted
	pool         int
}

// class is a subscription with the ranks of the members that have it.
type class struct {
	topics []uuid.UUID
	ranks  []int32
}

func byID(a, b *Member) int { return cmp.Compare(a.ID, b.ID) }

// newLayout ranks the members by compare.
func newLayout(members []Member, partitions map[uuid.UUID]int32, compare func(a, b *Member) int) *layout {
	l := &layout{members: members, order: make([]int32, len(members)), topics: map[uuid.UUID]*topic{}}
	for i := range l.order {
		l.order[i] = int32(i)
	}
	slices.SortFunc(l.order, func(a, b int32) int { return compare(&members[a], &members[b]) })
	classes := l.classes()
	for i, c := range classes {
		for _, id := range c.topics {
			t := l.topics[id]
			if t == nil {
				if partitions[id] <= 0 {
					continue
				}
				t = &topic{id: id, count: partitions[id]}
				l.topics[id] = t
			}
			if n := len(t.classes); n == 0 || t.classes[n-1] != int32(i) {
				t.classes = append(t.classes, int32(i))
			}
		}
	}
	l.formPools(classes)
	l.number()
	return l
}

// classes groups the members by their lists of topics. Lists that differ only in order are separate classes, which end up in the same pools.
func (l *layout) classes() []class {
	type identity struct {
		first *uuid.UUID
		len   int
	}
	var all []class
	var key []byte
	byIdentity, byContent := map[identity]int{}, map[string]int{}
	for rank, i := range l.order {
		topics := l.members[i].Topics
		if len(topics) == 0 {
			continue
		}
		same := identity{&topics[0], len(topics)}
		c, ok := byIdentity[same]
		if !ok {
			key = key[:0]
			for j := range topics {
				key = append(key, topics[j][:]...)
			}
			if c, ok = byContent[string(key)]; !ok {
				c, all = len(all), append(all, class{topics: topics})
				byContent[string(key)] = c
			}
			byIdentity[same] = c
		}
		all[c].ranks = append(all[c].ranks, int32(rank))
	}
	return all
}

// formPools puts the topics into pools, and sorts those with few subscribers first.
func (l *layout) formPools(classes []class) {
	var key []byte
	byClasses := map[string]int{}
	for _, t := range slices.SortedFunc(maps.Values(l.topics), func(a, b *topic) int { return bytes.Compare(a.id[:], b.id[:]) }) {
		key = key[:0]
		for _, c := range t.classes {
			key = binary.AppendUvarint(key, uint64(c))
		}
		i, ok := byClasses[string(key)]
		if !ok {
			var p pool
			for _, c := range t.classes {
				p.subscribers = append(p.subscribers, classes[c].ranks...)
			}
			slices.Sort(p.subscribers)
			i, l.pools = len(l.pools), append(l.pools, p)
			byClasses[string(key)] = i
		}
		l.pools[i].topics = append(l.pools[i].topics, t)
	}
	slices.SortStableFunc(l.pools, func(a, b pool) int { return cmp.Compare(len(a.subscribers), len(b.subscribers)) })
}

func (l *layout) number() {
	for i := range l.pools {
		p := &l.pools[i]
		p.first = int32(len(l.topicOf))
		for _, t := range p.topics {
			t.pool, t.first = i, int32(len(l.topicOf))
			for range t.count {
				l.topicOf = append(l.topicOf, t)
			}
		}
		p.end = int32(len(l.topicOf))
	}
}

// previous returns by rank the partitions of the member's Target that exist and that it still subscribes to, sorted.
func (l *layout) previous() [][]int32 {
	held := make([][]int32, len(l.order))
	for rank, i := range l.order {
		var numbers []int32
		for id, partitions := range l.members[i].Target {
			t := l.topics[id]
			if t == nil {
				continue
			}
			if _, subscribed := slices.BinarySearch(l.pools[t.pool].subscribers, int32(rank)); !subscribed {
				continue
			}
			numbers = slices.Grow(numbers, len(partitions))
			for _, p := range partitions {
				if p >= 0 && p < t.count {
					numbers = append(numbers, t.first+p)
				}
			}
		}
		slices.Sort(numbers)
		held[rank] = slices.Compact(numbers)
	}
	return held
}

// within returns those of the sorted numbers that belong to the pool.
func (p *pool) within(numbers []int32) []int32 {
	from, _ := slices.BinarySearch(numbers, p.first)
	to, _ := slices.BinarySearch(numbers, p.end)
	return numbers[from:to]
}

// byPartition returns a copy of the numbers in the order of their partitions. A prefix of it is spread over the topics.
func (l *layout) byPartition(numbers []int32) []int32 {
	numbers = slices.Clone(numbers)
	slices.SortFunc(numbers, func(a, b int32) int {
		return cmp.Or(cmp.Compare(a-l.topicOf[a].first, b-l.topicOf[b].first), cmp.Compare(a, b))
	})
	return numbers
}

// result converts the numbers of each rank, whose memory it takes over.
func (l *layout) result(assigned [][]int32) []Assignment {
	all := make([]Assignment, len(l.members))
	for rank, numbers := range assigned {
		slices.Sort(numbers)
		a := make(Assignment, l.countTopics(numbers))
		for len(numbers) > 0 {
			t, n := l.topicOf[numbers[0]], 0
			for ; n < len(numbers) && numbers[n] < t.first+t.count; n++ {
				numbers[n] -= t.first
			}
			a[t.id], numbers = numbers[:n:n], numbers[n:]
		}
		all[l.order[rank]] = a
	}
	return all
}

// countTopics returns to how many topics sorted numbers belong.
func (l *layout) countTopics(numbers []int32) (count int) {
	for i, n := range numbers {
		if i == 0 || l.topicOf[n] != l.topicOf[numbers[i-1]] {
			count++
		}
	}
	return count
}
