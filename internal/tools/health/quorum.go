package health

import (
	"fmt"
	"slices"
)

// judgeQuorum checks that there is a controller and a majority of voters.
func (s *Status) judgeQuorum(f *Facts) {
	if s.Controller < 0 {
		s.add(Finding{Code: NoController, Severity: Unavailable, Text: "there is no controller: topics, settings and leaders cannot change"})
	}
	if f.Quorum == nil || len(f.Quorum.Voters) == 0 {
		return
	}
	live, verb := 0, "answer"
	var down []int32
	for _, id := range f.Quorum.Voters {
		switch {
		case f.refused(id):
			verb = "count"
		case f.up(id):
			live++
		default:
			down = append(down, id)
		}
	}
	spare := live - (len(f.Quorum.Voters)/2 + 1)
	if spare < 0 {
		s.add(Finding{Code: NoQuorum, Severity: Unavailable, Nodes: down, Missing: -spare, Unconfirmed: slices.ContainsFunc(down, f.unconfirmed),
			Text: fmt.Sprintf("only %d of %d voters %s: metadata cannot change", live, len(f.Quorum.Voters), verb)})
	}
	s.tolerates(spare)
}
