package testcluster

import (
	"fmt"
	"slices"
	"strings"

	"github.com/chronik-io/chronik/internal/tools/health"
)

// Blame returns the finding of a status that names a node as faulty, or a link of which it is one end; nil if there is none. Findings about
// partitions do not count: they report an effect, not its cause.
func Blame(s *health.Status, node int32) *health.Finding {
	for i := range s.Findings {
		f := &s.Findings[i]
		cause := strings.HasPrefix(string(f.Code), "node-") || strings.HasPrefix(string(f.Code), "link-")
		if cause && f.Severity != health.Healthy && slices.Contains(f.Nodes, node) {
			return f
		}
	}
	return nil
}

// Describe returns the verdict and the findings of a status, for the report of a failure.
func Describe(s *health.Status) string {
	text := fmt.Sprintf("%s, controller %d", s.State, s.Controller)
	for _, f := range s.Findings {
		text += fmt.Sprintf("\n  %s: %s", f.Code, f.Text)
	}
	return text
}
