package kafkaserver

import (
	"github.com/chronik-io/chronik/internal/cluster/replica"
)

// This file keeps a fetch from reporting an earlier end of a partition than clients have seen (H11). Clients take a response without records
// and without an error for the end.

// knowsEnd reports whether the replica's high watermark is current. Otherwise it is a lower bound: on a new leader (R17), and on a follower
// that has restarted, until its leader has confirmed the records that it has recovered.
func (p *fetchPart) knowsEnd() bool {
	if log := p.replica.Log(); p.follows {
		return log.HighWatermark() >= min(log.RecoveredEnd(), log.End())
	}
	return p.replica.CheckHighWatermark() == nil
}

// endUnknown returns the error that makes a client ask again. Clients expect OFFSET_NOT_AVAILABLE only from the versions that followers serve.
func endUnknown(version int16) error {
	if version < fetchFollowers {
		return replica.ErrNotLeader
	}
	return replica.ErrHighWatermarkUnknown
}

// omitUnsure leaves the partitions whose end is not known out of an incremental response that has records of others. They have not had their
// wait, and after an ordinary change of leader an error would make the client back off for far longer than the end is unknown.
func (f *fetcher) omitUnsure() {
	for i := range f.parts {
		if p := &f.parts[i]; p.unsure {
			p.include = false
		}
	}
}
