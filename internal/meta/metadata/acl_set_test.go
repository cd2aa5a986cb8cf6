package metadata

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

func readBy(user int) ACLEntry {
	return ACLEntry{fmt.Sprintf("User:%06d", user), Wildcard, OpRead, PermissionAllow}
}

// Released builds hash the whole record. The hash from saved states must be the same.
func TestHashOfALargeSetIsThatOfItsRecord(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	im := aclImage(t)
	for round := range 300 {
		ev := topicACL(PatternLiteral, `t"`)
		from := rng.IntN(10 * hashStride)
		for _, i := range rng.Perm(1 + rng.IntN(40)) {
			if e := readBy(from + i); im.HasACL(ACL{ev.ACLPattern, e}) {
				ev.Remove = append(ev.Remove, e)
			} else {
				ev.Add = append(ev.Add, e)
			}
		}
		im = mustApply(t, im, ev)
		set := im.ACLSet(ev.ACLPattern)
		if recomputed(im) != im.Hash() || (set != nil && !slices.IsSortedFunc(set.Entries, compareACLEntries)) {
			t.Fatalf("round %d: wrong hash or order after %+v", round, ev)
		}
		if round%50 == 49 {
			checkDerived(t, im)
			im = reload(t, im)
		}
	}
}

func TestOneMoreACLKeepsTheHashOfThoseBeforeIt(t *testing.T) {
	ev := topicACL(PatternLiteral, "t")
	for i := range 10 * hashStride {
		ev.Add = append(ev.Add, readBy(2*i))
	}
	im := aclImage(t, ev)
	next := mustApply(t, im, topicACL(PatternLiteral, "t", readBy(2*7*hashStride+1)))
	before, after := im.ACLSet(ev.ACLPattern).hashStates, next.ACLSet(ev.ACLPattern).hashStates
	for i := range 10 {
		if shared := &before[i][0] == &after[i][0]; shared != (i < 7) {
			t.Errorf("state %d: shared is %t", i, shared)
		}
	}
}

func TestAnEventNamesEachACLOnce(t *testing.T) {
	im := aclImage(t, topicACL(PatternLiteral, "t", readBy(1), readBy(3)))
	pattern := ACLPattern{ACLTopic, PatternLiteral, "t"}
	for _, ev := range []*ACLsChanged{
		{ACLPattern: pattern, Add: []ACLEntry{readBy(2), readBy(4), readBy(2)}},
		{ACLPattern: pattern, Remove: []ACLEntry{readBy(1), readBy(3), readBy(1)}},
	} {
		if _, _, err := Apply(im, Entry{im.Offset() + 1, ev}); err == nil {
			t.Errorf("%+v is accepted", ev)
		}
	}
}

// matchesSlowly is the definition of a filter.
func matchesSlowly(f ACLFilter, a ACL) bool {
	same := func(want *string, is string) bool { return want == nil || *want == is }
	named := same(f.Name, a.Name) || (f.Covering && a.Matches(*f.Name))
	return named && same(f.Principal, a.Principal) && same(f.Host, a.Host) &&
		(f.Resource == "" || f.Resource == a.Resource) && (f.Type == "" || f.Type == a.Type) &&
		(f.Operation == "" || f.Operation == a.Operation) && (f.Permission == "" || f.Permission == a.Permission)
}

func TestMatchACLsFindsTheFirstFilter(t *testing.T) {
	rng := rand.New(rand.NewPCG(3, 4))
	oneOf := func(values ...string) string { return values[rng.IntN(len(values))] }
	optional := func(values ...string) *string {
		if rng.IntN(3) == 0 {
			return nil
		}
		return new(oneOf(values...))
	}
	im := aclImage(t)
	for range 200 {
		a := ACL{
			ACLPattern{ACLResource(oneOf("topic", "group")), PatternType(oneOf("literal", "prefixed")), oneOf("a", "ab", "b", "*")},
			ACLEntry{oneOf("User:a", "User:*"), oneOf("*", "::1"), ACLOperation(oneOf("read", "all")), Permission(oneOf("allow", "deny"))},
		}
		if !im.HasACL(a) {
			im = mustApply(t, im, &ACLsChanged{ACLPattern: a.ACLPattern, Add: []ACLEntry{a.ACLEntry}})
		}
	}
	for range 500 {
		filters := make([]ACLFilter, rng.IntN(5))
		for i := range filters {
			filters[i] = ACLFilter{
				Resource:   ACLResource(oneOf("", "topic", "group")),
				Type:       PatternType(oneOf("", "", "literal", "prefixed")),
				Name:       optional("a", "ab", "abc", "*", ""),
				Covering:   rng.IntN(2) == 0,
				Principal:  optional("User:a", "User:*", ""),
				Host:       optional("*", "::1"),
				Operation:  ACLOperation(oneOf("", "read", "all")),
				Permission: Permission(oneOf("", "allow", "deny")),
			}
		}
		var got, want []string
		for n, a := range im.MatchACLs(filters) {
			got = append(got, fmt.Sprint(n, a))
		}
		for set := range im.ACLs() {
			for _, e := range set.Entries {
				a := ACL{set.ACLPattern, e}
				if n := slices.IndexFunc(filters, func(f ACLFilter) bool { return matchesSlowly(f, a) }); n >= 0 {
					want = append(want, fmt.Sprint(n, a))
				}
			}
		}
		if !slices.Equal(got, want) {
			t.Fatalf("filters %+v: got %v, want %v", filters, got, want)
		}
	}
}
