package owner

import (
	"context"
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
)

// sequenceJump is how far a head's sequence number rises above the stored ones. Manifests of another copy that arrive late stay below it, so
// the sweep deletes them, and no later claim takes them for the newest.
const sequenceJump = 1024

// comparedBatches is how many batches a log must share with the store. One would not do: two copies can append the same batch at the same offset
// after different ones, such as a marker in the same millisecond, or a batch that a client has sent to both.
const comparedBatches = 8

type outcome int

const (
	untouched outcome = iota
	kept
	adopted
	uploaded
)

// partition is the plan for a partition.
type partition struct {
	topic   *metadata.Topic
	folder  object.Folder
	stored  bool // the store has its folder
	tiering bool // remote.storage.enable

	outcome outcome
	head    metadata.ClaimedHead
	// source is the manifest from which that of the head is made, if the outcome is adopted.
	source metadata.ManifestRef
	// rebuilt takes the place of source if the manifest is lost. It has no pages, and any number of entries.
	rebuilt *object.Manifest
	changes []chronikapi.ClaimChange
}

func (p *partition) note(kind string, from, to int64) {
	p.changes = append(p.changes, chronikapi.ClaimChange{Kind: kind, Topic: p.topic.Label(), Partition: p.folder.Partition, From: from, To: to})
}

// decision is the planning of one partition.
type decision struct {
	*partition
	survey survey
	logs   Logs
	leader int32
	old    metadata.Head
	latest func() *metadata.Image
	nowMs  int64
}

func (c *Claimer) decide(ctx context.Context, im *metadata.Image, p *partition, choices Choices) (err error) {
	d := &decision{partition: p, survey: survey{store: c.Prefix.Store, folder: p.folder}, logs: c.Logs, old: metadata.Head{EndEpoch: -1},
		latest: c.Prefix.Log.Image, nowMs: c.Prefix.NowMs()}
	if h := im.Head(p.folder.Topic, p.folder.Partition); h != nil {
		d.old = *h
	}
	if p.stored {
		if err := d.survey.list(ctx); err != nil {
			return err
		}
	}
	p.head.TopicID, p.head.Partition, p.head.StoredEpoch = p.folder.Topic, p.folder.Partition, d.survey.epoch
	if state := p.topic.Partition(p.folder.Partition); state == nil { // the head keeps these objects apart if the partition is added later
		p.note(chronikapi.ClaimUnknown, 0, 0)
		d.empty(0, false)
	} else {
		d.leader = state.Leader
		err = d.choose(ctx, choices)
	}
	p.head.LeaderEpoch = d.old.LeaderEpoch // a leader compares it with the epoch of the last unclean election
	p.head.Sequence = max(d.old.Sequence, d.survey.sequence) + sequenceJump
	return err
}

// choose sets the head, except for its sequence number.
func (d *decision) choose(ctx context.Context, choices Choices) (err error) {
	var own *candidate
	if !d.old.Manifest.IsZero() {
		if own, err = d.survey.load(ctx, idOf(d.old.Manifest), d.old); err != nil {
			return err
		} else if own != nil && !own.own {
			own = nil
		}
	}
	newest, err := d.survey.newest(ctx, d.old, own)
	if err != nil {
		return err
	}
	switch unlisted, err := d.unlisted(ctx, own, newest); {
	case err != nil:
		return err
	case unlisted:
		return d.rebuild(ctx, true)
	case own.intact() && newest == own:
		d.keep()
		return nil
	case !d.old.Tiered && !(d.tiering && newest != nil && newest.Tiered):
		return d.fromDisks(ctx, own, newest)
	case newest == nil || newest.End <= d.old.LogStart:
		return d.withoutChunks(ctx, own)
	}
	return d.fromStore(ctx, own, newest, choices)
}

// unlisted reports whether a tiered log has given up records that may be in chunks which only its lost manifest listed. No other copy has
// written those: owner had reached their head (S7), and a claim would have left a newer manifest, and higher sequence numbers.
func (d *decision) unlisted(ctx context.Context, own, newest *candidate) (bool, error) {
	lost := own == nil || own.lostPage
	newer := newest != nil && newest != own && newest.Sequence >= d.old.Manifest.Sequence
	if !d.old.Tiered || d.old.End <= d.old.LogStart || !lost || newer || len(d.survey.chunks) == 0 {
		return false, nil
	}
	local, err := d.bounds(ctx, 0)
	return local.Start > d.old.LogStart && !(newest.intact() && newest.End >= local.Start), err
}

func (d *decision) keep() { d.outcome, d.head.Head = kept, d.old }

func (d *decision) empty(start int64, tiered bool) {
	if !d.old.Manifest.IsZero() {
		d.outcome = uploaded
	}
	d.head.Head = metadata.Head{LogStart: start, End: start, EndEpoch: -1, Tiered: tiered}
}

// fromDisks decides for a log that is not tiered. It wins against the store (S11), so it needs no manifest of another copy.
func (d *decision) fromDisks(ctx context.Context, own, newest *candidate) error {
	if own.intact() {
		d.keep()
	} else {
		d.empty(d.old.LogStart, false)
	}
	if newest == nil || newest.own || newest.Chunks() == 0 || d.leader == metadata.NoLeader {
		return nil
	}
	v, err := d.compare(ctx, newest, newest.End)
	if err == nil && (v.differs || v.End < newest.End) {
		d.note(chronikapi.ClaimNewer, newest.LogStart, newest.End)
	}
	return err
}

// withoutChunks decides for a tiered log whose newest manifest has nothing for it. Unless its own is intact, it begins at its local start.
func (d *decision) withoutChunks(ctx context.Context, own *candidate) error {
	if !d.old.Tiered || own.intact() {
		return d.fromDisks(ctx, own, nil)
	}
	if d.old.End <= d.old.LogStart {
		d.empty(d.old.LogStart, true)
		return nil
	}
	local, err := d.bounds(ctx, 0)
	if err != nil {
		return err
	}
	if d.old.LogStart < local.Start {
		d.note(chronikapi.ClaimLost, d.old.LogStart, local.Start)
	}
	d.empty(max(d.old.LogStart, local.Start), true)
	return nil
}

// fromStore decides for a tiered log. The store wins (S11), but what it has lost is uploaded again if the log has it.
func (d *decision) fromStore(ctx context.Context, own, m *candidate, choices Choices) error {
	present := m.End // the end of the last chunk that exists
	for _, s := range slices.Backward(m.missing) {
		if s.end == present {
			present = s.base
		}
	}
	if present <= max(m.LogStart, d.old.LogStart) {
		return d.withoutChunks(ctx, own)
	}
	v, err := d.compare(ctx, m, present)
	if err == nil && !v.differs && v.End >= present {
		v.differs, err = d.endsOtherwise(ctx, m, present, v.Local)
	}
	if err != nil {
		return err
	}
	start, end := max(m.LogStart, d.old.LogStart), present
	if !d.old.Tiered {
		start = max(start, v.Start) // S8
	}
	conflict := v.differs || v.End < max(end, start)
	switch {
	case conflict && choices.KeepLogs && own.intact():
		d.keep()
		return nil
	case conflict && choices.KeepLogs:
		if end, err = d.boundary(ctx, m, v.Start); err != nil {
			return err
		}
		end, conflict = min(end, present), v.End < min(end, present)
	case !conflict:
		if i := slices.IndexFunc(m.missing, func(s span) bool { return s.end > v.Start }); i >= 0 && m.missing[i].base >= v.Start {
			end = min(end, m.missing[i].base)
		}
	}
	start = d.noteLosses(m, start, end, v.Start)
	switch {
	case conflict && v.differs:
		d.note(chronikapi.ClaimDiscard, v.Start, v.End)
	case conflict:
		d.note(chronikapi.ClaimReset, v.End, max(end, start))
	}
	if end <= start && !conflict {
		d.empty(start, true)
		return nil
	}
	d.outcome, d.source = adopted, metadata.ManifestRef{Sequence: m.Sequence, Epoch: m.Epoch, Random: m.Random, Checksum: m.Checksum}
	d.head.Head = metadata.Head{LogStart: start, End: end, EndEpoch: -1, Tiered: true}
	if v.Batch != nil && v.Batch.Last == end-1 && !v.differs {
		d.head.EndEpoch = v.Batch.Epoch
	}
	d.head.Conflict, d.head.Unclean = conflict, conflict || !m.own && end == m.End && len(m.Transactions) > 0
	return nil
}

// noteLosses reports the records of a log that neither the chunks below end nor the disks have. It returns the log start, which passes
// those at the beginning. Readers of the others get an error (S13), so that no record is skipped unseen and the chunks can be put back.
func (d *decision) noteLosses(m *candidate, start, end, localStart int64) int64 {
	var lost []span
	add := func(s span) {
		if s.base = max(s.base, start); s.base >= s.end {
			return
		}
		if n := len(lost); n > 0 && lost[n-1].end == s.base {
			lost[n-1].end = s.end
		} else {
			lost = append(lost, s)
		}
	}
	for _, s := range m.missing {
		add(span{s.base, min(s.end, end)})
	}
	add(span{end, localStart})
	if len(lost) == 0 {
		return start
	}
	d.note(chronikapi.ClaimLost, lost[0].base, lost[len(lost)-1].end)
	if lost[0].base == start {
		return lost[0].end
	}
	return start
}

// boundary returns the first offset at or after offset at which no chunk of m is open.
func (d *decision) boundary(ctx context.Context, m *candidate, offset int64) (int64, error) {
	if offset <= m.Base() {
		return m.Base(), nil
	}
	e, found, err := m.Find(object.Pages(ctx, d.survey.store, d.folder), offset-1)
	if !found {
		return m.End, err
	}
	return e.End, nil
}

// verdict is a log, compared with a manifest.
type verdict struct {
	Local
	differs bool
}

// compare compares the last batches of the log below end with the stored ones. Epochs would not do: two copies use the same ones.
func (d *decision) compare(ctx context.Context, m *candidate, end int64) (v verdict, err error) {
	if v.Local, err = d.bounds(ctx, end); err != nil {
		return v, err
	}
	offset := min(end, v.End) - 1
	if offset < v.Start || offset < m.Base() {
		v.differs = offset >= v.Start // the store has dropped these offsets
		return v, nil
	}
	stored, err := d.survey.batchAt(ctx, m.Manifest, offset)
	switch {
	case stored == nil: // nothing shows that they are equal, unless the head says so
		v.differs = !m.own
	case v.Batch == nil: // a gap up to the log end
		v.differs = stored.Base < v.End
	default:
		if v.differs = !stored.same(v.Batch); !v.differs && !m.own {
			v.differs, err = d.differsBelow(ctx, m, stored.Base, v.Start)
		}
	}
	return v, err
}

// differsBelow compares the batches before the one at base. It stops where the log or the store has none, which shows nothing.
func (d *decision) differsBelow(ctx context.Context, m *candidate, base, localStart int64) (_ bool, err error) {
	var block []*Batch
	for n := 1; n < comparedBatches && base > max(localStart, m.LogStart, m.Base()); n++ {
		if len(block) == 0 || block[0].Base >= base {
			if block, err = d.survey.batchesAt(ctx, m.Manifest, base-1); err != nil {
				return false, err
			}
		}
		stored := firstFrom(block, base-1)
		local, err := d.inspect(ctx, base)
		if err != nil || stored == nil || local.Batch == nil || max(stored.Base, local.Batch.Base) >= base {
			return false, err
		}
		if !stored.same(local.Batch) {
			return true, nil
		}
		base = stored.Base
	}
	return false, nil
}

// bounds is inspect for the answer that gives the start and end of the log. DeleteRecords and retention go on during a claim, and commit the
// log start before they remove anything (S8), so what they have removed since the plan began is no loss. The log start rises no further than
// the answer shows, or it could pass the log end in it, which would look like a conflict.
func (d *decision) bounds(ctx context.Context, before int64) (Local, error) {
	local, err := d.inspect(ctx, before)
	if h := d.latest().Head(d.folder.Topic, d.folder.Partition); err == nil && d.old.Tiered && h.IsTiered() {
		d.old.LogStart = max(d.old.LogStart, min(h.LogStart, local.Start))
	}
	return local, err
}

func (d *decision) inspect(ctx context.Context, before int64) (Local, error) {
	if d.leader == metadata.NoLeader {
		return Local{}, fmt.Errorf("%w: the partition has no leader whose log could be compared; start its nodes, or elect one", ErrClaimRefused)
	}
	local, err := d.logs.Inspect(ctx, d.leader, Probe{Topic: d.folder.Topic, Partition: d.folder.Partition, Before: before})
	if err != nil {
		return Local{}, fmt.Errorf("ask node %d: %w", d.leader, err)
	}
	return local, nil
}

// write returns the head of a partition. It stores an adopted manifest under the new sequence number, so that a later claim from older disks
// finds the same records.
func (c *Claimer) write(ctx context.Context, p *partition) (metadata.ClaimedHead, error) {
	h := p.head
	if p.outcome != adopted {
		return h, nil
	} else if p.rebuilt != nil {
		return c.writeRebuilt(ctx, p)
	}
	store, pages := c.Prefix.Store, object.Pages(ctx, c.Prefix.Store, p.folder)
	m, err := object.ReadManifest(ctx, store, p.folder, idOf(p.source), p.source.Checksum)
	if err == nil && h.End < m.End {
		err = shorten(m, pages, h.End)
	}
	if err != nil {
		return h, err
	}
	b := c.builder(p)
	m.LogStart, m.Tiered = min(h.LogStart, h.End), true
	if err := b.Keep(pages, m, m.LogStart); err != nil {
		return h, err
	}
	if m, err = b.Finish(ctx, m.State); err != nil {
		return h, err
	}
	return withManifest(h, m), nil
}

func (c *Claimer) builder(p *partition) object.Builder {
	return object.Builder{Store: c.Prefix.Store, Folder: p.folder,
		NewID: func() object.ID {
			return object.ID{Sequence: p.head.Sequence, Epoch: p.head.StoredEpoch, Random: c.Random()}
		}}
}

func withManifest(h metadata.ClaimedHead, m *object.Manifest) metadata.ClaimedHead {
	h.Manifest = metadata.ManifestRef{Sequence: m.Sequence, Epoch: m.Epoch, Random: m.Random, Size: int64(m.Bytes), Checksum: m.Checksum}
	h.Bytes, h.Spanning = m.ChunkBytes(), int32(len(m.Transactions))
	return h
}

// shorten makes m end with the chunk that ends at end. Which transactions span that offset is not known.
func shorten(m *object.Manifest, read object.PageReader, end int64) (err error) {
	if i := m.FindPage(end); i < len(m.Pages) {
		if m.Entries = nil; m.Pages[i].Base < end {
			m.Entries, err = read(m.Pages[i])
		}
		m.Pages = m.Pages[:i]
	}
	m.Entries = m.Entries[:object.FindEntry(m.Entries, end)]
	m.End, m.EndEpoch, m.Transactions = end, -1, nil
	return err
}
