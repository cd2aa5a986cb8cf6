package group

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/coordinator/group/offsets"
	"github.com/chronik-io/chronik/internal/coordinator/group/share"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
)

// This file stores the offsets of a backup, and keeps clients away from them until the restore has ended (S17).

// restoredPerBatch keeps a batch of offsets with the longest metadata below Config.MaxBatchBytes.
const restoredPerBatch = 100

var (
	errRestoring    = fmt.Errorf("%w: the cluster is being restored from a backup", statelog.ErrLoading)
	errNotRestoring = fmt.Errorf("%w: its metadata shows no restore", statelog.ErrNotAvailable)
)

// checkRestored returns an error that clients retry while a whole restore runs. A group would otherwise start without its offsets.
func (c *Coordinator) checkRestored() error {
	if c.cfg.Image().WholeRestore() != nil {
		return errRestoring
	}
	return nil
}

// checkRestoring refuses the offsets of a backup unless a whole restore runs. It is called under the machine's lock, so a late call cannot
// overwrite what a client has committed since.
func (m *machine) checkRestoring() error {
	if m.image().WholeRestore() == nil {
		return errNotRestoring
	}
	return nil
}

// RestoreOffsets stores offsets of a backup as if they were committed now, whatever members the group has, and returns when they are durable.
// After an error, some may be stored.
func (c *Coordinator) RestoreOffsets(ctx context.Context, group string, all []CommitOffset) error {
	if err := checkGroupID(group, true); err != nil {
		return err
	}
	for some := range slices.Chunk(all, restoredPerBatch) {
		results, err := change(ctx, c, group, c.cfg.CommitTimeout, func(m *machine, rep *statelog.Reply[[]error]) {
			if err := m.restoreOffsets(group, some, rep); err != nil {
				rep.Answer(nil, err)
			}
		})
		if err := cmp.Or(err, cmp.Or(results...)); err != nil {
			return err
		}
	}
	return nil
}

// restoreOffsets answers rep unless it returns an error.
func (m *machine) restoreOffsets(group string, some []CommitOffset, rep *statelog.Reply[[]error]) error {
	if err := m.checkRestoring(); err != nil {
		return err
	}
	g := m.lookup(group)
	if g.members.kind() == KindShare {
		return fmt.Errorf("%w: a share group has this id", ErrGroupNotFound)
	}
	gone, err := g.offsets.SettleCommit(some)
	if err != nil {
		return err
	}
	b := g.offsets.Prepare(some, offsets.Limits{Retention: -1, MaxMetadata: maxStringBytes, Gone: gone})
	if len(b.Records) == 0 {
		return cmp.Or(b.Results...)
	}
	if err := m.write(g, b.Records, answerCommit(rep, b.Results)); err != nil {
		return err
	}
	m.keep(g)
	g.offsets.Apply(&b)
	return nil
}

// RestoreShareOffsets is ResetShareOffsets for the start offsets of a backup.
func (c *Coordinator) RestoreShareOffsets(ctx context.Context, group string, resets []share.Reset) error {
	if err := checkGroupID(group, false); err != nil {
		return err
	}
	_, err := read(ctx, c, group, c.cfg.CommitTimeout, func(m *machine, rep *statelog.Reply[struct{}]) {
		if err := m.checkRestoring(); err != nil {
			rep.Answer(struct{}{}, err)
			return
		}
		withShare(m, group, true, rep, func(s *shareMembers) error { return s.state.ResetOffsets(resets, answerChange(s, rep, struct{}{})) })
	})
	return err
}
