package storesim

import (
	"context"
	"errors"
	"fmt"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/backup/catalog"
	restore "github.com/chronik-io/chronik/internal/remote/backup/restore/steps"
	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/storage/partition"
)

// restoreOf is a restore, as the checker knows it.
type restoreOf struct {
	from   *cluster
	backup *saved
	lost   *part // of the old cluster; it has lost its chunk that ends at lostTo
	lostTo int64
}

// restore restores a backup into a new cluster, whose default retention would delete everything.
func (w *world) restore(r *restoreOf) *cluster {
	c := w.found(fmt.Sprint("restored", len(w.clusters)), 1)
	c.source, c.inexact, c.quiet = r, true, true
	c.start()
	w.await("the restore to begin", func() bool {
		if c.image.Store() != nil {
			c.beginRestore()
		}
		return c.image.LastRestore() != nil
	})
	w.await("the restore to end", func() bool {
		running, progress := c.image.Restore(), c.image.RestoreProgress()
		if running != nil && (running.Failure != "" || progress.Failed > 0 && progress.Filling == 0) {
			c.checkFailedRestore()
			_ = c.term.controller.Restores.ResumeRestore(background, running.Cluster, running.Backup, true) // it is repeated
		}
		return running == nil
	})
	return c
}

func (c *cluster) beginRestore() {
	here, r := restore.Here{Controller: c.term.controller.Restores}, c.source
	plan, err := restore.MakePlan(background, c.store(), here, r.from.id, catalog.Selector{ID: r.backup.id.String()})
	switch {
	case err != nil || c.image.LastRestore() != nil:
	case len(plan.Obstacles) > 0:
		c.w.failf("backup %s of %s cannot be restored: %s", r.backup.id, r.from, plan.Obstacles)
	case plan.Backup.ID != r.backup.id:
		c.w.failf("the restore of backup %s of %s has chosen %s", r.backup.id, r.from, plan.Backup.ID)
	default:
		_ = here.Controller.StartRestore(background, plan.Restore) // it is repeated
	}
}

// direct stands for the director of a restore.
func (t *term) direct() {
	x := restore.Direction{Controller: t.controller.Restores, Nodes: t, Open: func(string) (objstore.Store, error) { return t.c.store(), nil }}
	for t.Image().LastRestore() == nil || t.Image().Restore() != nil {
		err := x.Step(background)
		t.w.noteIf(errors.Is(err, errDeposed), "restore changes its controller")
		t.w.sleep(30)
	}
}

func (t *term) AwaitApplied(_ context.Context, id int32, offset int64) error {
	applied, err := call(t.c, id, func(n *node) int64 { return n.image.Offset() })
	if err == nil && applied < offset {
		return errTimeout
	}
	return err
}

func (t *term) StoreOffsets(_ context.Context, groups []catalog.Group) ([]string, error) {
	return call(t.c, 1, func(*node) []string {
		if t.c.image.Restore() != nil {
			t.c.offset = groups[0].Offsets[0].Offset
		}
		return nil
	})
}

// fill stands for the filler of a node.
func (d *leadership) fill() {
	w, c := d.w, d.part.c
	w.noteIf(d.state.NeedsFilling() && d.end > d.start && !d.Tiered(), "download continues on a new leader")
	for ; d.state.NeedsFilling(); w.sleep(30) {
		if _, err := d.node.Check(background); err != nil || !d.state.NeedsFilling() {
			continue
		}
		f := restore.Filling{Image: d.node.image, TopicID: d.part.folder.Topic, Log: filledLog{d}, From: c.store(), To: c.store(), Parallel: w.shuffled,
			NowMs: w.nowMs, Random: w.rng.Uint64, Requests: 2, Blocks: 2, PageEntries: w.pageEntries,
			Report: func(ctx context.Context, r metadata.FillReport) error {
				return tell(&w.schedule, func() error { return c.term.controller.Restores.ReportFill(ctx, r) })
			}}
		w.tracef("%s has filled: %v", d.replica, f.Run(background))
	}
}

// filledLog is a restore.Log.
type filledLog struct{ *leadership }

func (l filledLog) Append(ctx context.Context, data []byte) error {
	batches, err := l.w.decode(data)
	for _, b := range batches {
		if b.base < l.end {
			return partition.ErrBadBatch
		}
		_ = l.AppendGap(ctx, b.base)
		l.append(b.record)
	}
	return err
}

func (l filledLog) AppendGap(_ context.Context, to int64) error {
	if to > l.end {
		l.append(&record{kind: gap, count: to - l.end})
	}
	return nil
}

func (l filledLog) Commit(_ context.Context, start int64) error {
	if !l.w.within(400, func() bool { return l.hw == l.end }) {
		return errTimeout
	}
	if start == 0 {
		return nil
	}
	l.start = max(l.start, start)
	return l.awaitStart(start)
}
