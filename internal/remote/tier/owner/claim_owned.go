package owner

import (
	"context"
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
)

// planOwned plans new heads for the tiered partitions whose manifests are lost. It returns ErrOwned if there are none, and a plan with its
// report also after an error.
func (c *Claimer) planOwned(ctx context.Context, report chronikapi.ClaimPlan) (*plan, error) {
	p := &plan{im: c.Prefix.Log.Image(), report: report}
	if p.im.Restore() != nil {
		return p, ErrOwned
	}
	for t := range p.im.Topics() {
		for n := range int32(len(t.Partitions)) {
			if h := p.im.Head(t.ID, n); h.IsTiered() && h.LogStart < h.End {
				f := object.Folder{Cluster: object.ClusterName(c.Prefix.ClusterID), Topic: t.ID, Partition: n}
				p.partitions = append(p.partitions, &partition{topic: t, folder: f})
			}
		}
	}
	err := c.Parallel(len(p.partitions), func(i int) error {
		c.Progress(fmt.Sprintf("reading manifests: %d of %d", i, len(p.partitions)))
		part := p.partitions[i]
		if err := c.decideOwned(ctx, p.im, part); err != nil {
			return fmt.Errorf("partition %d of topic %s: %w", part.folder.Partition, part.topic.Label(), err)
		}
		return nil
	})
	if err != nil {
		return p, err
	}
	p.summarize()
	if p.partitions = slices.DeleteFunc(p.partitions, func(part *partition) bool { return part.outcome == kept }); len(p.partitions) == 0 {
		return &plan{report: report}, ErrOwned
	}
	p.report.Owned = true
	p.report.Reason = fmt.Sprintf("the cluster owns it, but it has lost the manifests of %d of the tiered partitions", len(p.partitions))
	if _, err := c.Prefix.Check(ctx); err != nil { // in a directory that was unmounted meanwhile every object has seemed lost
		return p, err
	}
	return p, c.confirmLosses(ctx, p)
}

func (c *Claimer) decideOwned(ctx context.Context, im *metadata.Image, p *partition) error {
	state := p.topic.Partition(p.folder.Partition)
	d := &decision{partition: p, survey: survey{store: c.Prefix.Store, folder: p.folder}, logs: c.Logs, leader: state.Leader,
		old: *im.Head(p.folder.Topic, p.folder.Partition), latest: c.Prefix.Log.Image, nowMs: c.Prefix.NowMs()}
	err := d.readOwn(ctx)
	if !object.Lost(err) || !sameHead(im, d.latest(), p.folder) { // the sweep deletes a manifest that was replaced meanwhile
		if d.keep(); object.Lost(err) {
			return nil
		}
		return err
	}
	if err := d.survey.list(ctx); err != nil {
		return err
	}
	if err := d.rebuild(ctx, false); err != nil {
		return err
	}
	p.head.TopicID, p.head.Partition, p.head.StoredEpoch = p.folder.Topic, p.folder.Partition, max(d.survey.epoch, state.LeaderEpoch)
	p.head.LeaderEpoch, p.head.Sequence = d.old.LeaderEpoch, max(d.old.Sequence, d.survey.sequence)+sequenceJump
	return nil
}

// readOwn reads the head's manifest and its pages.
func (d *decision) readOwn(ctx context.Context) error {
	m, err := object.ReadManifest(ctx, d.survey.store, d.folder, idOf(d.old.Manifest), d.old.Manifest.Checksum)
	if err != nil {
		return err
	}
	for _, err := range m.Walk(object.Pages(ctx, d.survey.store, d.folder), d.old.LogStart) {
		if err != nil {
			return err
		}
	}
	return nil
}

// sameHead reports whether a partition that has a head in planned still has it, apart from the log start.
func sameHead(planned, now *metadata.Image, f object.Folder) bool {
	h := now.Head(f.Topic, f.Partition)
	return h != nil && h.Sequence == planned.Head(f.Topic, f.Partition).Sequence
}

// claimOwned commits the heads of planOwned. Uploads and sweeps may continue: a sweep skips a partition whose manifest it cannot read (S9),
// and a head is replaced only if it is still the planned one.
func (c *Claimer) claimOwned(ctx context.Context, report chronikapi.ClaimPlan, choices Choices) (chronikapi.ClaimPlan, error) {
	p, err := c.planOwned(ctx, report)
	if err == nil {
		err = choices.allow(p)
	}
	if err != nil {
		return p.report, err
	}
	for some := range slices.Chunk(p.partitions, metadata.MaxClaimedHeads) {
		heads := make([]metadata.ClaimedHead, len(some))
		err := c.Parallel(len(some), func(i int) (err error) {
			heads[i], err = c.write(ctx, some[i])
			return err
		})
		if err == nil {
			_, err = c.Prefix.Check(ctx)
		}
		if err != nil {
			return p.report, err
		}
		_, err = c.Controller.ProposeStore(ctx, "claim heads", func(im *metadata.Image) ([]metadata.Event, error) {
			for _, part := range some {
				if !sameHead(p.im, im, part.folder) {
					return nil, fmt.Errorf("%w: topic %s has changed during the claim; repeat it", ErrClaimRefused, part.topic.Label())
				}
			}
			return metadata.DecideClaim(im, heads)
		})
		if err != nil {
			return p.report, err
		}
	}
	return p.report, nil
}

// writeRebuilt stores the manifest that was rebuilt for a partition, and returns its head.
func (c *Claimer) writeRebuilt(ctx context.Context, p *partition) (metadata.ClaimedHead, error) {
	b := c.builder(p)
	for _, e := range p.rebuilt.Entries {
		if err := b.Add(ctx, e); err != nil {
			return p.head, err
		}
	}
	m, err := b.Finish(ctx, p.rebuilt.State)
	if err != nil {
		return p.head, err
	}
	return withManifest(p.head, m), nil
}
