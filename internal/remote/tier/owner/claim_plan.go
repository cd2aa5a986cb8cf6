package owner

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
	"github.com/chronik-io/chronik/internal/uuid"
)

const (
	// holdMs is how long the newest complete backup of the other copy is kept. It has the topics and records that these disks lack.
	holdMs = 30 * 24 * 3600 * 1000
	// mostFolders bounds the topics in the store, and the partitions of one.
	mostFolders = 1_000_000
)

// plan is what a claim commits. It holds no manifest, except those that it has rebuilt.
type plan struct {
	im         *metadata.Image
	report     chronikapi.ClaimPlan
	backups    *metadata.BackupsClaimed
	partitions []*partition
}

// plan returns a plan with its report also after an error.
func (c *Claimer) plan(ctx context.Context, report chronikapi.ClaimPlan, choices Choices) (*plan, error) {
	p := &plan{im: c.Prefix.Log.Image(), report: report}
	c.Progress("reading the stored backups")
	stored, unreadable, last, err := c.Catalog.Stored(ctx)
	if err != nil {
		return p, err
	}
	p.report.UnreadableBackups = int32(unreadable)
	p.adoptBackups(stored, last, c.Prefix.NowMs())
	if err := c.findPartitions(ctx, p); err != nil {
		return p, err
	}
	err = c.Parallel(len(p.partitions), func(i int) error {
		c.Progress(fmt.Sprintf("comparing partitions: %d of %d", i, len(p.partitions)))
		part := p.partitions[i]
		if err := c.decide(ctx, p.im, part, choices); err != nil {
			return fmt.Errorf("partition %d of topic %s: %w", part.folder.Partition, part.topic.Label(), err)
		}
		return nil
	})
	if err == nil {
		err = c.confirmLosses(ctx, p)
	}
	if err == nil {
		p.summarize()
	}
	return p, err
}

// confirmLosses fails if a plan has losses that outdated metadata may explain. A deposed controller does not see the log start rise, and
// after the end of tiering no head records it, so records that were deleted since would look lost.
func (c *Claimer) confirmLosses(ctx context.Context, p *plan) error {
	losing := slices.DeleteFunc(slices.Clone(p.partitions), func(part *partition) bool {
		return !slices.ContainsFunc(part.changes, func(c chronikapi.ClaimChange) bool { return c.Loses() })
	})
	if len(losing) == 0 {
		return nil
	}
	_, err := c.Controller.ProposeStore(ctx, "claim the store", func(im *metadata.Image) ([]metadata.Event, error) {
		return nil, sameTiering(p.im, im, losing)
	})
	return err
}

// adoptBackups replaces the backups by the stored ones. One that the index lacks may have lost objects to a sweep of another copy.
func (p *plan) adoptBackups(stored []metadata.Backup, last, nowMs int64) {
	type id struct {
		number int64
		random uint64
	}
	own := map[id]*metadata.Backup{}
	for _, b := range p.im.Backups() {
		own[id{cmp.Or(b.StoredAs, b.Number), b.Random}] = b
	}
	var all, adopted []metadata.Backup
	taken := map[int64]bool{}
	for _, b := range stored {
		if known := own[id{b.Number, b.Random}]; known != nil {
			b.Number, b.StoredAs, b.KeptUntilMs = known.Number, known.StoredAs, max(b.KeptUntilMs, known.KeptUntilMs)
			all, taken[b.Number] = append(all, b), true
		} else {
			adopted = append(adopted, b)
		}
	}
	p.report.AdoptedBackups, p.report.DroppedBackups = int32(len(adopted)), int32(len(own)-len(all))
	last = max(last, p.im.NextBackupNumber()-1)
	var held *metadata.Backup
	for i := range adopted {
		b := &adopted[i]
		if taken[b.Number] {
			last++
			b.Number, b.StoredAs = last, b.Number
		}
		if taken[b.Number] = true; b.Complete && (held == nil || b.TimestampMs >= held.TimestampMs) {
			held = b
		}
	}
	if held != nil {
		held.KeptUntilMs = max(held.KeptUntilMs, nowMs+holdMs)
		p.report.HeldBackup, p.report.HeldUntilMs = held.Number, held.KeptUntilMs
	}
	all = append(all, adopted...)
	slices.SortFunc(all, func(a, b metadata.Backup) int { return cmp.Compare(a.Number, b.Number) })
	excess := len(all) - metadata.MaxBackups // expired backups stay in the store until a sweep
	all = slices.DeleteFunc(all, func(b metadata.Backup) bool {
		if excess <= 0 || b.KeptUntilMs > nowMs {
			return false
		}
		excess--
		return true
	})
	p.backups = &metadata.BackupsClaimed{Backups: all, Last: last}
}

// findPartitions lists the partitions that have objects or a head, or to which another copy may still be uploading.
func (c *Claimer) findPartitions(ctx context.Context, p *plan) error {
	store, cluster := c.Prefix.Store, object.ClusterName(c.Prefix.ClusterID)
	names, err := store.Folders(ctx, object.TopicsFolder(cluster), mostFolders)
	if err != nil {
		return fmt.Errorf("list the stored topics: %w", err)
	}
	for _, name := range names {
		if id, err := uuid.Parse(name); err == nil && p.im.TopicByID(id) == nil && p.im.Tombstone(id) == nil {
			p.report.Changes = append(p.report.Changes, chronikapi.ClaimChange{Kind: chronikapi.ClaimUnknown, Topic: id.String(), Partition: -1})
		}
	}
	for t := range p.im.Topics() {
		if t.Internal {
			continue
		}
		var folders []string
		if _, stored := slices.BinarySearch(names, t.ID.String()); stored {
			if folders, err = store.Folders(ctx, object.TopicFolder(cluster, t.ID), mostFolders); err != nil {
				return fmt.Errorf("list the stored partitions of topic %s: %w", t.Label(), err)
			}
		}
		layers := config.Layers{Topic: p.im.Config(metadata.ResourceTopic, t.Name)}
		add := func(n int32, stored bool) {
			p.partitions = append(p.partitions, &partition{topic: t, folder: object.Folder{Cluster: cluster, Topic: t.ID, Partition: n}, stored: stored,
				tiering: config.TopicBool(config.RemoteStorageEnable, layers)})
		}
		for n := range t.Partitions {
			_, stored := slices.BinarySearch(folders, strconv.Itoa(n))
			add(int32(n), stored)
		}
		for _, text := range folders {
			if n, err := strconv.ParseUint(text, 10, 31); err == nil && strconv.FormatUint(n, 10) == text && int(n) >= len(t.Partitions) {
				add(int32(n), true)
			}
		}
	}
	return nil
}

func (p *plan) summarize() {
	r := &p.report
	var losses []chronikapi.ClaimChange
	for _, part := range p.partitions {
		switch part.outcome {
		case kept:
			r.Kept++
		case adopted:
			r.Adopted++
		case uploaded:
			r.Uploaded++
		}
		for _, c := range part.changes {
			if c.Loses() {
				losses = append(losses, c)
			} else {
				r.Changes = append(r.Changes, c)
			}
		}
	}
	all := append(losses, r.Changes...)
	r.Changes = all[:min(len(all), chronikapi.MaxClaimChanges)]
	r.Losses, r.Omitted = int32(len(losses)), int32(len(all)-len(r.Changes))
}
