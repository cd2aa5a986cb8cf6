package restore

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/replica"
	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/remote/backup/restore/steps"
	"github.com/chronik-io/chronik/internal/storage/partition"
)

const (
	// patience bounds a wait for followers or the disk. The partition then makes room for others, and the user learns the cause.
	patience = 10 * time.Second
	// The pause after a refused append doubles from shortestPause to longestPause.
	shortestPause = time.Millisecond
	longestPause  = 32 * time.Millisecond
)

// ledLog is a replica as a steps.Log.
type ledLog struct {
	r     *replica.Replica
	epoch int32
}

func (l *ledLog) End() int64                                    { return l.r.End() }
func (l *ledLog) OpenTransactions() []partition.OpenTransaction { return l.r.OpenTransactions() }
func (l *ledLog) EpochAt(offset int64) (int32, bool)            { return l.r.Log().EpochAt(offset) }
func (l *ledLog) CleanPoints() partition.CleanPoints            { return l.r.Log().CleanPoints() }

func (l *ledLog) Append(ctx context.Context, batches []byte) error {
	return whenFree(ctx, func() error {
		if batches = steps.BatchesFrom(batches, l.r.End()); len(batches) == 0 {
			return nil
		}
		if err := l.r.AdmitMirrored(len(batches)); err != nil { // before the checksums are computed
			return fmt.Errorf("%w: %w", replica.ErrBusy, err)
		}
		return l.r.AppendMirrored(l.epoch, batches)
	})
}

func (l *ledLog) AppendGap(ctx context.Context, to int64) error {
	return whenFree(ctx, func() error { return l.r.AppendGap(l.epoch, to) })
}

// whenFree repeats an append that the log cannot take yet.
func whenFree(ctx context.Context, write func() error) error {
	began := time.Now()
	for wait := shortestPause; ; wait = min(2*wait, longestPause) {
		err := write()
		if !errors.Is(err, replica.ErrBusy) || time.Since(began) > patience {
			return err
		}
		if err := pause.For(ctx, wait); err != nil {
			return err
		}
	}
}

func (l *ledLog) Commit(ctx context.Context, start int64) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	err := l.r.AwaitHighWatermark(ctx, l.epoch, l.r.End())
	if err == nil && start > 0 {
		if err = l.r.AdvanceMirroredStart(l.epoch, start); err == nil {
			err = l.r.AwaitStart(ctx, start)
		}
	}
	if err != nil {
		return fmt.Errorf("wait for the followers: %w", err)
	}
	return nil
}
