package health

import (
	"fmt"
	"strings"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

// mirrorStates lists the states of topics, the worst first.
var mirrorStates = []string{chronikapi.MirrorHalted, chronikapi.MirrorClosing, chronikapi.MirrorUnknown, chronikapi.MirrorPaused,
	chronikapi.MirrorCopying, chronikapi.MirrorFollowing, chronikapi.MirrorFailedOver, chronikapi.MirrorPromoted}

// MirrorLevel returns how the state of a topic or partition is marked.
func MirrorLevel(state string) cli.Level {
	switch state {
	case chronikapi.MirrorHalted:
		return cli.LevelBad
	case chronikapi.MirrorClosing, chronikapi.MirrorUnknown, chronikapi.MirrorPaused:
		return cli.LevelWarn
	}
	return cli.LevelGood
}

// MirrorStates counts topics by state: "1 halted, 41 following".
func MirrorStates(topics []MirrorTopic) string {
	if len(topics) == 0 {
		return "no topics"
	}
	counts := map[string]int64{}
	for i := range topics {
		counts[topics[i].State]++
	}
	var parts []string
	for _, state := range mirrorStates {
		if counts[state] > 0 {
			parts = append(parts, cli.Count(counts[state])+" "+state)
		}
	}
	return strings.Join(parts, ", ")
}

// MirrorSpan formats milliseconds, with tenths below ten seconds.
func MirrorSpan(ms int64) string {
	switch {
	case ms < 0:
		return "-"
	case ms < 9950:
		return fmt.Sprintf("%.1fs", float64(ms)/1000)
	}
	return ageText(ms)
}

// MirrorRate formats bytes per second.
func MirrorRate(bytes int64) string {
	if bytes < 0 {
		return "-"
	}
	return cli.Bytes(bytes) + "/s"
}

// Text lists what is known of the progress: "lag 120, 0.2s behind, 41.0 MiB/s, 3m05s left".
func (p MirrorProgress) Text() string {
	var parts []string
	if p.Lag >= 0 {
		parts = append(parts, "lag "+cli.Count(p.Lag))
	}
	if p.BehindMs >= 0 {
		parts = append(parts, MirrorSpan(p.BehindMs)+" behind")
	}
	if p.BytesPerSecond >= 0 {
		parts = append(parts, MirrorRate(p.BytesPerSecond))
	}
	if p.LeftMs >= 0 && p.Lag > 0 {
		parts = append(parts, MirrorSpan(p.LeftMs)+" left")
	}
	return strings.Join(parts, ", ")
}
