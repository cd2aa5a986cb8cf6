package backup

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/health"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// topicActions has the action of a restore of topics for each one of a whole restore.
var topicActions = map[string]string{
	chronikapi.RestoreDescribe: chronikapi.RestoreDescribe,
	chronikapi.RestorePlan:     chronikapi.RestorePlanTopics,
	chronikapi.RestoreStart:    chronikapi.RestoreStartTopics,
	chronikapi.RestoreResume:   chronikapi.RestoreResumeTopics,
	chronikapi.RestoreCancel:   chronikapi.RestoreCancelTopics,
}

// parseTopics checks the flags of a restore of topics. An empty value is refused: an unset variable must not widen the restore.
func (w *restoring) parseTopics(cmd *cobra.Command) error {
	given := cmd.Flags().Changed
	slices.Sort(w.req.Topics)
	w.req.Topics = slices.Compact(w.req.Topics)
	switch n := len(w.req.Topics); {
	case given("topic") && (n == 0 || w.req.Topics[0] == ""), given("as") && w.req.As == "":
		return cli.Usagef("the name of a topic cannot be empty")
	case given("as") && n != 1:
		return cli.Usagef("--as needs exactly one --topic")
	case given("until") && n == 0:
		return cli.Usagef("--until needs --topic")
	case w.req.Untiered && n == 0:
		return cli.Usagef("--untiered needs --topic")
	case n > 0 && (w.req.From != "" || w.req.Cluster != ""):
		return cli.Usagef("--topic restores from this cluster's own backups, and cannot be combined with --from or --cluster")
	case n > chronikapi.MaxRestoreTopics:
		return cli.Usagef("a restore can name at most %d topics", chronikapi.MaxRestoreTopics)
	case !given("until"):
		return nil
	}
	t, err := metaclient.ParseTime(w.until, w.app.Now())
	if w.req.UntilMs = t.UnixMilli(); err == nil && w.req.UntilMs <= 0 {
		return cli.Usagef("--until needs a time after the start of 1970")
	}
	return err
}

// selectsTopics reports whether the arguments allow the topics of a response. Without --topic, any restore can be followed.
func (w *restoring) selectsTopics(r *chronikapi.RestoreBackupResponse) bool {
	if len(w.req.Topics) == 0 {
		return len(r.Only) == 0 || w.req.From == "" && w.req.Cluster == ""
	}
	return slices.Equal(w.req.Topics, savedNames(r)) && r.Only[0].As == cmp.Or(w.req.As, r.Only[0].Name) && w.req.UntilMs == r.UntilMs
}

// savedNames returns the sorted names that the topics have in the backup.
func savedNames(r *chronikapi.RestoreBackupResponse) (names []string) {
	for _, t := range r.Only {
		names = append(names, t.Name)
	}
	slices.Sort(names)
	return names
}

// newNames lists the topics that a restore creates.
func newNames(r *chronikapi.RestoreBackupResponse) string {
	var names []string
	for _, t := range r.Only {
		names = append(names, t.As)
	}
	return strings.Join(names, ", ")
}

// planDetails says where a plan takes its records from, and for topics what they get.
func planDetails(r *chronikapi.RestoreBackupResponse) []string {
	if len(r.Only) == 0 {
		return append(lossLines(r), "From "+restoreSource(r)+".")
	}
	var ranges, readers, seeks []string
	for _, t := range r.Only {
		for _, p := range t.Partitions {
			line := fmt.Sprintf("%s/%d", t.Name, p.Partition)
			if t.As != t.Name {
				line += " as " + t.As
			}
			if line += ": " + offsetRange(p.Start, p.End); p.End < p.SavedEnd {
				line += fmt.Sprintf("; --until leaves out %s", offsetRange(p.End, p.SavedEnd))
			}
			ranges = append(ranges, line)
		}
		if len(t.NewReaders) > 0 {
			readers = append(readers, fmt.Sprintf("▲ These may read %s, but cannot read %s today or could not in the backup: %s.",
				t.As, t.Name, strings.Join(t.NewReaders, ", ")))
		}
	}
	for _, s := range r.Seeks {
		seeks = append(seeks, "  "+seekCommand(s))
	}
	if seeks = firstLines(seeks); len(seeks) > 0 {
		seeks = slices.Insert(seeks, 0, "Groups keep their offsets. To give one those of the backup, stop it first, and run after the restore:")
	}
	return slices.Concat(readers, firstLines(ranges), lossLines(r), seeks)
}

func seekCommand(s chronikapi.RestoreSeek) string {
	c := cli.Ctl("group seek", s.Group, fmt.Sprintf("%s:%d", s.Topic, s.Partition)).With("--to", s.Offset)
	if s.Share {
		c = c.With("--type", "share")
	}
	return c.String()
}

func lossLines(r *chronikapi.RestoreBackupResponse) (lines []string) {
	for _, l := range r.Losses {
		lines = append(lines, fmt.Sprintf("%s/%d lacks %s, because an object is missing or damaged.", l.Topic, l.Partition, offsetRange(l.FirstOffset, l.LastOffset+1)))
	}
	return firstLines(lines)
}

// offsetRange describes the offsets from start up to end.
func offsetRange(start, end int64) string {
	if start >= end {
		return fmt.Sprintf("empty, at offset %d", end)
	}
	return fmt.Sprintf("offsets %d to %d", start, end-1)
}

func firstLines(lines []string) []string {
	if more := len(lines) - restoreProblemsShown; more > 0 {
		return append(lines[:restoreProblemsShown], fmt.Sprintf("... and %d more; -o json lists them.", more))
	}
	return lines
}

// topicsResult is the part of restoreResult that only a restore of topics has.
type topicsResult struct {
	Only    []restoredTopic `json:"only,omitempty"`
	UntilMs int64           `json:"untilMs,omitempty"`
	Losses  []restoreLoss   `json:"losses,omitempty"`
	Seeks   []restoreSeek   `json:"seeks,omitempty"`
}

type restoredTopic struct {
	Name       string              `json:"name"`
	As         string              `json:"as"`
	Partitions []restoredPartition `json:"partitions"`
	NewReaders []string            `json:"newReaders"`
}

type restoredPartition struct {
	Partition int32 `json:"partition"`
	Start     int64 `json:"startOffset"`
	End       int64 `json:"endOffset"`
	SavedEnd  int64 `json:"savedEndOffset"`
}

type restoreLoss struct {
	Topic       string `json:"topic"`
	Partition   int32  `json:"partition"`
	FirstOffset int64  `json:"firstOffset"`
	LastOffset  int64  `json:"lastOffset"`
}

type restoreSeek struct {
	Group     string `json:"group"`
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
	Share     bool   `json:"share"`
}

// newTopicsResult takes the details from the plan, if it is known.
func newTopicsResult(r, plan *chronikapi.RestoreBackupResponse) topicsResult {
	doc, only := topicsResult{UntilMs: r.UntilMs}, r.Only
	if len(plan.Only) > 0 {
		only = plan.Only
	}
	for _, t := range only {
		d := restoredTopic{Name: t.Name, As: t.As, Partitions: []restoredPartition{}, NewReaders: health.NotNil(t.NewReaders)}
		for _, p := range t.Partitions {
			d.Partitions = append(d.Partitions, restoredPartition(p))
		}
		doc.Only = append(doc.Only, d)
	}
	for _, l := range r.Losses {
		doc.Losses = append(doc.Losses, restoreLoss(l))
	}
	for _, s := range plan.Seeks {
		doc.Seeks = append(doc.Seeks, restoreSeek(s))
	}
	return doc
}
