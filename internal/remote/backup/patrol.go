package backup

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/remote/backup/catalog"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
	"github.com/chronik-io/chronik/internal/storage/partition"
)

// The pace of checks and repairs (S18).
const (
	// afterElection is when a new controller checks all heads, unless it has reason to do so at once.
	afterElection = 10 * time.Minute
	// afterGoingBack is when all heads are checked a second time. By then they list the chunks that were uploaded ahead.
	afterGoingBack = 30 * time.Minute
	// checkEvery is the least time between two checks of a partition that reports cause, and between two repairs of a tiered one.
	checkEvery = time.Hour
	// uploadEvery is the least time between two repairs of a partition that is not tiered, each of which uploads the whole log.
	uploadEvery = 24 * time.Hour
	// retryCheck is the pause after a check that the store or a leader did not answer.
	retryCheck = 5 * time.Minute
	// Every sampleEvery, up to sampleChunks random chunks with sampleBytes in all are read. That is under 1 GiB a day.
	sampleEvery  = 2 * time.Hour
	sampleChunks = 8
	sampleBytes  = 85 << 20
)

// patrol checks and repairs until the term ends. No backup and no sweep waits for it.
func (t *term) patrol() {
	for t.ctx.Err() == nil {
		t.tryRecordDamage(t.ctx)
		if wait := time.Until(t.nextRound()); wait > 0 {
			select {
			case <-time.After(wait):
			case <-t.known.news:
			case <-t.ctx.Done():
			}
		} else if _, err := t.o.Owner.Advance(t.ctx, 0); err != nil || t.Image().WholeRestore() != nil { // the owner has a finding of its own
			_ = pause.For(t.ctx, t.shortened(time.Minute, 0))
		} else {
			t.round(t.ctx)
		}
	}
}

func due(at time.Time) bool { return !at.IsZero() && !at.After(time.Now()) }

func (t *term) nextRound() time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	next := t.known.sampleAt
	consider := func(at time.Time) {
		if !at.IsZero() && at.Before(next) {
			next = at
		}
	}
	consider(t.known.headsAt)
	consider(t.known.backupsAt)
	consider(t.known.lastCopyAt)
	for _, s := range t.known.suspects {
		consider(s.due)
	}
	return next
}

// round does what is due.
func (t *term) round(ctx context.Context) {
	im, w := t.Image(), &t.known
	t.mu.Lock()
	w.forget(im)
	all, sample, wentBack := due(w.headsAt), due(w.sampleAt), w.wentBack
	older := all && w.cleared < wentBack
	if all {
		w.headsAt, w.backupsAt = time.Time{}, time.Now()
	}
	if older {
		w.headsAt = time.Now().Add(afterGoingBack)
	}
	if sample {
		w.sampleAt = time.Now().Add(sampleEvery)
	}
	var ids []partition.ID
	for id, s := range w.suspects {
		if due(s.due) && (!all || im.Head(id.Topic, id.Partition) == nil) {
			ids = append(ids, id)
		}
	}
	t.mu.Unlock()
	if all {
		ids = append(ids, storedPartitions(im)...)
	}

	repairs := make([]bool, len(ids))
	newestFirst(len(ids), func(i int) { repairs[i] = t.checkPartition(ctx, ids[i]) })

	t.mu.Lock()
	if all {
		w.cleared = wentBack
		w.headsUnknown = false
	}
	judge, every := due(w.backupsAt), older || len(w.suspects) > 0 || len(w.damaged) > 0
	generation := w.generation
	for _, b := range im.Backups() {
		every = every || w.passed[catalog.IDOf(b)] < generation
	}
	if judge {
		w.backupsAt = time.Time{}
	}
	t.mu.Unlock()
	t.tryRecordDamage(ctx)
	if judge && every { // a backup that is running may have passed a partition before it was in doubt
		_ = t.Exclusively(ctx, func() error { im = t.Image(); return nil }) // it fails only with the term
	}
	repairing := slices.Contains(repairs, true)
	if repairing {
		t.requestBackup()
	}
	if judge && t.judgeBackups(ctx, im, every, generation) && !repairing {
		t.requestBackup()
	}
	t.checkLastCopies(ctx, judge)
	if sample {
		t.sample(ctx)
	}
}

// storedPartitions returns the partitions that have a head.
func storedPartitions(im *metadata.Image) (ids []partition.ID) {
	for h := range im.Heads() {
		ids = append(ids, partition.ID{Topic: h.TopicID, Partition: h.Partition})
	}
	return ids
}

func (t *term) requestBackup() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.requested == nil {
		t.requested = &attempt{done: make(chan struct{})}
	}
	t.Wake()
}

// checkPartition checks the head of a partition, and reports whether it has begun a new repair.
func (t *term) checkPartition(ctx context.Context, id partition.ID) (repairs bool) {
	head := t.Image().Head(id.Topic, id.Partition)
	found, err := t.examine(ctx, t.headCheckOf(id), head)
	if now := t.Image().Head(id.Topic, id.Partition); err == nil && len(found) > 0 && (now == nil || now.Manifest != head.Manifest) {
		head = now // a sweep may have deleted what only the former head had
		found, err = t.examine(ctx, t.headCheckOf(id), head)
	}
	var news bool
	t.suspecting(func(w *suspicions) {
		if err != nil {
			w.of(id).due = time.Now().Add(retryCheck)
			return
		}
		news = w.note(id, head, found)
		if s := w.suspects[id]; s != nil {
			if s.reported { // only older backups may have the object
				w.backupsAt = time.Now()
			}
			s.endCheck()
		}
	})
	if err != nil || len(found) == 0 {
		return false
	}
	if news {
		t.o.Logger.Error("stored partition is damaged", "topic", found[0].Topic, "partition", id.Partition, "objects", len(found), "object", found[0].Object,
			"reason", found[0].Problem)
	}
	return t.repairUnasked(ctx, id, head, found)
}

// repairUnasked has the leader replace the damage of a head, unless it has done so lately. A repair that has not replaced its object yet is
// requested again only from a new leader, which does not know of it. That does not count as new.
func (t *term) repairUnasked(ctx context.Context, id partition.ID, head *metadata.Head, found []damage) (isNew bool) {
	im := t.Image()
	s, _ := t.suspectNow(id)
	pending := slices.ContainsFunc(found, func(d damage) bool { return d.Object == s.askedFor })
	if err := t.mark(ctx, im, found); err != nil {
		t.o.Logger.Warn("cannot mark a damaged chunk", "object", found[0].Object, "error", err)
	} else {
		t.suspecting(func(w *suspicions) { w.of(id).read = "" })
	}
	least := uploadEvery
	if head.Tiered {
		least = checkEvery
	}
	im = t.Image() // any later leader sees the mark
	topic, p := im.Partition(id.Topic, id.Partition)
	if p == nil || topic.InTrash() || pending && p.LeaderEpoch == s.askedIn || !pending && time.Since(s.asked) < least {
		return false
	}
	onDisk, err := t.again(ctx, im, id.Topic, id.Partition, head, found)
	if err != nil {
		t.o.Logger.Warn("cannot repair a stored partition", "topic", found[0].Topic, "partition", id.Partition, "error", err)
		return false
	}
	last := slices.MaxFunc(found, func(a, b damage) int { return cmp.Compare(a.First, b.First) })
	if last.First < onDisk {
		return false
	}
	t.suspecting(func(w *suspicions) {
		s := w.of(id)
		s.asked, s.askedFor, s.askedIn = time.Now(), last.Object, p.LeaderEpoch
	})
	return !pending
}

// judgeBackups finds out which backups are damaged: in their own objects, or in those of a suspect.
// Unless every is set, it stops at the newest intact one. It reports whether the newest complete one is
// damaged while the heads are not, so that a new backup would help.
func (t *term) judgeBackups(ctx context.Context, im *metadata.Image, every bool, generation int) (replace bool) {
	j := judgement{term: t, heads: map[savedHead]string{}, chunks: map[string]error{}}
	newest := im.NewestCompleteBackup()
	for _, b := range slices.Backward(im.Backups()) {
		needless := b != newest && (j.foundIntact || !b.Complete)
		if (!every && needless) || t.Image().Backup(b.Number) == nil {
			continue
		}
		text, allHeads, err := j.judge(ctx, b)
		now, id := t.Image(), catalog.IDOf(b)
		t.suspecting(func(w *suspicions) {
			switch {
			case err != nil:
				if w.backupsAt.IsZero() {
					w.backupsAt = time.Now().Add(checkEvery)
				}
			case text == "":
				w.pass(id, generation, allHeads)
				j.foundIntact = j.foundIntact || b.Complete
			default:
				replace = replace || b == now.NewestCompleteBackup() && w.ofHeads(now).Backup == 0 && time.Since(t.replaced) >= checkEvery
				w.damaged[id] = text
			}
		})
		if err != nil && ctx.Err() == nil {
			t.o.Logger.Warn("cannot check a backup", "backup", b.Number, "error", err)
		}
	}
	if replace {
		t.replaced = time.Now()
	}
	return replace
}

// judge describes the first damage of a backup, or returns "". It checks the heads of the suspects.
// Those may not explain damage that was found earlier, so it checks all heads before a mark ends, and
// in inherited backups until one is intact.
func (j *judgement) judge(ctx context.Context, b *metadata.Backup) (text string, allHeads bool, err error) {
	id := catalog.IDOf(b)
	j.mu.Lock()
	needsAll := j.known.damaged[id] != "" || (j.known.inherited[id] && !j.foundIntact)
	j.mu.Unlock()
	text, err = j.damageOf(ctx, b, false)
	if err == nil && text == "" && needsAll {
		allHeads = true
		text, err = j.damageOf(ctx, b, true)
	}
	if err == nil && text != "" {
		_, err = j.o.Owner.Advance(ctx, 0)
	}
	return text, allHeads, err
}

// savedHead identifies a head that several backups may share.
type savedHead struct {
	partition.ID
	manifest metadata.ManifestRef
	start    int64
}

// judgement is one pass over the backups. It remembers the verdicts on up to maxVerdicts heads, and on the chunks that it has read in full.
type judgement struct {
	*term
	heads  map[savedHead]string
	chunks map[string]error
	// foundIntact is set once a complete backup has passed.
	foundIntact bool
}

const maxVerdicts = 100_000

// damageOf describes the first damage of a backup, or returns "". Without allHeads, it checks only
// the heads of suspects.
func (j *judgement) damageOf(ctx context.Context, b *metadata.Backup, allHeads bool) (text string, err error) {
	s := j.o.Store
	d, err := catalog.ReadCommitted(ctx, s, j.Image().Cluster().ID, catalog.IDOf(b))
	if err == nil {
		_, err = d.Image(ctx, s)
	}
	if err == nil {
		err = each(d.ReadGroups(ctx, s), func(catalog.Group) {})
	}
	if err == nil {
		err = each(d.ReadTopics(ctx, s), func(catalog.Topic) {})
	}
	if err == nil {
		text, err = j.damagedHead(ctx, d, allHeads)
	}
	if lost := (*catalog.ObjectError)(nil); catalog.Lost(err) && errors.As(err, &lost) {
		return lost.Name + ": " + problem(lost.Err), nil
	}
	return text, err
}

func (j *judgement) damagedHead(ctx context.Context, d *catalog.Descriptor, allHeads bool) (string, error) {
	for h, err := range d.ReadHeads(ctx, j.o.Store) {
		if err != nil {
			return "", err
		}
		id := partition.ID{Topic: h.Topic, Partition: h.Partition}
		s, _ := j.suspectNow(id)
		suspected := s != suspect{}
		if h.Head == nil || (!allHeads && !suspected) {
			continue
		}
		key := savedHead{id, h.Head.Manifest, h.Head.LogStart}
		text, known := j.heads[key]
		if !known {
			p := j.headCheckOf(id)
			p.verdicts = j.chunks
			if err := p.check(ctx, h.Head); err != nil {
				return "", err
			}
			text = describeDamage(p.found.Damage)
			if len(j.heads) < maxVerdicts {
				j.heads[key] = text
			}
		}
		if text != "" && !suspected { // its present head may need the object too
			j.suspecting(func(w *suspicions) { w.report(id) })
		}
		if text != "" {
			return text, nil
		}
	}
	return "", nil
}

// sample reads random chunks in full, and reports the partitions in which one is lost.
func (t *term) sample(ctx context.Context) {
	im, left := t.Image(), int64(sampleBytes)
	ids := storedPartitions(im)
	rand.Shuffle(len(ids), func(i, j int) { ids[i], ids[j] = ids[j], ids[i] })
	ids = slices.DeleteFunc(ids, func(id partition.ID) bool {
		h := im.Head(id.Topic, id.Partition)
		return h.Manifest.IsZero() || h.LogStart >= h.End
	})
	for _, id := range ids[:min(len(ids), sampleChunks)] {
		h, f := im.Head(id.Topic, id.Partition), object.Folder{Cluster: im.Cluster().ID, Topic: id.Topic, Partition: id.Partition}
		var e object.Entry
		var found bool
		m, err := object.ReadManifest(ctx, t.o.Store, f, object.ID{Sequence: h.Manifest.Sequence, Epoch: h.Manifest.Epoch, Random: h.Manifest.Random}, h.Manifest.Checksum)
		if err == nil {
			e, found, err = m.Find(object.Pages(ctx, t.o.Store, f), h.LogStart+rand.Int64N(h.End-h.LogStart))
		}
		if found && e.Size() <= left {
			left -= e.Size()
			_, err = object.VerifyChunk(ctx, t.o.Store, f, e, nil)
		}
		if object.Lost(err) {
			t.suspecting(func(w *suspicions) { w.report(id).read = f.Name(e.ID, object.KindChunk) })
		} else if err != nil && ctx.Err() == nil {
			t.o.Logger.Warn("cannot read a random chunk", "error", err)
		}
	}
}
