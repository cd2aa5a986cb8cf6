package metadata

import (
	"iter"
	"maps"
	"slices"
)

// ACLFilter selects ACLs. A field with its zero value matches everything.
type ACLFilter struct {
	Resource ACLResource
	Type     PatternType
	// Name is the name of the pattern. If Covering is set, it is the name of a resource, and selects
	// all patterns that match it.
	Name            *string
	Covering        bool
	Principal, Host *string
	Operation       ACLOperation
	Permission      Permission
}

// aclShape has the fields that a filter compares.
type aclShape struct{ resource, patternType, name, principal, host, operation, permission bool }

// project clears the fields that the shape does not compare.
func (s aclShape) project(a ACL) ACL {
	keepIf(s.resource, &a.Resource)
	keepIf(s.patternType, &a.Type)
	keepIf(s.name, &a.Name)
	keepIf(s.principal, &a.Principal)
	keepIf(s.host, &a.Host)
	keepIf(s.operation, &a.Operation)
	keepIf(s.permission, &a.Permission)
	return a
}

func keepIf[T ~string](keep bool, field *T) {
	if !keep {
		*field = ""
	}
}

// filterIndex has the number of the first filter for each shape and each value of its fields.
type filterIndex map[aclShape]map[ACL]int

// add adds filter n, with p in place of its pattern. Empty fields of p match everything.
func (x filterIndex) add(n int, f *ACLFilter, p ACLPattern) {
	shape := aclShape{
		resource:    p.Resource != "",
		patternType: p.Type != "",
		name:        p.Name != "",
		principal:   f.Principal != nil,
		host:        f.Host != nil,
		operation:   f.Operation != "",
		permission:  f.Permission != "",
	}
	want := ACL{p, ACLEntry{Operation: f.Operation, Permission: f.Permission}}
	if shape.principal {
		want.Principal = *f.Principal
	}
	if shape.host {
		want.Host = *f.Host
	}
	if x[shape] == nil {
		x[shape] = map[ACL]int{}
	}
	if _, taken := x[shape][want]; !taken {
		x[shape][want] = n
	}
}

// first returns the number of the first filter that matches an ACL, or -1.
func (x filterIndex) first(a ACL) int {
	first := -1
	for shape, filters := range x {
		if n, ok := filters[shape.project(a)]; ok && (first < 0 || n < first) {
			first = n
		}
	}
	return first
}

// MatchACLs returns the ACLs that match a filter, sorted, each with the index of the first filter that
// matches it. Its cost is linear in the filters and in the ACLs. If all filters have a name, it visits
// only the patterns that they select.
func (im *Image) MatchACLs(filters []ACLFilter) iter.Seq2[int, ACL] {
	index := filterIndex{}
	named := map[*ACLSet]bool{}
	allNamed := true
	for n := range filters {
		f := &filters[n]
		if f.Name == nil {
			allNamed = false
			index.add(n, f, ACLPattern{Resource: f.Resource, Type: f.Type})
			continue
		}
		for _, set := range im.setsNamedBy(f) {
			named[set] = true
			index.add(n, f, set.ACLPattern)
		}
	}
	sets := im.ACLs()
	if allNamed {
		sets = slices.Values(slices.SortedFunc(maps.Keys(named), compareACLSets))
	}
	return func(yield func(int, ACL) bool) {
		for set := range sets {
			for _, e := range set.Entries {
				a := ACL{set.ACLPattern, e}
				if n := index.first(a); n >= 0 && !yield(n, a) {
					return
				}
			}
		}
	}
}

// setsNamedBy returns the sets whose patterns a filter with a name selects.
func (im *Image) setsNamedBy(f *ACLFilter) (sets []*ACLSet) {
	for r := range aclOperations {
		if f.Resource != "" && f.Resource != r {
			continue
		}
		for set := range im.ACLsFor(r, *f.Name) {
			if (f.Covering || set.Name == *f.Name) && (f.Type == "" || f.Type == set.Type) {
				sets = append(sets, set)
			}
		}
	}
	return sets
}
