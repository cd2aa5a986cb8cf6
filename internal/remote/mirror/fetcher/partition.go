package fetcher

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/replica"
	"github.com/chronik-io/chronik/internal/cluster/replica/core"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/mirror/copier"
	"github.com/chronik-io/chronik/internal/remote/mirror/source"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/uuid"
)

const (
	// A partition that fails is tried again after leastRetry, and at least every mostRetry.
	leastRetry = 10 * time.Millisecond
	mostRetry  = 2 * time.Second
	// withheldAfter is the number of empty answers for a partition alone after which the status mentions them.
	withheldAfter = 3
)

// part is a read-only partition that this node leads.
type part struct {
	f  *Fetcher
	r  *replica.Replica
	id partition.ID

	mu       sync.Mutex // guards the fields up to shownMu; held during appends
	epoch    int32
	copier   *copier.Copier // of epoch; nil if nothing was copied in it
	began    int64          // when it was created, in Unix milliseconds
	copies   bool           // the copier runs
	ref      source.Ref
	leader   int32 // the source's, in the leader epoch that the copier names
	totals   *totals
	earlier  copier.Status // what the copiers of earlier epochs knew
	retryAt  time.Time
	pause    backoff
	demand   demand
	reported time.Time // when the halt or the cut-over offset of epoch was last sent

	measureAt int64 // the copier's count of bytes at which awaitsStore looks again

	shownMu sync.Mutex // guards shown, so that a hung disk does not hold up the controller; after mu
	shown   shown
}

// shown is what Progress reports beyond the log.
type shown struct {
	copier.Status
	mirror  uuid.UUID
	problem string
}

func newPart(f *Fetcher, r *replica.Replica) *part {
	unknown := copier.Status{SourceStart: None, SourceEnd: None, SourceMs: None, CaughtUpMs: None}
	return &part{f: f, r: r, id: r.ID(), epoch: -1, earlier: unknown, shown: shown{Status: unknown}}
}

// follow applies the metadata. It returns the mirror that is to copy the partition, if any, and false if image and replica disagree.
func (p *part) follow(im *metadata.Image) (mirror uuid.UUID, settled bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	epoch, phase, leads := p.r.MirrorLead()
	t, state := im.Partition(p.id.Topic, p.id.Partition)
	if !leads || state == nil || t.Mirror == nil || state.LeaderEpoch != epoch {
		p.interrupt()
		return mirror, !leads
	}
	if epoch != p.epoch {
		p.begin(epoch)
	}
	p.shownMu.Lock()
	p.shown.mirror, p.shown.SinceMs = t.Mirror.MirrorID, max(p.shown.SinceMs, im.MirrorCaughtUpMs(t))
	p.shownMu.Unlock()
	if phase != core.Copying || !t.Copies(p.id.Partition) || im.MirrorOf(t) == nil {
		p.interrupt()
		return mirror, true
	}
	if p.copier == nil {
		p.start(im, t)
	}
	if im.Cluster().MetadataVersion >= metadata.MirrorAlarmVersion {
		p.copier.SetStoredLoss(state.Mirror.Loss)
	}
	p.copies = true
	return t.Mirror.MirrorID, true
}

// begin ends the copier of an earlier epoch. mu is held.
func (p *part) begin(epoch int32) {
	p.interrupt()
	p.earlier = p.status()
	if epoch != p.epoch+1 { // another node may have led in between, and may have caught up or lost records
		p.earlier.FirstCopy, p.earlier.SinceMs, p.earlier.CaughtUpMs = false, 0, None
	}
	p.epoch, p.copier, p.pause, p.retryAt, p.reported = epoch, nil, 0, time.Time{}, time.Time{}
	p.show("")
}

// start creates the copier. mu is held.
func (p *part) start(im *metadata.Image, t *metadata.Topic) {
	cfg, settings := copier.ConfigOf(im, t, p.id.Partition), p.r.Log().Config()
	cfg.MaxBatchBytes, cfg.Compacted, cfg.DeleteRetentionMs = p.f.o.Replicas.MaxBatchBytes(), settings.Compact, settings.DeleteRetentionMs
	cfg.FirstCopy = cfg.FirstCopy && p.r.End() == 0 || p.earlier.FirstCopy
	cfg.SinceMs = max(cfg.SinceMs, p.earlier.SinceMs)
	cfg.Lost, cfg.LostEnd = max(cfg.Lost, p.earlier.Lost), max(cfg.LostEnd, p.earlier.LostEnd)
	p.copier, p.began = copier.New(cfg, p.log()), time.Now().UnixMilli()
	p.ref = source.Ref{Topic: t.Mirror.SourceName, TopicID: t.Mirror.SourceID, Partition: p.id.Partition}
	p.totals, p.measureAt = p.f.totalsOf(im, im.MirrorOf(t)), 0
	p.show("")
}

func (p *part) log() leaderLog { return leaderLog{p.r, p.epoch} }

// interrupt stops the copier. If it runs again, it compares first (X7). mu is held.
func (p *part) interrupt() {
	if p.copies {
		p.copies = false
		p.copier.Failed()
		p.show("")
	}
}

// retire stops the copier for good.
func (p *part) retire() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.interrupt()
}

// status returns the copier's status, completed by that of earlier ones. mu is held.
func (p *part) status() copier.Status {
	if p.copier == nil {
		return p.earlier
	}
	s, e := p.copier.Status(), &p.earlier
	if s.SourceMs == None {
		s.SourceStart, s.SourceEnd, s.SourceMs = e.SourceStart, e.SourceEnd, e.SourceMs
	}
	s.CaughtUpMs = max(s.CaughtUpMs, e.CaughtUpMs)
	s.Skipped, s.Bytes, s.Records = s.Skipped+e.Skipped, s.Bytes+e.Bytes, s.Records+e.Records
	return s
}

// show publishes the status with a problem, or "" for none. mu is held.
func (p *part) show(problem string) {
	s := p.status()
	if problem == "" && p.copies {
		problem = p.obstacle(&s)
	}
	p.shownMu.Lock()
	defer p.shownMu.Unlock()
	if p.totals != nil && s.Bytes > p.shown.Bytes {
		p.totals.bytes.Add(s.Bytes - p.shown.Bytes)
		p.totals.records.Add(s.Records - p.shown.Records)
	}
	p.shown.Status, p.shown.problem = s, problem
}

// obstacle returns why a copier does not advance although nothing fails, or "". mu is held.
func (p *part) obstacle(s *copier.Status) string {
	switch end := p.r.End(); {
	case s.Blocked:
		return "the source has deleted records that were not copied, and too few offsets are missing to abort the open transactions: " +
			"wait until its log start moves again, or recopy the topic"
	case p.demand.withheld >= withheldAfter:
		return fmt.Sprintf("the source's log ends at offset %d, but it sends no records from offset %d on: copying continues with its next record", s.SourceEnd, end)
	case s.SourceEnd != None && s.SourceEnd < end && s.SourceMs-max(s.CaughtUpMs, p.began) > warnAfter.Milliseconds():
		return fmt.Sprintf("the source's high watermark is %d, below the end of the copy at %d: check the source's health", s.SourceEnd, end)
	}
	return ""
}

// settle records the outcome of a step. After an error the partition pauses. mu is held.
func (p *part) settle(err error, now time.Time) {
	if p.copier.Halted() != nil {
		p.f.due.send()
	}
	if err == nil {
		p.pause = 0
		p.show("")
		return
	}
	pause := p.pause.next(leastRetry, mostRetry)
	p.retryAt = now.Add(pause)
	if pause < mostRetry/8 { // a fast copy often waits for a moment, and an election is no problem
		p.show("")
		return
	}
	p.show(source.Printable(err.Error()))
}

// with calls fn under mu if the copier runs.
func (p *part) with(fn func(c *copier.Copier)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.copies && p.copier.Halted() == nil {
		fn(p.copier)
	}
}

// progress returns the partition's progress. ok is false while this node does not lead it.
func (p *part) progress(now time.Time) (pr Progress, ok bool) {
	nowMs := now.UnixMilli()
	if p.mu.TryLock() {
		if p.copier != nil {
			_ = p.copier.Tick(nowMs) // the next fetch repeats it, and shows the error
			p.show(p.lastShown().problem)
		}
		p.mu.Unlock()
	}
	s := p.lastShown()
	epoch, _, leads := p.r.MirrorLead()
	age := func(ms int64) int64 {
		if ms == None {
			return None
		}
		return max(nowMs-ms, 0)
	}
	pr = Progress{TopicID: p.id.Topic, Partition: p.id.Partition, LeaderEpoch: epoch,
		Start: p.r.LogStart(), StableOffset: p.r.LastStableOffset(), HighWatermark: p.r.HighWatermark(), End: p.r.End(),
		OpenTransactions: int64(len(p.r.OpenTransactions())),
		SourceStart:      s.SourceStart, SourceEnd: s.SourceEnd, SourceAgeMs: age(s.SourceMs), BehindMs: age(s.CaughtUpMs), SinceMs: s.SinceMs,
		FirstCopy: s.FirstCopy, Unverified: s.Unverified, Blocked: s.Blocked,
		Skipped: s.Skipped, Bytes: s.Bytes, Records: s.Records, Error: s.problem, Lost: s.Lost, LostEnd: s.LostEnd,
		Damage: p.damage()}
	return pr, leads && p.r.LeaderEpoch() == epoch
}

// damage returns what is known to be damaged, or nil.
func (p *part) damage() *Damage {
	if p.r.Damaged() == nil {
		return nil
	}
	d := &Damage{Lasting: replica.NeedsOperator(p.r.Holders())}
	for _, r := range slices.Backward(p.r.Log().Damage()) {
		d.First = r.From
		d.Offsets += r.To - r.From
	}
	return d
}

func (p *part) lastShown() shown {
	p.shownMu.Lock()
	defer p.shownMu.Unlock()
	return p.shown
}
