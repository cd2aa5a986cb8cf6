package mirror

import (
	"strings"

	"github.com/chronik-io/chronik/internal/testkit/guide"
)

// screen runs a line of the shell in a terminal whose default cluster is s, and types an answer to its question. It returns what the
// terminal shows, and the exit code.
func (s *side) screen(line, answer string) (string, int) {
	s.t.Helper()
	return guide.Type(s.ctx(), s.t, s.seeds, line, guide.Answer{Text: answer})
}

// types runs a line, which must end with an exit code and show all the phrases. It returns what is shown.
func (s *side) types(line string, code int, phrases ...string) string {
	s.t.Helper()
	out, got := s.screen(line, "")
	for _, phrase := range phrases {
		if !strings.Contains(out, phrase) {
			s.t.Errorf("%s does not show %q:\n%s", line, phrase, out)
		}
	}
	if got != code {
		s.t.Fatalf("%s exits with %d, want %d:\n%s", line, got, code, out)
	}
	return out
}
