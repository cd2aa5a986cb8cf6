package health

import (
	"fmt"
	"slices"
	"strings"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

// accept returns the last line of the advice for a finding that an operator can accept.
func (m *Mirror) accept(what string) string {
	return "\n" + cli.Ctl("mirror accept").With("--mirror", m.Name).String() + "   (" + what + ")"
}

func (m *Mirror) lost() Finding {
	names := m.TopicNames(func(t *MirrorTopic) bool { return t.Lost > 0 })
	if len(names) == 0 {
		return Finding{}
	}
	var offsets int64
	for i := range m.Topics {
		offsets += m.Topics[i].Lost
	}
	return Finding{Code: MirrorRecordsLost, Text: fmt.Sprintf("the source deleted at least %s of %s before they were copied", cli.Plural(offsets, "offset"), some(names)),
		Next: "raise the retention on the source; consumers that move here skip those records, unless they have read them there" + m.accept("accepts the loss")}
}

// damaged reports the copies that lack records because of damage on this cluster's disks.
func (m *Mirror) damaged() Finding {
	var texts, next []string
	if names := m.TopicNames(func(t *MirrorTopic) bool { return t.Damaged > 0 }); len(names) > 0 {
		texts = append(texts, "the copy of "+some(names)+" has damaged records, and cannot be promoted")
		next = append(next, "chronikctl status   (names the offsets and the remedy)")
	}
	if names := m.TopicNames(func(t *MirrorTopic) bool { return t.Discarded > 0 }); len(names) > 0 {
		var offsets int64
		for i := range m.Topics {
			offsets += m.Topics[i].Discarded
		}
		texts = append(texts, fmt.Sprintf("the copy of %s lacks %s, discarded as damaged", some(names), cli.Plural(offsets, "offset")))
		step := "read them from the source, if it still has them"
		copied := m.TopicNames(func(t *MirrorTopic) bool {
			return t.Discarded > 0 && !t.Writable() && t.State != chronikapi.MirrorClosing
		})
		if len(copied) > 0 {
			step = cli.Ctl("mirror recopy", copied[:min(len(copied), maxDiscards)]).String() + "   (if the source still has them)"
		}
		next = append(next, step+m.accept("accepts the loss"))
	}
	if len(texts) == 0 {
		return Finding{}
	}
	return Finding{Code: MirrorCopyDamaged, Text: strings.Join(texts, "; "), Next: strings.Join(next, "\n")}
}

func (m *Mirror) unchecked() Finding {
	if len(m.Unchecked) == 0 {
		return Finding{}
	}
	text := "cannot check " + m.Unchecked[0]
	if len(m.Unchecked) > 1 {
		text += "; other checks fail too"
	}
	next := "give the mirror's user the missing right on the source, or repair the source; the mirror keeps trying"
	if len(m.Unchecked) == 1 && m.Unchecked[0] == chronikapi.MirrorNotComparedYet {
		next = "wait; if it lasts, check that the source answers"
	}
	if m.HiddenTopics == 0 && len(m.TopicNames((*MirrorTopic).Writable)) == len(m.Topics) {
		next += "\n" + cli.Ctl("mirror delete", m.Name).String() + "   (if nobody can write to the source any more)"
	}
	return Finding{Code: MirrorCannotCheck, Text: text, Next: next}
}

func (m *Mirror) skipped() Finding {
	if len(m.SkippedTopics) == 0 {
		return Finding{}
	}
	text := "the source's " + some(m.SkippedTopics) + " cannot be copied"
	if i := slices.IndexFunc(m.Skipped, func(s MirrorSkip) bool { return s.Topic == m.SkippedTopics[0] }); i >= 0 {
		text += fmt.Sprintf(" (%s: %s)", m.Skipped[i].Topic, m.Skipped[i].Reason)
	}
	return Finding{Code: MirrorTopicsSkipped, Text: text,
		Next: "remove the cause, such as an empty topic of that name here; the mirror tries again every 30 s" + m.accept("if they are not needed here")}
}
