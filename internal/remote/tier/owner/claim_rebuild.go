package owner

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sort"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

// rebuild sets the head of a tiered log whose manifest is lost to the intact chunks below E. It ends before a hole from which on the disks
// have all that is left, because the leader uploads that again. Other holes stay listed, and fail their readers (S13).
// In a takeover it ends where the disks begin, because another copy may have written the later chunks.
func (d *decision) rebuild(ctx context.Context, takeover bool) error {
	known, err := d.knownEntries(ctx)
	if err != nil {
		return err
	}
	chunks, err := d.intactChunks(ctx, known)
	if err != nil {
		return err
	}
	local, err := d.bounds(ctx, 0)
	if err != nil {
		return err
	}
	if takeover {
		chunks = slices.DeleteFunc(chunks, func(e object.Entry) bool { return e.Base >= local.Start })
	}
	if err := d.compareOverlaps(ctx, chunks); err != nil {
		return err
	}
	var entries []object.Entry
	var holes []span
	var taken []object.ID
	end := d.old.LogStart
	for _, e := range longestChain(chunks, end) {
		if e.Base > end && e.Base >= local.Start {
			break
		} else if e.Base > end {
			holes, entries = append(holes, span{end, e.Base}), append(entries, holeBefore(e, end, known))
		}
		entries, taken, end = append(entries, e), append(taken, e.ID), e.End
	}
	if err := d.checkHistory(taken); err != nil {
		return err
	}
	start := d.noteLosses(&candidate{missing: holes}, d.old.LogStart, end, local.Start)
	if end <= start {
		d.empty(start, true)
		return nil
	}
	m := &object.Manifest{Entries: entries[object.FindEntry(entries, start):],
		State: object.State{LogStart: start, End: end, EndEpoch: -1, Verbatim: end, Delete: true, Tiered: true, WrittenMs: d.nowMs}}
	if end == d.old.End {
		m.EndEpoch = d.old.EndEpoch
		m.Transactions, err = d.spanning(ctx, m.Entries)
	}
	d.outcome, d.rebuilt = adopted, m
	d.head.Head = metadata.Head{LogStart: start, End: end, EndEpoch: m.EndEpoch, Tiered: true}
	return err
}

// knownEntries returns the entries of the newest readable manifest, without those of lost pages.
func (d *decision) knownEntries(ctx context.Context) (map[object.ID]object.Entry, error) {
	known := map[object.ID]object.Entry{}
	for _, id := range d.survey.manifests {
		m, err := object.ReadListedManifest(ctx, d.survey.store, d.folder, id)
		if object.Lost(err) {
			continue
		} else if err != nil {
			return nil, err
		}
		all := m.Entries
		for _, p := range m.Pages {
			entries, err := object.ReadPage(ctx, d.survey.store, d.folder, p)
			if err != nil && !object.Lost(err) {
				return nil, err
			}
			all = append(all, entries...)
		}
		for _, e := range all {
			known[e.ID] = e
		}
		break
	}
	return known, nil
}

// intactChunks returns the chunks that the lost manifest may have listed, in the order of Base.
func (d *decision) intactChunks(ctx context.Context, known map[object.ID]object.Entry) (chunks []object.Entry, err error) {
	for _, id := range slices.SortedFunc(maps.Keys(d.survey.chunks), compareIDs) {
		if id.Sequence > d.old.Manifest.Sequence {
			continue
		}
		e, ok := known[id]
		if size := d.survey.chunks[id]; !ok || e.Size() != size {
			if e, err = object.ReadEntry(ctx, d.survey.store, d.folder, id, size); object.Lost(err) {
				continue
			} else if err != nil {
				return nil, err
			}
			e.WrittenMs = d.nowMs
		}
		if slices.Contains(d.survey.marked, id) { // it may have been put back
			if _, err := object.VerifyChunk(ctx, d.survey.store, d.folder, e, nil); object.Lost(err) {
				continue
			} else if err != nil {
				return nil, err
			}
		}
		if e.End > d.old.LogStart && e.End <= d.old.End {
			chunks = append(chunks, e)
		}
	}
	slices.SortStableFunc(chunks, func(a, b object.Entry) int { return cmp.Compare(a.Base, b.Base) })
	return chunks, nil
}

func compareIDs(a, b object.ID) int {
	return cmp.Or(cmp.Compare(a.Sequence, b.Sequence), cmp.Compare(a.Epoch, b.Epoch), cmp.Compare(a.Random, b.Random))
}

// compareOverlaps refuses chunks, in the order of Base, that have different batches at the same offsets. Only the manifest knew the right one.
func (d *decision) compareOverlaps(ctx context.Context, chunks []object.Entry) error {
	var last object.Entry // the one that reaches furthest
	for _, e := range chunks {
		if from, to := max(e.Base, d.old.LogStart), min(e.End, last.End); from < to && e.Checksum != last.Checksum {
			var both [2][]recordbatch.Header
			for i, chunk := range []object.Entry{last, e} {
				_, err := d.survey.scan(ctx, chunk, func(h recordbatch.Header) {
					if h.LastOffset() >= from && h.BaseOffset < to {
						both[i] = append(both[i], h)
					}
				})
				if err != nil {
					return err
				}
			}
			if !slices.EqualFunc(both[0], both[1], func(a, b recordbatch.Header) bool { return BatchOf(a).same(BatchOf(b)) }) {
				return fmt.Errorf("%w: %s and %s differ between offsets %d and %d; move the wrong one out of the store", ErrClaimRefused,
					d.folder.Name(last.ID, object.KindChunk), d.folder.Name(e.ID, object.KindChunk), from, to-1)
			}
		}
		if e.End > last.End {
			last = e
		}
	}
	return nil
}

// checkHistory refuses a chunk from before an unclean election if names show that the lost manifest did not list it. Its offsets may have
// got other records since. chain is in the order of offsets. Footers do not tell histories apart.
func (d *decision) checkHistory(chain []object.ID) error {
	// No head has listed an object if a later leader has used its sequence number, or a lower one (S2).
	all := slices.AppendSeq(append(slices.Clone(d.survey.manifests), idOf(d.old.Manifest)), maps.Keys(d.survey.chunks))
	slices.SortFunc(all, func(a, b object.ID) int {
		return cmp.Or(cmp.Compare(a.Sequence, b.Sequence), cmp.Compare(b.Epoch, a.Epoch), compareIDs(a, b))
	})
	overtaken, latest := map[object.ID]object.ID{}, all[0]
	for _, id := range all {
		if id.Epoch < latest.Epoch {
			overtaken[id] = latest
		} else {
			latest = id
		}
	}
	var newest object.ID // of the chunks before; a head replaces chunks only together with all that follow them (S3)
	for _, id := range chain {
		by, stale := overtaken[id]
		if id.Sequence < newest.Sequence {
			by, stale = newest, true
		} else {
			newest = id
		}
		if stale && id.Epoch < d.topic.Partition(d.folder.Partition).UncleanEpoch {
			return fmt.Errorf("%w: %s may have records that an unclean election has replaced, because %s supersedes it; move the chunk out of the store",
				ErrClaimRefused, d.folder.Name(id, object.KindChunk), d.folder.Name(by, "*"))
		}
	}
	return nil
}

// scan visits the batches of a chunk, and returns its footer. It holds one block at a time.
func (s *survey) scan(ctx context.Context, e object.Entry, visit func(recordbatch.Header)) (*object.Footer, error) {
	footer, err := object.ReadFooter(ctx, s.store, s.folder, e)
	if err != nil {
		return nil, err
	}
	var data []byte
	for _, block := range footer.Blocks {
		data = slices.Grow(data[:0], block.Bytes)[:block.Bytes]
		if err := object.ReadBlock(ctx, s.store, s.folder, e.ID, block, data); err != nil {
			return nil, err
		}
		for b, err := range recordbatch.Batches(data) {
			if err != nil {
				return nil, fmt.Errorf("read %s: %w", s.folder.Name(e.ID, object.KindChunk), err)
			}
			visit(b.Header)
		}
	}
	return footer, nil
}

// longestChain returns, in order, the chunks that cover the most offsets from start on without overlapping. It prefers later ones.
func longestChain(chunks []object.Entry, start int64) (chain []object.Entry) {
	chunks = slices.DeleteFunc(slices.Clone(chunks), func(e object.Entry) bool { return e.End <= start })
	slices.SortFunc(chunks, func(a, b object.Entry) int { return cmp.Or(cmp.Compare(a.End, b.End), compareIDs(a.ID, b.ID)) })
	before := func(e object.Entry) int {
		return sort.Search(len(chunks), func(i int) bool { return chunks[i].End > e.Base })
	}
	covered := make([]int64, len(chunks)+1) // by the best chain of the first n chunks
	with := func(e object.Entry) int64 { return covered[before(e)] + e.End - max(e.Base, start) }
	for i, e := range chunks {
		covered[i+1] = max(covered[i], with(e))
	}
	for n := len(chunks); n > 0; {
		if e := chunks[n-1]; with(e) == covered[n] {
			chain, n = append(chain, e), before(e)
		} else {
			n--
		}
	}
	slices.Reverse(chain)
	return chain
}

// holeBefore returns an entry for the lost offsets from base up to next. Unless the lost chunk is known, and so can be put back, it names
// no object, and expires with next.
func holeBefore(next object.Entry, base int64, known map[object.ID]object.Entry) object.Entry {
	for _, e := range known { // at most one matches
		if e.Base == base && e.End == next.Base {
			return e
		}
	}
	return object.Entry{ID: object.ID{Random: uint64(base)}, Base: base, End: next.Base, MaxTimestampMs: next.MaxTimestampMs,
		WrittenMs: next.WrittenMs, DataBytes: recordbatch.HeaderSize, FooterBytes: object.FooterBytes(1, 0)}
}

// spanning finds the transactions that span E (S4). It reads the chunks backwards until it has as many as the head counts, or one is lost.
func (d *decision) spanning(ctx context.Context, chunks []object.Entry) (list []object.Transaction, _ error) {
	seen := map[int64]bool{} // producers
	for i := len(chunks) - 1; i >= 0 && len(list) < int(d.old.Spanning); i-- {
		open := map[int64]*object.Transaction{} // nil after a marker
		footer, err := d.survey.scan(ctx, chunks[i], func(h recordbatch.Header) {
			switch t := open[h.ProducerID]; {
			case !h.HasProducer() || seen[h.ProducerID]:
			case h.Control():
				open[h.ProducerID] = nil
			case h.Transactional() && t == nil:
				open[h.ProducerID] = &object.Transaction{ProducerID: h.ProducerID, ProducerEpoch: h.ProducerEpoch, First: h.BaseOffset, Commit: true}
			case h.Transactional():
				t.ProducerEpoch = h.ProducerEpoch
			}
		})
		if object.Lost(err) {
			break
		} else if err != nil {
			return nil, err
		}
		for _, a := range footer.AbortedIn(d.old.End, d.old.End) {
			if t := open[a.ProducerID]; t != nil {
				t.First, t.Commit = a.First, false
			}
		}
		for producer, t := range open { // sorted below
			if seen[producer] = true; t != nil {
				list = append(list, *t)
			}
		}
	}
	slices.SortFunc(list, func(a, b object.Transaction) int { return cmp.Compare(a.First, b.First) })
	return list, nil
}
