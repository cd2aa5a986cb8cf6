package health

import (
	"fmt"
	"slices"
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
	case chronikapi.MirrorHalted, chronikapi.SourceUnreachable:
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

// MirrorSummary is a mirror in one line.
type MirrorSummary struct {
	Name string `json:"name"`
	// State is the worst state of its topics, or chronikapi.SourceUnreachable. Topics counts them by state, for people.
	State  string `json:"state"`
	Topics string `json:"topics"`
	MirrorProgress
}

// Summary returns the mirror without its lists. The progress is unknown if no topic is being copied.
func (m *Mirror) Summary() MirrorSummary {
	s := MirrorSummary{Name: m.Name, State: chronikapi.MirrorUnknown, Topics: MirrorStates(m.Topics), MirrorProgress: m.MirrorProgress}
	for _, state := range slices.Backward(mirrorStates) {
		if slices.ContainsFunc(m.Topics, func(t MirrorTopic) bool { return t.State == state }) {
			s.State = state
		}
	}
	switch {
	case m.HiddenHalted > 0:
		s.State = chronikapi.MirrorHalted
	case m.Source == chronikapi.SourceUnreachable && s.State != chronikapi.MirrorHalted:
		s.State = chronikapi.SourceUnreachable
	}
	if m.HiddenTopics > 0 {
		s.Topics += fmt.Sprintf(", and %d that this user may not describe", m.HiddenTopics)
	} else if len(m.TopicNames((*MirrorTopic).Active)) == 0 {
		s.MirrorProgress = UnknownProgress
	}
	return s
}

// Text describes the mirror after its name.
func (s *MirrorSummary) Text() string {
	text := s.Topics
	if s.State == chronikapi.SourceUnreachable {
		text += "; source unreachable"
	}
	if progress := s.MirrorProgress.Text(); progress != "" {
		text += "; " + progress
	}
	return text
}
