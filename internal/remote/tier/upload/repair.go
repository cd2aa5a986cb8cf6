package upload

import (
	"context"
	"slices"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
)

// repairs reports whether the next head of a tiered log may replace a lost object with local records.
func (p *Partition) repairs(h metadata.Head) bool {
	return p.lost && (p.reported || p.log.Start() <= h.LogStart)
}

// repairing moves a draft that continues a tiered head back to the first chunk that the disk has whole (S3). The draft must then reach E
// again.
//
// S4 needs nothing from the chunks that are kept. The local index has every aborted transaction with a record in the new chunks. A
// transaction that begins before them and spans their end also spans E, so the manifest lists it.
func (p *Partition) repairing(ctx context.Context, v View, d *draft) (*draft, error) {
	from := d.end
	if d.keeps {
		m, err := p.manifest(ctx, v)
		if err == nil {
			from, err = boundary(m, p.pages(ctx), p.log.Start())
		}
		if err != nil {
			return nil, err
		}
	}
	if from >= d.end {
		p.reported = false
		return d, nil
	}
	d.atLeast, d.replacesFrom, d.end, d.scanned = d.end, from, from, from
	d.transactions = slices.DeleteFunc(slices.Clone(d.transactions), func(t object.Transaction) bool { return t.First >= from })
	return d, nil
}

// boundary returns where the first chunk at or after an offset begins, or the end of the manifest. It skips the rest of a lost page.
func boundary(m *object.Manifest, read object.PageReader, offset int64) (int64, error) {
	e, found, err := m.Find(read, offset-1)
	switch {
	case object.Lost(err):
		return m.Pages[m.FindPage(offset-1)].End, nil
	case !found:
		return m.End, err
	}
	return e.End, nil
}

// keptOf returns the list of those chunks of the head's manifest that the draft does not replace.
func (d *draft) keptOf(m *object.Manifest, read object.PageReader) (_ *object.Manifest, err error) {
	if d.merged {
		return &object.Manifest{Pages: m.Pages, Entries: m.Entries[:len(m.Entries)-1]}, nil
	}
	if d.replacesFrom == 0 {
		return m, nil
	}
	i, entries := m.FindPage(d.replacesFrom), m.Entries
	switch {
	case i == len(m.Pages):
	case m.Pages[i].Base >= d.replacesFrom: // it may be the lost object
		entries = nil
	default:
		entries, err = read(m.Pages[i])
	}
	return &object.Manifest{Pages: m.Pages[:i], Entries: entries[:object.FindEntry(entries, d.replacesFrom)]}, err
}
