package assign

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/chronik-io/chronik/internal/uuid"
)

func topicID(n int) uuid.UUID { return uuid.UUID{byte(n * 37), byte(n >> 8), byte(n), 1} }

type partition struct {
	topic  uuid.UUID
	number int32
}

// world is a group that changes at random.
type world struct {
	*rand.Rand
	equal      bool // all members subscribe to all topics
	members    []Member
	partitions map[uuid.UUID]int32
	joined     int
}

const worldTopics = 5

func (w *world) subscription() []uuid.UUID {
	var topics []uuid.UUID
	for _, n := range w.Perm(worldTopics) {
		if w.equal || w.IntN(2) == 0 {
			topics = append(topics, topicID(n), topicID(n)) // a repeated topic counts once
		}
	}
	return topics
}

func (w *world) change() {
	switch i := w.IntN(len(w.members) + 1); {
	case i == len(w.members) || w.IntN(3) == 0:
		w.joined++
		m := Member{ID: fmt.Sprint(w.IntN(100), "-", w.joined), Topics: w.subscription()}
		if w.IntN(2) == 0 {
			m.InstanceID = fmt.Sprint("i", w.joined)
		}
		w.members = append(w.members, m)
	case w.IntN(4) == 0:
		w.members = slices.Delete(w.members, i, i+1)
	case w.IntN(3) == 0:
		w.members[i].Topics = w.subscription()
	default:
		w.partitions[topicID(w.IntN(worldTopics))] = w.Int32N(1 + w.Int32N(20))
	}
}

// owners checks invariant 1, and returns the members of each partition.
func (w *world) owners(t *testing.T, got []Assignment) map[partition][]int {
	owners, subscribed := map[partition][]int{}, map[uuid.UUID]bool{}
	for i, a := range got {
		for _, id := range w.members[i].Topics {
			subscribed[id] = true
		}
		for id, numbers := range a {
			if len(numbers) == 0 || !slices.Contains(w.members[i].Topics, id) {
				t.Fatalf("member %d has %v of topic %v", i, numbers, id)
			}
			for k, n := range numbers {
				if n < 0 || n >= w.partitions[id] || k > 0 && numbers[k-1] >= n {
					t.Fatalf("member %d has %v of %d partitions", i, numbers, w.partitions[id])
				}
				owners[partition{id, n}] = append(owners[partition{id, n}], i)
			}
		}
	}
	for id := range subscribed {
		for n := range w.partitions[id] {
			if owners[partition{id, n}] == nil {
				t.Fatalf("partition %d of %v has no member", n, id)
			}
		}
	}
	return owners
}

func size(a Assignment) (n int) {
	for _, numbers := range a {
		n += len(numbers)
	}
	return n
}

// kept returns how many partitions of a member's previous target are in a.
func kept(m Member, a Assignment) (n int) {
	for id, numbers := range m.Target {
		for _, p := range numbers {
			if slices.Contains(a[id], p) {
				n++
			}
		}
	}
	return n
}

// forRandomGroups checks the invariants of the package, and calls check, after each change of many groups.
func forRandomGroups(t *testing.T, f Func, check func(t *testing.T, w *world, got []Assignment, owners map[partition][]int)) {
	for seed := range uint64(60) {
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) {
			w := &world{Rand: rand.New(rand.NewPCG(seed, 1)), equal: seed%2 == 0, partitions: map[uuid.UUID]int32{}}
			for range 30 {
				for range 1 + w.IntN(3) {
					w.change()
				}
				got := f(w.members, w.partitions)
				check(t, w, got, w.owners(t, got))
				slices.Reverse(w.members)
				slices.Reverse(got)
				if !slices.EqualFunc(got, f(w.members, w.partitions), Equal) {
					t.Fatal("the result depends on the order of the members")
				}
				for i := range got {
					w.members[i].Target = got[i]
				}
				if !slices.EqualFunc(got, f(w.members, w.partitions), Equal) {
					t.Fatal("assigning again changes the result")
				}
			}
		})
	}
}

// checkFewestMoves fails unless members with equal subscriptions keep as many partitions as any balanced assignment would let them.
func checkFewestMoves(t *testing.T, w *world, got []Assignment, partitions int) {
	if len(got) == 0 {
		return
	}
	all := Assignment{}
	for id, count := range w.partitions {
		for n := range count {
			all[id] = append(all[id], n)
		}
	}
	each, extra, possible, actual := partitions/len(got), partitions%len(got), 0, 0
	for i, m := range w.members {
		valid := kept(m, all)
		possible, actual = possible+min(valid, each), actual+kept(m, got[i])
		if valid > each && extra > 0 {
			possible, extra = possible+1, extra-1
		}
	}
	if actual != possible {
		t.Fatalf("%d partitions stay, but %d could", actual, possible)
	}
}

func TestUniform(t *testing.T) {
	forRandomGroups(t, Uniform, func(t *testing.T, w *world, got []Assignment, owners map[partition][]int) {
		for p, members := range owners {
			for i, m := range w.members {
				if len(members) > 1 || slices.Contains(m.Topics, p.topic) && size(got[i])+2 <= size(got[members[0]]) {
					t.Fatalf("%v belongs to %v, while member %d has %d partitions", p, members, i, size(got[i]))
				}
			}
		}
		if w.equal {
			checkFewestMoves(t, w, got, len(owners))
		}
	})
}

func TestSimple(t *testing.T) {
	forRandomGroups(t, Simple, func(t *testing.T, w *world, got []Assignment, owners map[partition][]int) {
		for i, m := range w.members {
			if size(got[i]) == 0 && slices.ContainsFunc(m.Topics, func(id uuid.UUID) bool { return w.partitions[id] > 0 }) {
				t.Fatalf("member %d has no partition", i)
			}
			if w.equal && slices.ContainsFunc(got, func(a Assignment) bool { return size(a) >= size(got[i])+2 }) {
				t.Fatalf("member %d has too few partitions: %v", i, got)
			}
		}
		for p, members := range owners {
			if want := (len(got) + len(owners) - 1) / len(owners); w.equal && len(members) != want {
				t.Fatalf("%v has %d members, want %d", p, len(members), want)
			}
		}
		if w.equal && len(got) <= len(owners) && !sharedBefore(w.members) {
			checkFewestMoves(t, w, got, len(owners))
		}
	})
}

func sharedBefore(members []Member) bool {
	for i := range members {
		if slices.ContainsFunc(members[:i], func(m Member) bool { return kept(m, members[i].Target) > 0 }) {
			return true
		}
	}
	return false
}

func TestRange(t *testing.T) {
	forRandomGroups(t, Range, func(t *testing.T, w *world, got []Assignment, owners map[partition][]int) {
		for p, members := range owners {
			own := got[members[0]][p.topic]
			if len(members) > 1 || int(own[len(own)-1]-own[0]) != len(own)-1 {
				t.Fatalf("%v belongs to %v, within %v", p, members, own)
			}
			for i, m := range w.members {
				if slices.Contains(m.Topics, p.topic) && len(got[i][p.topic])+2 <= len(own) {
					t.Fatalf("ranges %v and %v of one topic", own, got[i][p.topic])
				}
			}
			for id, count := range w.partitions {
				if w.equal && count == w.partitions[p.topic] && !slices.Equal(got[members[0]][id], own) {
					t.Fatalf("topics of equal size are divided differently: %v", got)
				}
			}
		}
		returned := slices.Clone(w.members)
		for i := range returned {
			if returned[i].InstanceID != "" {
				returned[i].ID = fmt.Sprint("new", w.Uint64())
			}
		}
		if !slices.EqualFunc(got, Range(returned, w.partitions), Equal) {
			t.Fatal("static members with new ids have other partitions")
		}
	})
}

// A member that joins takes a part of each topic, and not one topic whole, which may be the busy one.
func TestTopicsAreSpread(t *testing.T) {
	a, b := topicID(1), topicID(2)
	for _, f := range []Func{Uniform, Simple} {
		for _, before := range []Assignment{nil, {a: {0, 1, 2, 3}, b: {0, 1, 2, 3}}} {
			got := f([]Member{{ID: "1", Topics: []uuid.UUID{a, b}, Target: before}, {ID: "2", Topics: []uuid.UUID{a, b}}}, map[uuid.UUID]int32{a: 4, b: 4})
			if len(got[1][a]) != 2 || len(got[1][b]) != 2 {
				t.Errorf("after %v: got %v", before, got)
			}
		}
	}
}

// The targets of a converted classic group come from its clients, and may be anything.
func TestUniformWithInvalidTargets(t *testing.T) {
	a := topicID(1)
	members := []Member{{ID: "1", Topics: []uuid.UUID{a}, Target: Assignment{a: {1, 1, -1, 9}, topicID(2): {0}}},
		{ID: "2", Topics: []uuid.UUID{a}, Target: Assignment{a: {1}}}, {ID: "3", Target: Assignment{a: {0}}}}
	if got, want := Uniform(members, map[uuid.UUID]int32{a: 2}), []Assignment{{a: {1}}, {a: {0}}, {}}; !slices.EqualFunc(got, want, Equal) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// BenchmarkAssign assigns 50,000 partitions to 5,000 members: for the first time, and after one has joined.
func BenchmarkAssign(b *testing.B) {
	for _, shape := range []struct {
		name         string
		topics, each int
	}{{"equal-10-topics", 10, 10}, {"equal-1000-topics", 1000, 1000}, {"20-of-1000-topics", 1000, 20}} {
		partitions, all, r := map[uuid.UUID]int32{}, []uuid.UUID{}, rand.New(rand.NewPCG(1, 1))
		for n := range shape.topics {
			partitions[topicID(n)], all = int32(50_000/shape.topics), append(all, topicID(n))
		}
		for _, name := range []string{UniformName, RangeName, SimpleName} {
			f, members := map[string]Func{UniformName: Uniform, RangeName: Range, SimpleName: Simple}[name], make([]Member, 5000)
			for i := range members {
				if members[i] = (Member{ID: fmt.Sprint(r.Uint64()), Topics: all}); shape.each < shape.topics {
					r.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
					members[i].Topics = slices.Clone(all[:shape.each])
				}
			}
			run := func(b *testing.B) {
				for b.Loop() {
					f(members, partitions)
				}
			}
			b.Run(shape.name+"/"+name+"/first", run)
			for i, a := range f(members[1:], partitions) {
				members[i+1].Target = a
			}
			b.Run(shape.name+"/"+name+"/join", run)
		}
	}
}
