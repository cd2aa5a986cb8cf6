package storesim

import (
	"slices"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/backup/catalog"
	"github.com/chronik-io/chronik/internal/remote/tier/owner"
	"github.com/chronik-io/chronik/internal/uuid"
)

// operate runs a cluster through one of the stories, and then checks what is left.
func (w *world) operate() {
	c := w.found("old", -1)
	c.start()
	w.await("the store to be created", func() bool { return c.image.Store() != nil })
	for _, topic := range []string{inTopic, outTopic, eventsTopic, tableTopic} {
		w.await("a topic to be created", func() bool { return c.create(topic) })
	}
	c.serve()
	story := w.carryOn
	switch {
	case w.theme == copies:
		story = w.fork
	case w.restoresTopics():
		story = w.restoreTopics
	case w.theme == restores:
		story = w.loseDisks
	case w.theme == mixed && w.Seed/uint64(themes)%4 == 3:
		story = w.damageStore
	case w.theme == mixed || w.chance(15):
		story = pick(&w.schedule, w.rehearse, w.loseOwner, w.fork, w.loseDisks)
	}
	if c = story(c); c != nil {
		w.finish(c)
	}
	w.done = true
}

// create creates a topic, and reports whether it exists.
func (c *cluster) create(topic string) bool {
	s := &c.w.schedule
	values := []string{config.RemoteDeleteOnDisable, "true", config.LocalRetentionMs, pick(s, "1", "150", "400")}
	if topic == tableTopic {
		values = []string{config.CleanupPolicy, "compact"}
	} else if s.chance(50) || topic == c.w.focus && s.chance(60) {
		values = append(values, config.RemoteStorageEnable, "true")
	}
	if topic == eventsTopic {
		values = append(values, pick(s, []string{}, []string{config.RetentionMs, pick(s, "600", "1500")}, []string{config.RetentionBytes, pick(s, "500", "1800")})...)
	}
	t := controller.NewTopic{Name: topic, Partitions: 1, Assignment: []controller.Assignment{{Replicas: []int32{1, 2, 3}[:len(c.nodes)]}}}
	t.Partitions, t.ReplicationFactor = -1, -1
	for pair := range slices.Chunk(values, 2) {
		t.Configs = append(t.Configs, controller.ConfigValue{Name: pair[0], Value: &pair[1]})
	}
	results, err := c.term.controller.CreateTopics(background, []controller.NewTopic{t}, false)
	c.w.tracef("create %s: %+v, %v", topic, results, err)
	return c.part(topic) != nil
}

// serve starts the clients, and an administrator whose commands may be refused.
func (c *cluster) serve() {
	w, s := c.w, &c.w.schedule
	c.quiet = false
	c.startClients()
	since := c.image.Offset() + 1
	w.sometimes(35, 300, 1200, c.runs, func() {
		c.set(pick(s, inTopic, outTopic, eventsTopic, eventsTopic, eventsTopic, eventsTopic), config.RemoteStorageEnable, pick(s, "true", "false"))
	}, switches)
	w.sometimes(20, 500, 1500, c.runs, func() { c.set(tableTopic, config.CleanupPolicy, pick(s, "compact", "delete")) })
	w.sometimes(10, 500, 1500, c.runs, func() { c.set(pick(s, eventsTopic, tableTopic), config.BackupEnable, pick(s, "true", "false")) })
	w.sometimes(20, 400, 1500, c.runs, c.deleteOrRestoreTopic, sweeps)
	w.sometimes(12, 800, 2000, c.runs, func() { c.rollBack(w.between(since, c.image.Offset()+1)) })
	w.sometimes(20, 800, 2000, c.runs, func() {
		if all := c.image.Backups(); len(all) > 0 && !c.rehearsed {
			w.noteIf(c.term.controller.Store.KeepBackup(background, pick(s, all...).Number, pick(s, 0, w.now+1500, catalog.Forever)) == nil, "backup kept")
		}
	})
}

func (c *cluster) set(topic, name, value string) {
	change := controller.ResourceChanges{Resource: metadata.Resource{Type: metadata.ResourceTopic, Name: topic},
		Changes: []controller.ConfigChange{{Name: name, Op: controller.OpSet, Value: &value}}}
	_, _ = c.term.controller.IncrementalAlterConfigs(background, []controller.ResourceChanges{change}, false)
}

// deleteOrRestoreTopic moves the topic with events into the trash and out of it, purges it, and creates it again.
func (c *cluster) deleteOrRestoreTopic() {
	w, admin := c.w, c.term.controller
	var trashed *metadata.Topic
	for t := range c.image.Topics() {
		if t.InTrash() {
			trashed = t
		}
	}
	switch {
	case trashed != nil && w.chance(50):
		_, _ = admin.PurgeTopics(background, []uuid.UUID{trashed.ID})
	case c.part(eventsTopic) != nil:
		_, _ = admin.DeleteTopics(background, []controller.TopicRef{{Name: eventsTopic}})
	case trashed != nil:
		_, err := admin.RestoreTopic(background, controller.Restoration{ID: trashed.ID}, false)
		w.noteIf(err == nil, "topic leaves the trash")
	default:
		c.create(eventsTopic)
	}
}

func (c *cluster) rollBack(from int64) {
	r := controller.Rollback{From: from, To: -1, Only: []string{"topic/" + eventsTopic, "topic/" + tableTopic}, ValidateOnly: true, AllowLoss: true}
	if plan, err := c.term.controller.Rollbacks.Rollback(background, r); err == nil {
		r.ValidateOnly, r.Digest, r.At = false, plan.Digest, plan.At
		plan, err = c.term.controller.Rollbacks.Rollback(background, r)
		c.w.noteIf(err == nil && plan.Last >= 0, "rolled back")
	}
}

// later waits for a part of the time that is left with faults.
func (w *world) later(fromPercent, toPercent int64) {
	w.sleep(max(w.calmMs-w.now, 0) * w.between(fromPercent, toPercent) / 100)
}

func (w *world) carryOn(c *cluster) *cluster { return c }

// rehearse keeps a backup, and restores it while the cluster runs.
func (w *world) rehearse(c *cluster) *cluster {
	w.later(20, 60)
	c.rehearsed = true
	var b *metadata.Backup
	c.awaitBackup("a backup to keep", func() bool {
		b = c.newestPublished()
		return b != nil && c.term.controller.Store.KeepBackup(background, b.Number, catalog.Forever) == nil
	})
	w.restore(&restoreOf{from: c, backup: w.savedBackup(c.id, catalog.IDOf(b))}).stop()
	w.note("restore rehearsed")
	return c
}

// awaitBackup waits for a backup under load, and stops the clients if none stays long after the faults. Some seeds delay DeleteRecords for less
// time than a backup takes, so that most are incomplete (S16), and let those expire at once.
func (c *cluster) awaitBackup(what string, found func() bool) {
	c.w.await(what, func() bool {
		c.loaded = c.loaded && c.w.now < c.w.calmMs+patienceMs/4
		return found()
	})
}

// newestPublished returns the newest backup that has a descriptor, or nil.
func (c *cluster) newestPublished() *metadata.Backup {
	for _, b := range slices.Backward(c.image.Backups()) {
		if c.w.bucket.objects[catalog.DescriptorName(c.id, catalog.IDOf(b))] != nil {
			return b
		}
	}
	return nil
}

// loseDisks restores the newest backup into a new cluster, which then serves the clients. The store may have lost a chunk too.
func (w *world) loseDisks(c *cluster) *cluster {
	w.later(40, 90)
	c.awaitBackup("a backup", func() bool { return c.newestPublished() != nil && c.hasAllTopics(c.newestPublished()) })
	c.stop()
	r := &restoreOf{from: c, backup: w.savedBackup(c.id, catalog.IDOf(c.newestPublished()))}
	w.sleep(slowMs + lateMs + w.between(0, 3000))
	if p := pick(&w.schedule, c.parts...); w.chance(25) && len(r.backup.contents[p.folder.Topic].chunks()) > 0 {
		chunk := pick(&w.schedule, r.backup.contents[p.folder.Topic].chunks()...)
		r.lost, r.lostTo = p, chunk.end
		_ = w.bucket.remove(chunk.name)
	}
	w.calmMs, w.slowPercent = w.now+w.between(300, 2500), pick(&w.schedule, 0, 10, 30)
	c = w.restore(r)
	c.serve()
	w.sleep(400)
	w.note("restored cluster serves")
	return c
}

func (c *cluster) hasAllTopics(b *metadata.Backup) bool {
	s := c.w.savedBackup(c.id, catalog.IDOf(b))
	return s != nil && s.topics[inTopic] != nil && s.topics[outTopic] != nil
}

// loseOwner deletes the object owner. Some seeds also lose a chunk whose records have left the disks.
func (w *world) loseOwner(c *cluster) *cluster {
	w.later(10, 80)
	_ = w.bucket.remove(owner.Name(c.id))
	w.noteOwners()
	w.sleep(w.between(1, 600))
	if w.Seed/uint64(themes)%4 == 1 {
		c.loseReleasedChunk()
	}
	return w.claim(c, nil)
}

// loseReleasedChunk deletes the last chunk of a tiered log that no replica has any part of, if there is one.
func (c *cluster) loseReleasedChunk() {
	for _, p := range c.parts {
		h := p.headIn(c.image)
		if c.owns() || !h.IsTiered() {
			continue
		}
		for _, chunk := range slices.Backward(c.w.known(h).chunks()) {
			if !slices.ContainsFunc(p.replicas, func(r *replica) bool { return r.start < chunk.end }) {
				c.lostChunk = true
				_ = c.w.bucket.remove(chunk.name)
				return
			}
		}
	}
}

// fork starts a copy of the disks, beside the original or in its place. Then one of them is stopped, and the other claims the store.
func (w *world) fork(c *cluster) *cluster {
	w.later(10, 50)
	other := c.copyDisks()
	w.sleep(pick(&w.schedule, w.between(1, 100), w.between(100, 1500)))
	beside := w.chance(50)
	if !beside {
		c.stop()
	}
	other.start()
	other.serve()
	w.noteIf(beside, "two copies run")
	w.sleep(w.between(1, 1000))
	if beside && w.chance(40) {
		c, other = other, c
	}
	c.stop()
	w.calmMs = max(w.calmMs, w.now+w.between(0, 2500))
	return w.claim(other, c)
}

// claim repeats `store claim` until a cluster owns its store. other is the copy that was stopped, or nil. It returns nil if the claim
// reports records that neither the disks nor the store have: the checks do not apply to what follows.
func (w *world) claim(c, other *cluster) *cluster {
	w.sleep(w.between(1, 100))
	settledMs := w.now + slowMs + lateMs // a late request of the other copy may still take the prefix
	for w.waiting = "the claim"; !c.owns() || w.now < settledMs; w.sleep(50) {
		if c.owns() {
			continue
		}
		plan, err := c.term.claim()
		w.noteIf(err != nil, "claim interrupted")
		for _, change := range plan.Changes {
			w.note("claim reports: " + change.Kind)
		}
		if slices.ContainsFunc(plan.Changes, func(c chronikapi.ClaimChange) bool { return c.Kind == chronikapi.ClaimLost }) {
			c.checkLosses(other, plan)
			return nil
		}
		if c.owns() && c.image.Store().ClaimedOffset > 0 {
			w.note("store claimed")
			c.claimed = true
			if c.checkClaim(other); c.lostChunk { // no head needs it any more, but backups may
				return nil
			}
		}
	}
	w.noteIf(other != nil && !c.claimed && c.name != c.id, "copy owns the store without a claim")
	return c
}

// finish waits for the faults to end, and checks that the cluster makes progress, leaves no orphan, and that its backups restore.
func (w *world) finish(c *cluster) {
	w.later(100, 100)
	c.loaded = false
	w.await("transactions to end", func() bool { return c.busy == 0 && c.settled() })
	for since := w.now; ; {
		w.await("a complete backup", func() bool {
			c.term.backups.wake(1)
			b := c.image.NewestCompleteBackup()
			return b != nil && b.TimestampMs > since && c.newestPublished() == b
		})
		if c.settled() {
			break
		}
		since = w.now
	}
	c.quiet = true
	w.sleep(timeoutMs)
	c.checkProgress()
	w.await("the last backup to end", func() bool { return !c.term.busy })
	for _, p := range c.parts {
		p.elect() // so that no later head can add what was uploaded ahead
	}
	for t := range c.image.Tombstones() {
		w.sleep(max(t.DeletedMs+graceMs-w.now, 0))
	}
	w.waiting = "the last sweep"
	if err := c.term.sweep(); err != nil {
		w.failf("the last sweep fails: %v", err)
	}
	c.stop()
	c.checkOrphans()
	if w.chance(80) { // checkOrphans has read all backups, and a restore costs a third of a run
		return
	}
	for _, b := range c.image.Backups() {
		if s := w.savedBackup(c.id, catalog.IDOf(b)); s != nil && w.failure == "" {
			w.restore(&restoreOf{from: c, backup: s}).stop()
			w.note("backup restored")
		}
	}
}

// settled reports whether all logs are committed and tiered as their settings say. It aborts the transactions that their producers
// have forgotten, after an unclean election or in a copy of the disks.
func (c *cluster) settled() bool {
	for _, p := range c.parts {
		t, _ := p.in(c.image)
		if t == nil || t.InTrash() {
			continue
		}
		d := p.leader()
		if d == nil || d.lacking || d.hw < d.end || d.Tiered() != d.settings.policy.Tiered {
			return false
		}
		if open := d.OpenTransactions(); len(open) > 0 {
			p.mark(open[0].ProducerID, false)
			return false
		}
	}
	return true
}
