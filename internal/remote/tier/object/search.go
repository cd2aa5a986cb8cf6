package object

import (
	"context"
	"iter"
	"sort"

	"github.com/chronik-io/chronik/internal/remote/objstore"
)

// PageReader returns the entries of a page, as ReadPage does. It may answer from a cache: callers do not change the result.
type PageReader func(Page) ([]Entry, error)

// Pages returns a PageReader that reads from the store.
func Pages(ctx context.Context, s objstore.Store, f Folder) PageReader {
	return func(p Page) ([]Entry, error) { return ReadPage(ctx, s, f, p) }
}

// FindEntry returns the index of the first entry that ends after offset, or len(entries).
func FindEntry(entries []Entry, offset int64) int {
	return sort.Search(len(entries), func(i int) bool { return entries[i].End > offset })
}

// FindPage returns the index of the first page that ends after offset, or len(m.Pages) if the offset belongs to m.Entries.
func (m *Manifest) FindPage(offset int64) int {
	return sort.Search(len(m.Pages), func(i int) bool { return m.Pages[i].End > offset })
}

// Walk iterates over the chunks that end after offset from, and holds one page at a time. It ends after an error.
func (m *Manifest) Walk(read PageReader, from int64) iter.Seq2[Entry, error] {
	return m.walk(read, from, func(Page) bool { return true })
}

// walk is Walk without the pages that are not wanted.
func (m *Manifest) walk(read PageReader, from int64, wanted func(Page) bool) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		all := func(entries []Entry) bool {
			for _, e := range entries[FindEntry(entries, from):] {
				if !yield(e, nil) {
					return false
				}
			}
			return true
		}
		for _, p := range m.Pages[m.FindPage(from):] {
			if !wanted(p) {
				continue
			}
			entries, err := read(p)
			if err != nil {
				yield(Entry{}, err)
				return
			}
			if !all(entries) {
				return
			}
		}
		all(m.Entries)
	}
}

// Find returns the first chunk that ends after offset. It reads at most one page.
func (m *Manifest) Find(read PageReader, offset int64) (e Entry, found bool, err error) {
	for e, err := range m.Walk(read, offset) {
		return e, err == nil, err
	}
	return Entry{}, false, nil
}

// FindTime returns the first chunk that ends after offset from and has a timestamp of at least timestampMs. In the chunk that contains
// from, that timestamp may belong to an earlier offset: the caller then searches again from its End. It reads at most two pages.
func (m *Manifest) FindTime(read PageReader, from, timestampMs int64) (e Entry, found bool, err error) {
	for e, err := range m.walk(read, from, func(p Page) bool { return p.MaxTimestampMs >= timestampMs }) {
		if err != nil || e.MaxTimestampMs >= timestampMs {
			return e, err == nil, err
		}
	}
	return Entry{}, false, nil
}

// Summary returns the size and the largest timestamp (or -1) of the chunks that end after offset from. It reads at most one page.
func (m *Manifest) Summary(read PageReader, from int64) (bytes, maxTimestampMs int64, err error) {
	maxTimestampMs = -1
	partial := func(p Page) bool {
		if p.Base >= from {
			bytes, maxTimestampMs = bytes+p.ChunkBytes, max(maxTimestampMs, p.MaxTimestampMs)
		}
		return p.Base < from
	}
	for e, err := range m.walk(read, from, partial) {
		if err != nil {
			return 0, -1, err
		}
		bytes, maxTimestampMs = bytes+e.Size(), max(maxTimestampMs, e.MaxTimestampMs)
	}
	return bytes, maxTimestampMs, nil
}
