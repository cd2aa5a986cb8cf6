package mirror

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/mirror/source"
	"github.com/chronik-io/chronik/internal/uuid"
)

const (
	// checkPatience is how long a check may fail before that is a finding, and alarmInterval how often rising counts are stored (X23).
	checkPatience = time.Minute
	alarmInterval = time.Minute
	// firstPassWait is how long after the start of a watch a description waits for its first pass.
	firstPassWait = time.Second
)

// lossOf returns the loss of a partition: what its leader has reported, unless the metadata has more.
func (s *survey) lossOf(t *metadata.Topic, n int) (l metadata.MirrorLoss) {
	if m := t.Partitions[n].Mirror; m != nil {
		l = m.Loss
	}
	if k := s.of(t, n); k.Lost > l.Offsets {
		l.Offsets, l.End = k.Lost, max(l.End, k.LostEnd)
	}
	return l
}

// lost returns the lost offsets of a topic that nobody has accepted.
func (s *survey) lost(t *metadata.Topic) (sum int64) {
	for n := range t.Partitions {
		sum = sumKnown(sum, s.lossOf(t, n).Open())
	}
	return sum
}

// addAlarms adds what X21 and X23 report to the status of a mirror, which has the topics in the same order.
func (w *watch) addAlarms(out *chronikapi.MirrorStatus, m *metadata.Mirror, topics []*metadata.Topic) {
	seen, needed := w.observed(), w.needsSource()
	var unchecked sentences
	if w.awaitsFirstPass() {
		unchecked.add("%s", chronikapi.MirrorNotComparedYet)
	}
	for i, t := range topics {
		last := seen.moved[t.ID]
		out.Topics[i].SourceGrown, out.Topics[i].NotWatched = seen.grown(t), last.err != nil
		switch kind := source.KindOf(last.err); {
		case last.err == nil, seen.sourceErr != nil: // the latter is a finding of its own
		case !needed && (kind == source.Unreachable || kind == source.Differs): // the source is expected to go away
		case kind == source.Denied, time.Since(last.since) >= w.d.interval(checkPatience):
			unchecked.add("whether %s still gets records on the source: %s", t.Name, text(last.err))
		}
	}
	out.Unchecked = append(out.Unchecked, unchecked.list()...)
	out.SkippedTopics = slices.DeleteFunc(w.skippedTopics(), func(name string) bool { return m.Accepts(notCopied(name)) })
}

// awaitsFirstPass reports whether this controller has yet to look for skipped topics and differences,
// which an earlier one may have found.
func (w *watch) awaitsFirstPass() bool {
	select {
	case <-w.firstPass:
		return false
	default:
		return w.needsSource()
	}
}

// awaitFirstPasses gives the watches of a new controller a moment to find what the last one knew.
func awaitFirstPasses(ctx context.Context, watches map[uuid.UUID]*watch) {
	for _, w := range watches {
		if !w.awaitsFirstPass() {
			continue
		}
		select {
		case <-w.firstPass:
		case <-time.After(time.Until(w.began.Add(firstPassWait))):
		case <-ctx.Done():
		}
	}
}

// skippedTopics returns the topics of the source that the mirror selects and cannot copy, until its last cut-over (X21).
func (w *watch) skippedTopics() (names []string) {
	if !w.needsSource() {
		return nil
	}
	for _, s := range w.observed().report.Topics {
		if !strings.HasSuffix(s.Reason, beingCreated) {
			names = append(names, s.Topic)
		}
	}
	return names
}

func notCopied(topic string) string { return "topic " + topic + " of the source is not copied" }

// differences returns a sentence for each present difference from the source that an operator can accept.
func (w *watch) differences() (all []string) {
	for _, name := range w.skippedTopics() {
		all = append(all, notCopied(name))
	}
	for _, d := range w.observed().report.Access {
		all = append(all, d.Text)
	}
	return all
}

// alarms returns the losses and growths for which wanted is true, given the present and the stored count, and how much of that is open.
func (w *watch) alarms(s *survey, wanted func(offsets, stored, open int64) bool) (all []controller.MirrorAlarm) {
	seen := w.observed()
	for t := range s.image.MirrorTopics(w.id) {
		if g, stored := seen.growthOf(t), t.Mirror.Growth; wanted(g.Offsets, stored.Offsets, stored.Open()) {
			all = append(all, controller.MirrorAlarm{TopicID: t.ID, Growth: &g})
		}
		for n, p := range t.Partitions {
			if p.Mirror == nil {
				continue
			}
			l, stored := s.lossOf(t, n), p.Mirror.Loss
			if wanted(l.Offsets, stored.Offsets, stored.Open()) || wanted(l.Discarded, stored.Discarded, stored.OpenDiscards()) {
				all = append(all, controller.MirrorAlarm{TopicID: t.ID, Partition: int32(n), Loss: l})
			}
		}
	}
	return all
}

// recordAlarms stores new losses and growths at once, because leaders wait for that, and with rising set also those that have risen.
func (w *watch) recordAlarms(ctx context.Context, s *survey, rising bool) error {
	if s.image.Cluster().MetadataVersion < metadata.MirrorAlarmVersion {
		return nil
	}
	alarms := w.alarms(s, func(offsets, stored, open int64) bool { return offsets > stored && (rising || open == 0) })
	if len(alarms) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, recordTimeout)
	defer cancel()
	return firstError(w.d.o.Controller.RecordMirrorAlarms(ctx, alarms, false))
}

// accept clears the present losses, growth and differences, and describes them in the response (X23).
func (w *watch) accept(ctx context.Context, req *chronikapi.ChangeMirrorRequest, resp *chronikapi.ChangeMirrorResponse) error {
	if len(req.Topics) > 0 {
		return refuse(ErrInvalid, "The findings of a mirror are accepted as a whole.")
	}
	if v := w.d.image().Cluster().MetadataVersion; v < metadata.MirrorAlarmVersion {
		return refuse(metadata.ErrVersion, "Findings cannot be accepted at metadata.version %d. When all nodes run the new release, run: "+
			"chronikctl cluster upgrade --finalize", v)
	}
	surveyor, _, err := w.d.current()
	if err != nil {
		return err
	}
	s, err := surveyor.take(ctx)
	if err != nil {
		return err
	}
	m, err := findMirror(s.image, req.Mirror)
	if err != nil {
		return err
	}
	alarms := w.alarms(s, func(offsets, stored, open int64) bool { return offsets > stored || open > 0 })
	for _, a := range alarms[:min(len(alarms), maxListed)] {
		name := s.image.LabelOf(a.TopicID)
		if open := a.Loss.OpenDiscards(); open > 0 {
			resp.Accepted = append(resp.Accepted, fmt.Sprintf("number of offsets of %s-%d that were discarded as damaged: %d", name, a.Partition, open))
		}
		if a.Growth != nil {
			resp.Accepted = append(resp.Accepted, fmt.Sprintf("offsets that the source has got in %s since the cut-over: %d", name, a.Growth.Open()))
		} else if a.Loss.Open() > 0 {
			resp.Accepted = append(resp.Accepted, fmt.Sprintf("offsets of %s-%d that the source deleted before they were copied: %d", name, a.Partition, a.Loss.Open()))
		}
	}
	if more := len(alarms) - maxListed; more > 0 {
		resp.Accepted = append(resp.Accepted, fmt.Sprintf("and %d more", more))
	}
	digests := slices.Clone(m.Accepted)
	for _, sentence := range slices.DeleteFunc(w.differences(), m.Accepts) {
		resp.Accepted, digests = append(resp.Accepted, sentence), append(digests, metadata.DifferenceDigest(sentence))
	}
	if req.ValidateOnly {
		return nil
	}
	if err := firstError(w.d.o.Controller.RecordMirrorAlarms(ctx, alarms, true)); err != nil {
		return err
	}
	return w.d.o.Controller.AcceptMirrorDifferences(ctx, w.id, digests)
}

// forgetAccepted drops the accepted differences that a complete pass has not found, so that they are findings again if they return.
func (w *watch) forgetAccepted(ctx context.Context) error {
	if m := w.d.image().MirrorByID(w.id); m == nil || len(m.Accepted) == 0 || w.observed().report.Unlisted > 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, recordTimeout)
	defer cancel()
	return w.d.exclusively(ctx, func() error {
		m := w.d.image().MirrorByID(w.id)
		if m == nil {
			return nil
		}
		var digests []string
		for _, sentence := range w.differences() {
			if m.Accepts(sentence) {
				digests = append(digests, metadata.DifferenceDigest(sentence))
			}
		}
		return w.d.o.Controller.AcceptMirrorDifferences(ctx, w.id, digests)
	})
}
