package fetcher

import (
	"context"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/replica/core"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/remote/mirror/copier"
)

const (
	// maxReports is the number of halts and cut-over offsets in one request.
	maxReports    = 500
	reportTimeout = 10 * time.Second
	// closeEvery is how often step 2 of the cut-over looks whether a log is committed.
	closeEvery = 20 * time.Millisecond
	// resendAfter is how long the metadata may take to show a report.
	resendAfter = 500 * time.Millisecond
)

// reports is what the controller has yet to record.
type reports struct {
	halts    []metadata.MirrorHaltReport
	cutOvers []metadata.CutOverReport
	pending  bool // more will follow
}

// report does step 2 of the cut-over, and sends its results and the halts to the controller. None of this needs a source.
func (f *Fetcher) report(ctx context.Context) {
	var warned time.Time
	for ctx.Err() == nil {
		var all reports
		im, now := f.o.Image(), time.Now()
		for _, p := range *f.led.Load() {
			if len(all.halts)+len(all.cutOvers) < maxReports {
				p.collect(&all, im, now)
			}
		}
		if len(all.halts)+len(all.cutOvers) > 0 {
			call, cancel := context.WithTimeout(ctx, reportTimeout)
			err := f.o.Controller.ReportMirrors(call, all.halts, all.cutOvers)
			cancel()
			if err != nil && ctx.Err() == nil && time.Since(now) > reportTimeout/2 && time.Since(warned) > warnEvery {
				warned = time.Now()
				f.o.Logger.Warn("cannot report mirror partitions to the controller; retrying", "halts", len(all.halts), "cut_overs", len(all.cutOvers), "error", err)
			}
		}
		if all.pending {
			_ = pause.For(ctx, closeEvery)
		} else {
			f.due.wait(ctx, forever)
		}
	}
}

// collect adds what the partition has to report.
func (p *part) collect(to *reports, im *metadata.Image, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	epoch, phase, leads := p.r.MirrorLead()
	t, state := im.Partition(p.id.Topic, p.id.Partition)
	if !leads || state == nil || epoch != p.epoch || epoch != state.LeaderEpoch { // Run sends a signal when that changes
		return
	}
	halted := p.copier != nil && p.copier.Halted() != nil && t.Copies(p.id.Partition)
	if !halted && phase != core.Closing && phase != core.Reopening {
		return
	}
	if to.pending = true; now.Sub(p.reported) < resendAfter {
		return
	}
	if halted {
		h := p.copier.Halted()
		if p.reported.IsZero() {
			p.f.o.Logger.Warn("mirror partition halted", "topic", t.Name, "partition", p.id.Partition, "offset", h.Offset, "reason", h.Text)
		}
		to.halts = append(to.halts, metadata.MirrorHaltReport{TopicID: t.ID, Partition: p.id.Partition, LeaderEpoch: epoch, Code: h.Code, Offset: h.Offset, Text: h.Text})
		p.reported = now
		return
	}
	report := metadata.CutOverReport{TopicID: t.ID, Partition: p.id.Partition, LeaderEpoch: epoch, Offset: p.r.End()}
	// After an unclean election the recorded cut-over is removed first. Markers could carry this log past its offset, unnoticed by the next leader.
	if report.Reopen = phase == core.Reopening; !report.Reopen {
		var err error
		if report.Offset, err = copier.Close(p.log(), now.UnixMilli()); err != nil {
			p.show(err.Error())
			return
		}
		if p.show(""); report.Offset == None {
			return
		}
	}
	to.cutOvers, p.reported = append(to.cutOvers, report), now
}
