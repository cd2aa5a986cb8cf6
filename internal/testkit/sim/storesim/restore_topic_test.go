package storesim

import (
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/backup/catalog"
	restore "github.com/chronik-io/chronik/internal/remote/backup/restore/steps"
)

// restoresTopics reports whether the seed's story is restoreTopics.
func (w *world) restoresTopics() bool { return w.theme == restores && w.Seed/uint64(themes)%4 == 3 }

// restoreTopics restores a topic under another name while the cluster serves, twice, and cancels some of these restores.
func (w *world) restoreTopics(c *cluster) *cluster {
	c.mustCommit(&metadata.VersionFinalized{MetadataVersion: metadata.TopicRestoreVersion})
	for _, suffix := range []string{"-1", "-2"} {
		last := c.image.LastRestore()
		w.later(10, 30)
		c.awaitBackup("the restore of a topic to begin", func() bool {
			if c.image.LastRestore() == last {
				c.beginTopicRestore(suffix)
			}
			return c.image.LastRestore() != last
		})
		w.spawn(c.term.alive, c.term.direct)
		if running := c.image.Restore(); running != nil && w.chance(50) { // leaders that change often leave copies of earlier epochs to the sweep
			untilMs := w.now + 1000
			w.repeat(40, func() bool { return w.now < untilMs && c.image.Restore() != nil }, func() { c.part(running.Only[0].Name).elect() })
		}
		cancels, cancelMs := w.chance(50), w.now+pick(&w.schedule, 0, w.between(0, 300))
		w.await("the restore of a topic to end", func() bool {
			r := c.image.Restore()
			if r != nil && (r.Failure != "" || c.image.RestoreProgress().Failed > 0) {
				w.failf("the restore of topic %s fails: %q, %+v", r.Only[0].Name, r.Failure, c.image.RestoreProgress())
			}
			if r != nil && cancels && w.now >= cancelMs {
				_ = c.term.controller.Restores.CancelTopicRestore(background, r.ID) // it is repeated
			}
			return r == nil
		})
	}
	return c
}

func (c *cluster) beginTopicRestore(suffix string) {
	here := restore.Here{Controller: c.term.controller.Restores, FreeBytes: []int64{1 << 30}, Damage: func(catalog.ID) string { return "" }}
	name := pick(&c.w.schedule, inTopic, outTopic, eventsTopic, tableTopic)
	sel := restore.Selection{Topics: []string{name}, As: name + suffix}
	if plan, err := restore.MakeTopicPlan(background, c.store(), here, sel); err == nil && len(plan.Obstacles) == 0 {
		_ = here.Controller.StartRestore(background, plan.Restore) // it is repeated
	}
}

// checkTopicRestored checks the events that have ended a restore of a topic. They change no other topic.
func (c *cluster) checkTopicRestored(before *metadata.Image) {
	w, r := c.w, c.image.LastRestore()
	only := r.Only[0]
	for t := range before.Topics() {
		if t.Name != only.Name && c.image.TopicByID(t.ID) != t {
			w.failf("the end of the restore of topic %s changes or deletes topic %s", only.Name, t.Name)
		}
	}
	p := c.part(only.Name)
	if (p == nil) != (r.Phase == metadata.RestoreCancelled) {
		w.failf("after the phase %s, the restored topic is %v", r.Phase, p)
	}
	if w.noteIf(p == nil, "restore of a topic cancelled"); p != nil {
		w.note("topic restored")
		backup := *w.savedBackup(c.id, catalog.ID{Number: r.Backup, Random: r.Random})
		backup.topics = map[string]*catalog.Topic{only.Name: backup.topics[only.Former]}
		p.checkRestoredLog(&restoreOf{from: c, backup: &backup}, backup.contents[only.ID])
	}
}
