package partition

import (
	"context"
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

// This file ends the transactions that span the stored end E, after an unclean election has lost their markers (S11).

// Spanning is a transaction with records below the stored end and its marker at or above it (S4).
type Spanning struct {
	ProducerID    int64
	ProducerEpoch int16
	Commit        bool
}

// PauseTransactions makes Append reject transactional batches and markers of a leader epoch with ErrPaused, until EndSpanning succeeds in
// it. The producer of a spanning transaction may be in a later one, whose batches and marker would otherwise count for the earlier.
func (l *Log) PauseTransactions(epoch int32) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.txnPausedIn = epoch + 1
}

// EndSpanning appends, as the leader of epoch, the markers that the log lacks for transactions that span storedEnd, and ends the pause of
// PauseTransactions. It returns how many it has appended, also with an error. It can be repeated. It may read the log from storedEnd on.
func (l *Log) EndSpanning(ctx context.Context, epoch int32, storedEnd int64, spanning []Spanning) (appended int, err error) {
	lacking, err := l.withoutMarker(ctx, storedEnd, spanning)
	if err != nil {
		return 0, fmt.Errorf("find markers in %s: %w", l.id, err)
	}
	for _, t := range lacking {
		if err := l.appendSpanning(epoch, t); err != nil {
			return appended, err
		}
		appended++
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.txnPausedIn == epoch+1 {
		l.txnPausedIn = 0
	}
	return appended, nil
}

// withoutMarker returns the transactions that the log has not ended. A spanning transaction ends with its producer's first marker from
// storedEnd on. Whether the producer has a transaction open does not tell: that may be a later one, and a log that was reset has none.
func (l *Log) withoutMarker(ctx context.Context, storedEnd int64, spanning []Spanning) ([]Spanning, error) {
	stillOpen := func(t Spanning) bool {
		p := l.Progress(t.ProducerID)
		return p.Open && p.FirstOffset < storedEnd
	}
	if l.Start() > storedEnd { // markers may have been deleted, and the stored records of these transactions with them
		return slices.DeleteFunc(slices.Clone(spanning), func(t Spanning) bool { return !stillOpen(t) }), nil
	}
	sought, ended := map[int64]bool{}, map[int64]bool{}
	for _, t := range spanning {
		if !stillOpen(t) {
			sought[t.ProducerID] = true
		}
	}
	var buf []byte
	for at, end := storedEnd, l.End(); at < end && len(ended) < len(sought); {
		err := ctx.Err()
		if err == nil {
			buf, err = l.Read(buf[:0], at, end, checksumBytes, true)
		}
		if err != nil {
			return nil, err
		}
		if len(buf) == 0 {
			break // only a gap is left
		}
		for b, err := range recordbatch.Batches(buf) {
			if err != nil {
				return nil, fmt.Errorf("%w: %w", ErrCorrupt, err)
			}
			if b.Control() && sought[b.ProducerID] {
				ended[b.ProducerID] = true
			}
			at = b.LastOffset() + 1
		}
	}
	return slices.DeleteFunc(slices.Clone(spanning), func(t Spanning) bool { return ended[t.ProducerID] }), nil
}

// appendSpanning appends one marker. It does not name its transaction (T2), because the start time is lost with the original.
func (l *Log) appendSpanning(epoch int32, t Spanning) error {
	nowMs := l.store.opts.Now().UnixMilli()
	producerEpoch := max(t.ProducerEpoch, l.Progress(t.ProducerID).Epoch)
	batch, err := recordbatch.BuildMarker(t.ProducerID, producerEpoch, recordbatch.Marker{Commit: t.Commit, Started: -1}, nowMs)
	var info recordbatch.Info
	if err == nil {
		info, err = recordbatch.Validate(batch, recordbatch.Limits{Internal: true})
	}
	if err != nil {
		return fmt.Errorf("build marker of producer %d: %w", t.ProducerID, err)
	}
	_, err = l.Append(batch, AppendOptions{Info: info, LeaderEpoch: epoch, NowMs: nowMs, Internal: true, spanning: true})
	return err
}
