package steps

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/backup/catalog"
)

// saveOffsets is step 2. It holds the groups of one partition of __consumer_offsets at a time.
func (a *attempt) saveOffsets(ctx context.Context) error {
	t := a.Controller.Image().Topic(metadata.OffsetsTopic)
	if t == nil {
		return nil
	}
	open := make([]catalog.Gap, len(t.Partitions))
	for n := range open {
		open[n] = catalog.Gap{Topic: t.Name, Partition: int32(n)}
	}
	began := a.Now()
	for round := 0; ; round++ {
		var err error
		if open, err = a.askCoordinators(ctx, open); err != nil || len(open) == 0 {
			return err
		}
		if a.Now().Sub(began) >= a.Patience {
			return a.keepOffsets(ctx, open, int32(len(t.Partitions)))
		}
		a.report(Progress{Step: 2, Done: len(t.Partitions) - len(open), Total: len(t.Partitions), Waiting: slices.Clone(open[:min(len(open), MaxWaiting)])})
		if err := a.pause(ctx, round); err != nil {
			return err
		}
	}
}

// askCoordinators saves the groups of the open partitions, and returns those that it could not read.
func (a *attempt) askCoordinators(ctx context.Context, open []catalog.Gap) (failed []catalog.Gap, err error) {
	silent := map[int32]error{} // a node that hangs costs one time limit in a round
	for _, p := range open {
		leader := a.Controller.Image().Topic(metadata.OffsetsTopic).Partition(p.Partition).Leader
		groups, err := []catalog.Group(nil), silent[leader]
		if leader == metadata.NoLeader {
			err = errors.New(noLeader)
		} else if err == nil {
			groups, err = a.readGroups(ctx, leader, p.Partition)
		}
		if errors.Is(err, context.DeadlineExceeded) {
			silent[leader] = err
		}
		if err != nil {
			p.Reason = err.Error()
			failed = append(failed, p)
		}
		for _, g := range groups {
			if err := a.writer.AddGroup(g); err != nil {
				return nil, err
			}
		}
	}
	return failed, ctx.Err()
}

// readGroups returns all groups of a partition, or none.
func (a *attempt) readGroups(ctx context.Context, node, partition int32) (all []catalog.Group, err error) {
	for from := ""; ; {
		some, next, err := a.Nodes.Offsets(ctx, node, partition, from)
		if err != nil {
			return nil, fmt.Errorf("node %d: %w", node, err)
		}
		if all = append(all, some...); next <= from {
			return all, nil
		}
		from = next
	}
}

// keepOffsets gives the groups of unreadable partitions the offsets that the previous backup has. They then repeat more work.
func (a *attempt) keepOffsets(ctx context.Context, open []catalog.Gap, partitions int32) error {
	outcome := "its groups are missing, because there is no earlier backup"
	if all := a.start.Backups(); len(all) > 0 {
		previous := all[len(all)-1]
		outcome = fmt.Sprintf("its groups have the offsets of backup %d", previous.Number)
		if err := a.copyOffsets(ctx, previous, open, partitions); catalog.Lost(err) {
			outcome = fmt.Sprintf("its groups may be missing, because backup %d is damaged", previous.Number)
		} else if err != nil {
			return err
		}
	}
	for _, gap := range open {
		gap.Reason = outcome + ": " + gap.Reason
		a.writer.AddGap(gap)
	}
	return nil
}

func (a *attempt) copyOffsets(ctx context.Context, from *metadata.Backup, open []catalog.Gap, partitions int32) error {
	wanted := make([]bool, partitions)
	for _, gap := range open {
		wanted[gap.Partition] = true
	}
	d, err := catalog.ReadCommitted(ctx, a.Store, a.start.Cluster().ID, catalog.IDOf(from))
	if err != nil {
		return err
	}
	for g, err := range d.ReadGroups(ctx, a.Store) {
		if err == nil && wanted[statelog.PartitionOf(g.ID, partitions)] {
			err = a.writer.AddGroup(g)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
