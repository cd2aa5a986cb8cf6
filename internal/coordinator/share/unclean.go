package share

import (
	"github.com/chronik-io/chronik/internal/cluster/replica"
	"github.com/chronik-io/chronik/internal/coordinator/share/state"
)

// readState fences the earlier leaders and returns the stored state. If that is from before an
// unclean election, it is first moved back to where the records of later leaders begin (Q39). The
// state should not reach beyond limit.
func (p *sharePartition) readState() (stored state.State, limit int64, err error) {
	ctx, key, coordinator := p.q.ctx, p.stateKey(), p.q.o.State
	before, unclean := state.State{LeaderEpoch: state.NoEpoch}, p.uncleanEpoch()
	if unclean > 0 {
		if before, err = coordinator.Summary(ctx, key); err != nil {
			return stored, 0, err
		}
	}
	if before.LeaderEpoch == state.NoEpoch || before.LeaderEpoch >= unclean {
		stored, err = coordinator.Read(ctx, key, p.epoch)
		return stored, p.replica.End(), err
	}
	_, limit = p.replica.Log().EpochEnd(before.LeaderEpoch)
	if limit < 0 || p.deposed() { // a follower's log may have been truncated
		return stored, 0, replica.ErrNotLeader
	}
	stored, err = coordinator.ReadRewound(ctx, key, p.epoch, state.Rewind{LeaderEpoch: before.LeaderEpoch, End: limit})
	if err == nil && (stored.Start < before.Start || stored.Completed < before.Completed) {
		p.q.o.Logger.Warn("share group moved back after an unclean election", "group", p.key.group, "topic", p.replica.Topic(),
			"partition", p.key.Partition, "old_start", before.Start, "delivers_from", limit)
	}
	return stored, limit, err
}

// uncleanEpoch returns the leader epoch of the partition's last unclean election, or 0.
func (p *sharePartition) uncleanEpoch() int32 {
	if t := p.q.o.Image().TopicByID(p.key.Topic); t != nil {
		if partition := t.Partition(p.key.Partition); partition != nil {
			return partition.UncleanEpoch
		}
	}
	return 0
}
