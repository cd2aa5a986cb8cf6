package controller

import (
	"cmp"
	"context"
	"slices"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// RecordMirrorProgress writes the hourly record of X8. caughtUpMs has, by topic id, the time of the newest source end that is committed
// here in all partitions, in Unix milliseconds. Topics that it lacks keep their times. It proposes nothing unless the time of a
// compacted topic advances.
func (ms *Mirrors) RecordMirrorProgress(ctx context.Context, mirror uuid.UUID, caughtUpMs map[uuid.UUID]int64) error {
	return ms.proposeIfNeeded(ctx, "record mirror progress", func(d *draft) error {
		im, now := d.image(), ms.nowMs()
		m, err := mirrorByID(im, mirror)
		if err != nil {
			return err
		}
		var topics []metadata.LaggingTopic
		advances := false
		for t := range im.Topics() { // with the trash, whose topics can be restored and resumed
			if !t.AwaitsCutOver() || t.Mirror.MirrorID != mirror {
				continue
			}
			// A topic that follows its source and becomes compacted later has lost no tombstone before this record. Others may have.
			compacted := config.Compacts(ms.settings.layers(im, t.Name))
			if !compacted && t.Mirror.State == metadata.MirrorCopying && !t.Halted() {
				continue
			}
			was := im.MirrorCaughtUpMs(t)
			at := max(was, min(caughtUpMs[t.ID], now))
			topics, advances = append(topics, metadata.LaggingTopic{TopicID: t.ID, CaughtUpMs: at}), advances || compacted && at > was
		}
		if !advances {
			return nil
		}
		return d.add(&metadata.MirrorProgressRecorded{Name: m.Name, MirrorID: m.ID, Progress: summarize(topics, now)})
	})
}

// progressSlackMs is by how much the record may understate the progress of a topic to avoid listing it.
const progressSlackMs = 60_000

// summarize returns a record of bounded size that overstates the progress of no topic. It sorts topics, which must not be empty.
func summarize(topics []metadata.LaggingTopic, nowMs int64) metadata.MirrorProgress {
	slices.SortStableFunc(topics, func(x, y metadata.LaggingTopic) int { return cmp.Compare(x.CaughtUpMs, y.CaughtUpMs) })
	newest := topics[len(topics)-1].CaughtUpMs
	n := slices.IndexFunc(topics, func(t metadata.LaggingTopic) bool { return t.CaughtUpMs >= newest-progressSlackMs })
	n = min(n, metadata.MaxMirrorLagging)
	return metadata.MirrorProgress{RecordedMs: nowMs, CaughtUpMs: topics[n].CaughtUpMs, Lagging: topics[:n]}
}
