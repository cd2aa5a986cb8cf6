package command

import (
	"fmt"
	"strings"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/health"
)

var StateLevels = map[health.State]cli.Level{health.Healthy: cli.LevelGood, health.Degraded: cli.LevelWarn, health.Unavailable: cli.LevelBad,
	health.Unknown: cli.LevelWarn}

func WriteFindings(b *strings.Builder, st cli.Style, findings []health.Finding) {
	if len(findings) > 0 {
		b.WriteString("\n" + st.Bold("why") + "\n")
	}
	for _, f := range findings {
		level := StateLevels[f.Severity]
		if f.Severity == health.Healthy { // nothing is wrong yet
			level = cli.LevelWarn
		}
		fmt.Fprintf(b, "  %s\n", st.Mark(level, cli.Printable(f.Text)))
		if f.Next != "" {
			fmt.Fprintf(b, "      %s %s\n", st.Dim("next:"), strings.ReplaceAll(f.Next, "\n", "\n            "))
		}
	}
}
