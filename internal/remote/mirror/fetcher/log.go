package fetcher

import (
	"github.com/chronik-io/chronik/internal/cluster/replica"
	"github.com/chronik-io/chronik/internal/remote/mirror/copier"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

// leaderLog is a replica that this node leads in one epoch, as a copier.Log.
type leaderLog struct {
	*replica.Replica
	epoch int32
}

func (l leaderLog) Open() []copier.Transaction {
	var open []copier.Transaction
	for _, t := range l.OpenTransactions() {
		open = append(open, copier.Transaction(t))
	}
	return open
}

func (l leaderLog) FirstOffset() (int64, error) {
	start, end := l.Start(), l.End()
	if logStart := l.LogStart(); logStart < start { // the beginning of the log is only in the store
		return logStart, nil
	}
	if start == end {
		return end, nil
	}
	b, err := l.Log().Read(nil, start, end, 1, true)
	if err != nil || len(b) == 0 {
		return end, err
	}
	h, err := recordbatch.ParseHeader(b)
	return h.BaseOffset, err
}

func (l leaderLog) Append(batches []byte) error { return l.AppendMirrored(l.epoch, batches) }

func (l leaderLog) AppendGap(to int64) error { return l.Replica.AppendGap(l.epoch, to) }

func (l leaderLog) AppendAbort(producerID int64, producerEpoch int16, timestampMs int64) error {
	return l.Replica.AppendAbort(l.epoch, partition.Abort{Offset: l.End(), ProducerID: producerID, ProducerEpoch: producerEpoch, TimestampMs: timestampMs})
}

func (l leaderLog) AdvanceStart(offset int64) error { return l.AdvanceMirroredStart(l.epoch, offset) }
