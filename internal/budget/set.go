package budget

import (
	"log/slog"
	"maps"
	"slices"
)

// Set has the budgets of a node. It does not change after NewSet.
type Set struct{ budgets map[Kind]*Budget }

// NewSet returns empty budgets with these limits in bytes.
func NewSet(limits map[Kind]int64, logger *slog.Logger) *Set {
	s := &Set{budgets: map[Kind]*Budget{}}
	for kind, limit := range limits {
		s.budgets[kind] = New(kind, limit, logger)
	}
	return s
}

// Of returns the budget of a kind. It returns nil if there is none, also for a nil set.
func (s *Set) Of(kind Kind) *Budget {
	if s == nil {
		return nil
	}
	return s.budgets[kind]
}

// Usage returns the state of all budgets, ordered by kind. A nil set has none.
func (s *Set) Usage() (all []Usage) {
	if s == nil {
		return nil
	}
	for _, kind := range slices.Sorted(maps.Keys(s.budgets)) {
		all = append(all, s.budgets[kind].Usage())
	}
	return all
}
