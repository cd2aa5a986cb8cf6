package upload

import (
	"cmp"
	"context"
	"errors"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
	"github.com/chronik-io/chronik/internal/storage/partition"
)

// Partition uploads one partition in one leader epoch.
type Partition struct {
	o      *Options
	folder object.Folder
	epoch  int32
	log    Replica

	goal     *goal
	draft    *draft
	proposal *proposal
	stored   stored
	lost     bool // the head refers to a lost or wrong object
	reported bool // Again has set lost, and the chunks that the disk has whole are still to be replaced
	// inspected is the offset below which a listing has last shown the chunks of all local records.
	inspected int64
	// replacedIn is the sequence number of the last head of this epoch that replaced all the chunks it could, which ends a conflict; 0 for none.
	replacedIn int64
	// awaited is an offset of the metadata log at which the head had a sequence number.
	awaited struct{ sequence, offset int64 }
}

// goal asks for a head that has everything below an offset.
type goal struct {
	offset  int64
	noted   bool  // offset is set; otherwise it will be the high watermark
	sinceMs int64 // when it was noted, or progress was last proposed
}

// proposal is a head on its way to the metadata log.
type proposal struct {
	change    metadata.HeadChange
	meets     *goal
	replaces  bool  // it keeps no earlier chunk that the disk has whole
	addsFrom  int64 // no chunk that it adds begins below this offset
	committed bool
}

// WithDefaults returns the options with their defaults, for New.
func (o Options) WithDefaults() *Options {
	if o.Memory == nil {
		o.Memory = heap{}
	}
	o.ChunkBytes, o.BlockBytes = cmp.Or(o.ChunkBytes, object.ChunkBytes), cmp.Or(o.BlockBytes, object.BlockBytes)
	o.ProgressMs, o.MaxPending = cmp.Or(o.ProgressMs, Progress.Milliseconds()), cmp.Or(o.MaxPending, 256)
	o.MergeFrom, o.MergeBytes = cmp.Or(o.MergeFrom, mergeFrom), cmp.Or(o.MergeBytes, min(mergeBytes, o.ChunkBytes))
	return &o
}

// New returns the Partition of a leader epoch. o is a result of WithDefaults. Call Pause when it is no longer used.
func New(o *Options, folder object.Folder, epoch int32, log Replica) *Partition {
	return &Partition{o: o, folder: folder, epoch: epoch, log: log}
}

// Backup sets the goal of step 3 of a backup (S16), in place of any other. The next Step notes the high watermark.
func (p *Partition) Backup() { p.goal = &goal{} }

// Hurry asks for a head with the stable records of a tiered log, because its mirror will soon wait for one (X26). A goal behind an open
// transaction commits what it has, since the marker may not be fetched before that.
func (p *Partition) Hurry() {
	v, err := p.log.View()
	switch stable := p.log.StableOffset(); {
	case err != nil || p.proposal != nil || !v.Head.IsTiered() || stable <= v.Head.End: // Step reports the error
	case p.goal == nil:
		p.setGoal(stable)
	case p.goal.offset > stable:
		p.goal.sinceMs = p.o.NowMs() - p.o.ProgressMs
	}
}

// HasGoal reports whether the partition is working towards a head.
func (p *Partition) HasGoal() bool { return p.goal != nil }

// Again records that the head with a sequence number refers to a lost object. The next head replaces the chunks whose records are all
// in the local log (S3).
func (p *Partition) Again(sequence int64) {
	if sequence >= p.replacedIn {
		p.lose()
		p.reported = true
	}
}

func (p *Partition) lose() {
	p.lost, p.stored, p.inspected = true, stored{}, 0
	if p.draft != nil && p.draft.keeps {
		p.dropDraft()
	}
}

// Pause drops a draft that holds a snapshot, which keeps the files that the cleaner has replaced. The upload then begins again.
func (p *Partition) Pause() {
	if p.draft != nil && p.draft.snapshot != nil {
		p.dropDraft()
	}
}

// Resolve records the outcome of the change of a Proposed: nil if it is committed. After an error the change is not sent again. If it
// should be committed all the same, it only makes the next one stale.
func (p *Partition) Resolve(outcome error) {
	if p.proposal != nil && outcome == nil {
		p.proposal.committed = true
	} else {
		p.proposal = nil
	}
}

// Step uploads at most one chunk and one manifest.
func (p *Partition) Step(ctx context.Context) (Result, error) {
	v, err := p.log.View()
	if err != nil {
		return Result{}, err
	}
	if g := p.goal; g != nil && !g.noted {
		p.setGoal(p.log.HighWatermark())
	}
	if sent := p.proposal; sent != nil {
		if !sent.committed || v.head().Sequence < sent.change.Sequence {
			return Result{State: Proposed, Change: sent.change}, nil
		}
		if p.proposal = nil; sent.replaces {
			p.lost, p.replacedIn = false, sent.change.Sequence
			p.reported = false
		}
		p.inspected = min(p.inspected, sent.addsFrom)
		p.dropDraft()
		if p.goal != nil && sent.meets == p.goal {
			return p.reached(v), nil
		}
	}
	switch {
	case v.ends():
		p.dropDraft()
		c := p.ending(v)
		return p.propose(proposal{change: c, replaces: c.Manifest.IsZero()}), nil
	case v.Trashed || !v.Policy.Uploads():
		return p.withoutUploads(ctx, v)
	case v.begins() && p.goal == nil:
		p.setGoal(0)
	}
	return p.upload(ctx, v)
}

// Unsettled reports whether a head must change because the topic's settings have. Step then does that.
func (v View) Unsettled() bool { return v.begins() || v.ends() }

// begins reports whether tiering is to begin (S8).
func (v View) begins() bool {
	return !v.Trashed && v.Policy.Tiered && !v.Policy.Frozen && !v.Head.IsTiered()
}

// ends reports whether tiering is to end, or the topic no longer needs its objects. Those of a topic in the trash stay (S10).
func (v View) ends() bool {
	return !v.Trashed && !v.Policy.Tiered && (v.Head.IsTiered() || !v.Policy.BackedUp && !v.head().Manifest.IsZero())
}

func (v View) head() metadata.Head {
	if v.Head == nil {
		return metadata.Head{EndEpoch: -1}
	}
	return *v.Head
}

func (p *Partition) setGoal(offset int64) {
	p.goal = &goal{offset: offset, noted: true, sinceMs: p.o.NowMs()}
}

func (p *Partition) reached(v View) Result {
	p.goal = nil
	return Result{State: Reached, Head: v.Head}
}

func (p *Partition) propose(next proposal) Result {
	p.proposal = &next
	return Result{State: Proposed, Change: next.change}
}

// withoutUploads is Step for a topic that stores no further records. Retention still applies to one that is frozen (S15).
func (p *Partition) withoutUploads(ctx context.Context, v View) (Result, error) {
	p.dropDraft()
	switch {
	case p.goal == nil:
		return Result{}, nil
	case v.Trashed || !v.Head.IsTiered():
		return p.reached(v), nil
	}
	d, err := p.continued(ctx, v)
	if err != nil {
		return Result{}, err
	}
	p.draft = d
	return p.finish(ctx, v, p.goal)
}

func (p *Partition) upload(ctx context.Context, v View) (Result, error) {
	g := p.goal
	overdue := g != nil && p.o.NowMs()-g.sinceMs >= p.o.ProgressMs
	if g == nil || p.log.StableOffset() < g.offset && !overdue {
		return p.uploadAhead(ctx, v)
	}
	if err := p.plan(ctx, v); err != nil {
		return Result{}, err
	}
	d, bytes := p.draft, int64(0)
	if d.scanned < max(g.offset, d.atLeast) {
		var err error
		bytes, err = p.chunk(ctx, v, false)
		progressed := p.draft == d && len(d.chunks) > 0 && d.scanned >= d.atLeast
		if errors.Is(err, partition.ErrCorrupt) && progressed { // the goal lies behind damage
			return p.finish(ctx, v, nil)
		}
		if err != nil || p.draft != d {
			return Result{State: More}, err
		}
	}
	var r Result
	var err error
	switch {
	case d.scanned >= max(g.offset, d.atLeast):
		r, err = p.finish(ctx, v, g)
	case overdue && d.scanned >= d.atLeast:
		if r, err = p.finish(ctx, v, nil); err == nil && r.State != Early {
			g.sinceMs = p.o.NowMs()
		}
	case bytes == 0:
		r.State = Blocked
	default:
		r.State = More
	}
	r.Bytes = bytes
	return r, err
}

// uploadAhead uploads a full chunk before a head needs it (S3). A compacted log does not, because the cleaner may change it before then.
func (p *Partition) uploadAhead(ctx context.Context, v View) (Result, error) {
	rest := Result{State: Idle}
	if p.goal != nil {
		rest.State = Blocked
	}
	if p.draft != nil && !p.follows(v) {
		p.dropDraft()
	}
	wanted := p.goal != nil || p.o.Scheduled || v.Head.IsTiered()
	if v.Compact || !wanted || p.Backlog(v) < int64(p.o.ChunkBytes) {
		return rest, nil
	}
	if err := p.plan(ctx, v); err != nil {
		return Result{}, err
	}
	bytes, err := p.chunk(ctx, v, true)
	if err != nil || bytes == 0 {
		return rest, err
	}
	return Result{State: More, Bytes: bytes}, nil
}

// Backlog returns about how many bytes of the log are in no chunk yet, up to the size of one.
func (p *Partition) Backlog(v View) int64 {
	from := v.head().End
	if p.draft != nil {
		from = p.draft.end
	}
	return p.log.SizeFrom(max(from, p.log.Start()), int64(p.o.ChunkBytes))
}

// newID names an object of the head that follows h (S2).
func (p *Partition) newID(h *metadata.Head) object.ID {
	return object.ID{Sequence: h.NextSequence(), Epoch: p.epoch, Random: p.o.Random()}
}
