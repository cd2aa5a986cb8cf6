package steps

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/uuid"
)

// Log is the log of a partition that this node leads in one leader epoch. Its changes fail in any other.
type Log interface {
	End() int64
	// Append appends batches at their own offsets, after gaps if necessary. It may change their leader epochs.
	Append(ctx context.Context, batches []byte) error
	// AppendGap moves the end up to an offset.
	AppendGap(ctx context.Context, to int64) error
	// Commit waits until the whole log is committed, and every replica that may be elected has moved its log start up to start.
	Commit(ctx context.Context, start int64) error
	OpenTransactions() []partition.OpenTransaction
	EpochAt(offset int64) (epoch int32, ok bool)
	CleanPoints() partition.CleanPoints
}

// Filling is a leader's part in a restore, for one partition.
type Filling struct {
	// Image is the leader's metadata, in which the partition needs filling.
	Image     *metadata.Image
	TopicID   uuid.UUID
	Partition int32
	Log       Log
	// From has the backup. To is this cluster's store, whose owner the caller has checked (S6).
	From, To objstore.Store
	// Report returns when the controller has committed a report.
	Report func(context.Context, metadata.FillReport) error
	// Parallel runs task(0) to task(n-1), possibly at the same time, and returns when all have.
	Parallel func(n int, task func(i int))
	NowMs    func() int64
	Random   func() uint64
	// Progress, which may be nil, is called with bytes that are done, possibly by parallel tasks.
	Progress func(bytes int64)
	// Requests is how many chunks are copied at once [8], and Blocks how many blocks are read ahead [4]. The job holds twice that many blocks.
	Requests, Blocks int
	// PageEntries is that of object.Builder.
	PageEntries int

	state     metadata.PartitionRestore // with the reports of this Filling
	saved     savedLog
	compacted bool
	epoch     int32
	start     int64 // the log start: that of the backup, or the end of a lost object
	own       object.Folder
}

// lostError says that the backup lacks the offsets [base, end).
type lostError struct {
	base, end int64
	err       error
}

func (e *lostError) Error() string { return e.err.Error() }

// asLost returns a lostError if err says that an object with the offsets [base, end) is missing or damaged, and otherwise err.
func asLost(err error, name string, base, end int64) error {
	if err == nil || !object.Lost(err) {
		return err
	}
	if !strings.Contains(err.Error(), name) { // it names the copy
		err = fmt.Errorf("%s: %w", name, err)
	}
	if base < end {
		err = fmt.Errorf("offsets %d to %d are lost: %w", base, end-1, err)
	}
	return &lostError{base, end, err}
}

// worse returns the error to act on. One that may pass comes first, because it may hide a later loss.
func worse(a, b error) error {
	var x, y *lostError
	if a == nil || b != nil && errors.As(a, &x) && (!errors.As(b, &y) || y.end > x.end) {
		return b
	}
	return a
}

// Run brings the partition to its next state in the metadata: filled, failed, or for a tiered log stored, after which it needs another
// Run in the next leader epoch. After an error the caller tries again with a new Filling.
func (f *Filling) Run(ctx context.Context) error {
	_, p := f.Image.Partition(f.TopicID, f.Partition)
	r, from := f.Image.Restore(), p.Restore.From
	f.state, f.epoch, f.start = *p.Restore, p.LeaderEpoch, max(from.LogStart, p.Restore.SkippedTo)
	f.saved = savedLogOf(f.From, r.Cluster, from)
	f.own = object.Folder{Cluster: f.Image.Cluster().ID, Topic: f.TopicID, Partition: f.Partition}
	f.Requests, f.Blocks = cmp.Or(f.Requests, 8), cmp.Or(f.Blocks, 4)
	for {
		err := f.attempt(ctx)
		var lost *lostError
		switch isLost := errors.As(err, &lost); {
		case isLost && r.SkipMissing && lost.end > f.start:
			if err := f.skip(ctx, lost); err != nil {
				return err
			}
		case isLost || permanent(err):
			return f.report(ctx, metadata.FillReport{Outcome: metadata.FillRefused, Failure: err.Error()})
		default:
			return err
		}
	}
}

// permanent reports whether the log or this release will never accept what the backup has.
func permanent(err error) bool {
	return errors.Is(err, object.ErrNewer) || errors.Is(err, partition.ErrTooLarge) || errors.Is(err, partition.ErrBadBatch)
}

func (f *Filling) report(ctx context.Context, r metadata.FillReport) error {
	r.TopicID, r.Partition, r.LeaderEpoch = f.TopicID, f.Partition, f.epoch
	return f.Report(ctx, r)
}

func (f *Filling) progress(bytes int64) {
	if f.Progress != nil {
		f.Progress(bytes)
	}
}

func (f *Filling) attempt(ctx context.Context) error {
	from := f.state.From
	if h := f.Image.Head(f.TopicID, f.Partition); from.Tiered && h != nil {
		return f.continueAtEnd(ctx, h)
	}
	err := f.cut(ctx)
	if err != nil {
		return err
	}
	var m *object.Manifest // nil if no records return
	if f.start < f.state.StoredEnd() {
		if m, err = f.saved.manifest(ctx); err != nil {
			return err
		}
		f.compacted = m.Compact
	}
	if f.state.Altered() {
		return f.fillAltered(ctx, m)
	}
	if from.Tiered {
		return f.storeTiered(ctx, m)
	}
	return f.fillLocal(ctx, m)
}

func idOf(m metadata.ManifestRef) object.ID {
	return object.ID{Sequence: m.Sequence, Epoch: m.Epoch, Random: m.Random}
}

// storeTiered copies a tiered log. Its head begins a leader epoch, in which the replicas move to its end (S11).
func (f *Filling) storeTiered(ctx context.Context, m *object.Manifest) error {
	var s object.State
	if m != nil {
		if err := f.copyChunks(ctx, m); err != nil {
			return err
		}
		s = m.State
	}
	h, err := f.writeManifest(ctx, m, s)
	if err != nil {
		return err
	}
	return f.report(ctx, metadata.FillReport{Outcome: metadata.FillStored, Head: h})
}

// continueAtEnd ends the transactions that span the end of a tiered log whose head is committed.
func (f *Filling) continueAtEnd(ctx context.Context, h *metadata.Head) error {
	if end := f.Log.End(); end < h.End {
		return fmt.Errorf("the log ends at %d, and has not moved to the stored end %d yet", end, h.End)
	}
	var spanning []object.Transaction
	if h.Spanning > 0 {
		m, err := object.ReadManifest(ctx, f.To, f.own, idOf(h.Manifest), h.Manifest.Checksum)
		if err != nil {
			return asLost(err, f.own.Name(idOf(h.Manifest), object.KindManifest), 0, 0) // it cannot be skipped
		}
		spanning = m.Transactions
	}
	if err := f.close(ctx, h.End, spanning); err != nil {
		return err
	}
	return f.report(ctx, metadata.FillReport{Outcome: metadata.FillComplete, Offset: f.Log.End()})
}

// fillLocal downloads a log that is not tiered, and copies it meanwhile, so that the next backup need not upload it.
func (f *Filling) fillLocal(ctx context.Context, m *object.Manifest) error {
	var s object.State
	if m != nil {
		var errs [2]error
		work := [2]func(context.Context, *object.Manifest) error{f.download, f.copyChunks}
		f.Parallel(2, func(i int) { errs[i] = work[i](ctx, m) })
		if err := worse(errs[0], errs[1]); err != nil {
			return err
		}
		s = m.State
	}
	end := f.state.StoredEnd()
	if err := f.extendTo(ctx, end); err != nil {
		return err
	}
	if err := f.close(ctx, end, s.Transactions); err != nil {
		return err
	}
	// The head must describe this log, or the next backup would upload it again (S5, S11).
	if epoch, ok := f.Log.EpochAt(end - 1); ok {
		s.EndEpoch = epoch
	}
	points := f.Log.CleanPoints()
	s.Verbatim, s.Clean = min(points.Verbatim, end), min(points.Clean, end)
	h, err := f.writeManifest(ctx, m, s)
	if err != nil {
		return err
	}
	return f.report(ctx, metadata.FillReport{Outcome: metadata.FillComplete, Offset: f.Log.End(), Head: h})
}

// close appends the markers that the log lacks after the stored end, and commits it. Readers would otherwise hang (S4).
func (f *Filling) close(ctx context.Context, end int64, spanning []object.Transaction) error {
	for i := f.Log.End() - end; i < int64(len(spanning)); i++ { // every leader gives a marker the same offset
		if err := f.appendMarker(ctx, spanning[i].ProducerID, spanning[i].ProducerEpoch, spanning[i].Commit); err != nil {
			return err
		}
	}
	for _, t := range f.Log.OpenTransactions() { // at a cut; or their markers are lost, and their records are below the log start
		if err := f.appendMarker(ctx, t.ProducerID, t.ProducerEpoch, false); err != nil {
			return err
		}
	}
	if f.state.From.Tiered {
		return f.Log.Commit(ctx, 0) // clients see the head's log start
	}
	return f.Log.Commit(ctx, f.start)
}

func (f *Filling) appendMarker(ctx context.Context, producer int64, epoch int16, commit bool) error {
	m := recordbatch.Marker{Commit: commit, CoordinatorEpoch: recordbatch.MirrorCoordinatorEpoch, Started: -1}
	b, err := recordbatch.BuildMarker(producer, epoch, m, f.NowMs())
	if err != nil {
		return err
	}
	recordbatch.PatchBaseOffset(b, f.Log.End())
	return f.Log.Append(ctx, b)
}
