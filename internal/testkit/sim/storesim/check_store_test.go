package storesim

import (
	"cmp"
	"slices"
	"strings"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/backup/catalog"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
	"github.com/chronik-io/chronik/internal/remote/tier/owner"
	"github.com/chronik-io/chronik/internal/remote/tier/upload"
)

// clusterLedger is what the checker knows about a cluster.
type clusterLedger struct {
	// inexact is set once the application may skip or repeat work by design: after an unclean election, in a copy, and after a restore.
	inexact      bool
	backupWasOff bool
	disownedMs   int64 // since when it does not own its prefix; 0 while it does
	claimed      bool
	lostChunk    bool // the store has lost one together with owner
	rehearsed    bool // a backup must stay kept
	source       *restoreOf
}

func (c *cluster) owns() bool { return c.disownedMs == 0 }

// noteOwners records which clusters have the entry that their object owner names (S6).
func (w *world) noteOwners() {
	for _, c := range w.clusters {
		data, _, _ := w.bucket.Read(background, owner.Name(c.id), 1000)
		m, err := owner.Decode(data)
		if err == nil && !m.Claiming && m.Offset < int64(len(c.history)) && c.history[m.Offset].hash == m.Hash {
			c.disownedMs = 0
		} else {
			c.disownedMs = cmp.Or(c.disownedMs, w.now)
		}
	}
}

// checkUpload checks that a cluster sends no chunk long after it has lost its prefix (S6).
func (c *cluster) checkUpload(name string) {
	if strings.HasSuffix(name, string(object.KindChunk)) && !c.owns() && c.w.now > c.disownedMs+slowMs+ownerValidMs {
		c.w.failf("%s uploads %s, but has not owned the store since %d", c, name, c.disownedMs)
	}
	if strings.HasSuffix(name, string(object.KindManifest)) {
		f, _, _, _ := object.ParseName(name)
		if c.image.Store().ClaimedOffset == 0 {
			c.partOf(f.Topic).uploads++
		}
	}
	if id, inIndex, _ := catalog.ParseName(c.id, name); inIndex {
		c.w.savedBackup(c.id, id)
	}
}

// checkDelete checks that nothing needs an object that a sweep deletes: no head or backup of a copy that owns the prefix, and no backup
// that a restore could choose. A descriptor that arrives during the sweep is a repeated request, and goes with the next one.
func (c *cluster) checkDelete(name string, sweepBeganMs int64) {
	w := c.w
	w.note("object deleted")
	if f, _, _, ok := object.ParseName(name); ok {
		if t := c.image.TopicByID(f.Topic); t != nil && t.Restoring() { // its leader may have checked this copy already
			w.failf("%s deletes %s, which the restore of %s needs", c, name, t.Name)
		}
	}
	for _, o := range w.clusters {
		if o.id != c.id || !o.owns() {
			continue
		}
		for _, p := range o.parts {
			if w.known(p.headIn(o.image)).needs(name) {
				w.failf("%s deletes %s, which the head of %s needs", c, name, p)
			}
		}
		for _, b := range o.image.Backups() {
			descriptor := catalog.DescriptorName(o.id, catalog.IDOf(b))
			if s := w.backups[descriptor]; name == descriptor || s != nil && s.needs(name) {
				w.failf("%s deletes %s, which backup %d of %s needs", c, name, b.Number, o)
			}
		}
	}
	for _, descriptor := range w.bucket.descriptors {
		if o, s := w.bucket.objects[descriptor], w.backups[descriptor]; o != nil && o.atMs < sweepBeganMs && s != nil && s.needs(name) {
			w.failf("%s deletes %s, which %s needs", c, name, descriptor)
		}
	}
}

// checkBackup checks that a backup has its objects. A complete one has the input from the application's offset on, and the output for
// all before.
func (c *cluster) checkBackup(b *metadata.Backup) {
	w := c.w
	s, err := w.loadBackup(c.id, catalog.IDOf(b))
	if err != nil && c.owns() && !w.bucket.damaged() {
		w.failf("backup %d of %s refers to a lost object: %v", b.Number, c, err)
	}
	w.noteIf(!b.Complete, "backup is incomplete")
	if err != nil || !b.Complete || c.inexact || s.topics[inTopic] == nil || s.topics[outTopic] == nil {
		return
	}
	in, out := s.contents[s.topics[inTopic].ID], s.contents[s.topics[outTopic].ID]
	if in.start > s.offset && !c.part(inTopic).untiered { // turning tiering off deletes records by design
		w.failf("backup %d has the offset %d, but input only from %d on", b.Number, s.offset, in.start)
	}
	for _, o := range c.outputs {
		if o.input >= s.offset {
			break
		}
		i := slices.IndexFunc(out.batches, func(b batch) bool { return b.record == o.record })
		if i < 0 && o.base >= out.start || i >= 0 && out.batches[i].aborted {
			w.failf("backup %d skips work: it has the offset %d and input from %d on, but no output for %d", b.Number, s.offset, in.start, o.input)
		}
	}
	w.noteIf(s.offset > 0, "complete backup has the application's work")
}

// checkClaim checks that all heads and backups are intact after a claim, and that the copy has what the original had only in the store.
// That is not promised if the copy has uploaded on its own, or if tiering was off at some time.
func (c *cluster) checkClaim(other *cluster) {
	w := c.w
	for _, b := range c.image.Backups() {
		if _, err := w.loadBackup(c.id, catalog.IDOf(b)); err != nil && !c.lostChunk {
			w.failf("after the claim, backup %d refers to a lost object: %v", b.Number, err)
		}
	}
	for _, p := range c.parts {
		h := p.headIn(c.image)
		now, err := w.load(p.folder, h)
		if err != nil {
			w.failf("after the claim, the head of %s refers to a lost object: %v", p, err)
			return
		}
		if other == nil || other.name != other.id || !h.IsTiered() || p.uploads > 0 || p.untiered {
			continue
		}
		q := other.partOf(p.folder.Topic)
		if q == nil || q.untiered || q.headIn(other.image) == nil {
			continue
		}
		for i := range q.freed {
			b := &q.freed[i]
			if rest := from(now.batches, b.base); b.base >= max(h.LogStart, q.headIn(other.image).LogStart) && (len(rest) == 0 || !rest[0].same(b)) {
				w.failf("%s has left the disks of %s, and is lost after the claim", b, q)
			}
			w.note("claim keeps released records")
		}
	}
}

// checkClaimedEpochs checks the leader epochs when a claim commits its heads. By the time that it returns, leaders may have stored
// batches of the new epochs: they upload as soon as the store has the last write of the claim, whose answer can be slow.
func (c *cluster) checkClaimedEpochs() {
	for _, p := range c.parts {
		now, err := c.w.load(p.folder, p.headIn(c.image))
		if err != nil { // checkClaim or checkLosses judges that
			continue
		}
		if _, s := p.in(c.image); s != nil && slices.ContainsFunc(now.batches, func(b batch) bool { return b.epoch >= s.LeaderEpoch }) {
			c.w.failf("after the claim, %s has the leader epoch %d, which stored batches have reached", p, s.LeaderEpoch)
		}
	}
}

// checkLosses checks a claim that reports lost records. Unless the store has lost them, the sweep of another copy has deleted them.
func (c *cluster) checkLosses(other *cluster, plan chronikapi.ClaimPlan) {
	if other == nil && !c.lostChunk {
		c.w.failf("the claim reports lost records: %+v", plan.Changes)
	}
}

// checkOrphans checks that the last sweep has left only what is needed. It does not judge the objects of another copy before a claim,
// or those of unknown topics.
func (c *cluster) checkOrphans() {
	w := c.w
	needed := map[string]bool{owner.Name(c.id): true}
	add := func(f object.Folder, h *metadata.Head) {
		if h == nil || h.Manifest.IsZero() {
			return
		}
		whole := *h
		if m, err := upload.ReadManifest(background, w.bucket, f, h); err == nil {
			whole.LogStart, needed[f.Name(m.ID, object.KindManifest)] = m.Base(), true
		}
		all, err := w.load(f, &whole)
		if err != nil {
			w.failf("after the last sweep, a head refers to a lost object: %v", err)
			return
		}
		for _, o := range all.objects {
			needed[o.name] = true
		}
	}
	kept := map[catalog.ID]bool{}
	for _, p := range c.parts {
		add(p.folder, p.headIn(c.image))
	}
	for _, b := range c.image.Backups() {
		s, err := w.loadBackup(c.id, catalog.IDOf(b))
		if err != nil {
			w.failf("after the last sweep, backup %d refers to a lost object: %v", b.Number, err)
			return
		}
		kept[s.id] = true
		for topic, h := range s.heads { // the order has no effect
			add(object.Folder{Cluster: c.id, Topic: topic}, h)
		}
	}
	for _, name := range w.bucket.Names() {
		if id, _, ok := catalog.ParseName(c.id, name); needed[name] || ok && kept[id] || !strings.HasPrefix(name, c.id+"/") {
			continue
		}
		if f, _, _, ok := object.ParseName(name); w.bucket.objects[name].by == c || c.claimed && (!ok || c.partOf(f.Topic) != nil) {
			w.failf("%s is an orphan", name)
		}
	}
	for t := range c.image.Tombstones() {
		needs := func(b *metadata.Backup) bool { return w.savedBackup(c.id, catalog.IDOf(b)).heads[t.ID] != nil }
		if !slices.ContainsFunc(c.image.Backups(), needs) {
			w.failf("the tombstone of %s stays", t.Name)
		}
	}
}
