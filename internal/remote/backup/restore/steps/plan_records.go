package steps

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/objstore"
)

// logsAtOnce is how many logs a plan reads at the same time. Each may hold a block.
const logsAtOnce = 8

// plannedLog is what a partition with a head in the backup will get.
type plannedLog struct {
	metadata.PartitionRestore
	topic    string // the new name
	replicas int
	err      error
}

func (l *plannedLog) start() int64 { return max(l.From.LogStart, l.SkippedTo) }

// planRecords finds the cuts, the losses that SkipMissing gives up, and the tiered logs that are downloaded to keep the records before a
// loss. It returns the logs by their place in the backup.
func (p *Plan) planRecords(ctx context.Context, s objstore.Store, here Here, v *saved) (map[metadata.SavedPartition]*plannedLog, error) {
	var logs []*plannedLog
	for _, t := range v.topics {
		for i := range t.Heads {
			logs = append(logs, &plannedLog{PartitionRestore: metadata.PartitionRestore{From: &t.Heads[i]}, topic: cmp.Or(t.As, t.Topic.Name),
				replicas: len(t.Topic.Partitions[0].TargetReplicas())})
		}
	}
	r := &p.Restore
	r.SkipMissing = here.SkipMissing
	losses, gaps := r.SkipMissing && len(logs) <= metadata.MaxRestoreDownloads, here.Controller.Image().Cluster().MetadataVersion >= metadata.RestoreGapVersion
	if r.SkipMissing && !losses {
		p.warn("The plan does not look for lost objects in more than %d partitions. Tiered logs will begin after them.", metadata.MaxRestoreDownloads)
	}
	if losses || r.UntilMs != 0 {
		for some := range slices.Chunk(logs, logsAtOnce) {
			here.Parallel(len(some), func(i int) {
				l := some[i]
				l.PartitionRestore, l.err = savedLogOf(s, p.Folder, l.From).foresee(ctx, r, losses, gaps)
			})
		}
	}
	byPlace := map[metadata.SavedPartition]*plannedLog{}
	for _, l := range logs {
		if _, lost := errors.AsType[*lostError](l.err); lost {
			p.refuse("The cut of %s/%d cannot be found: %v. With --skip-missing, it is before that object.", l.topic, l.From.Partition, l.err)
			return nil, nil
		} else if l.err != nil {
			return nil, l.err
		}
		place := metadata.SavedPartition{TopicID: l.From.TopicID, Partition: l.From.Partition}
		if byPlace[place] = l; len(l.Gaps) > 0 && r.KeepsTiered(l.From) {
			p.download(here, logs, l, place)
		}
		if l.SkippedTo > l.From.LogStart {
			p.Losses = AppendLosses(p.Losses, l.topic, place.Partition, []metadata.RestoreGap{{From: l.From.LogStart, To: l.SkippedTo}})
		}
		p.Losses = AppendLosses(p.Losses, l.topic, place.Partition, l.Gaps)
	}
	p.checkSpace(here, logs)
	return byPlace, nil
}

// download decides whether a tiered log with gaps is downloaded, or begins after the last of them.
func (p *Plan) download(here Here, logs []*plannedLog, l *plannedLog, place metadata.SavedPartition) {
	before := p.Restore.Downloads
	if p.Restore.Downloads = append(before, place); len(here.FreeBytes) == 0 || p.bytesPerDisk(logs, len(here.FreeBytes)) > slices.Min(here.FreeBytes) {
		p.Restore.Downloads = before
		l.Lose(0, l.Gaps[len(l.Gaps)-1].To)
	}
}

// AppendLosses adds what a partition lacks because the backup has lost objects, up to chronikapi.MaxRestoreProblems.
func AppendLosses(all []chronikapi.RestoreLoss, topic string, partition int32, gaps []metadata.RestoreGap) []chronikapi.RestoreLoss {
	for _, g := range gaps[:min(len(gaps), chronikapi.MaxRestoreProblems-len(all))] {
		all = append(all, chronikapi.RestoreLoss{Topic: topic, Partition: partition, FirstOffset: g.From, LastOffset: g.To - 1})
	}
	return all
}

// bytesPerDisk estimates what each of some nodes downloads. The replicas are not placed yet, so any node may get the largest.
func (p *Plan) bytesPerDisk(logs []*plannedLog, nodes int) int64 {
	var sum, largest int64
	for _, l := range logs {
		if h := l.From; !p.Restore.KeepsTiered(h) && l.StoredEnd() > l.start() {
			bytes := int64(float64(h.Bytes) * float64(l.StoredEnd()-l.start()) / float64(max(h.End-h.LogStart, 1)))
			sum, largest = sum+bytes*int64(min(l.replicas, nodes)), max(largest, bytes)
		}
	}
	return max(sum/int64(nodes), largest)
}

// checkSpace refuses topics that the disks have no room for. A whole restore fills an empty cluster, where it can harm nothing.
func (p *Plan) checkSpace(here Here, logs []*plannedLog) {
	if len(here.FreeBytes) == 0 {
		if !p.Restore.Whole() {
			p.refuse("No node has reported how full its disk is. Try again.")
		}
		return
	}
	switch need, room := p.bytesPerDisk(logs, len(here.FreeBytes)), slices.Min(here.FreeBytes); {
	case need <= room:
	case p.Restore.Whole():
		p.warn("The disks are too small: each node needs about %d MiB, and one has %d MiB free. The restore waits when a disk is full.", need>>20, room>>20)
	default:
		p.refuse("A disk would be more than %d %% full: each node needs about %d MiB, and one can spare %d MiB. Free space, or restore fewer topics.",
			controller.RestorePlanPercent, need>>20+1, room>>20)
	}
}
