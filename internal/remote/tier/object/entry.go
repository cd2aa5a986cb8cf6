package object

import (
	"context"

	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/twmb/franz-go/pkg/kbin"
)

// Entry describes a chunk in a manifest or page.
type Entry struct {
	ID
	// Base and End are its offsets. The last batch ends at End. The first may begin after Base (K1), or before it if a log began there.
	Base, End      int64
	MaxTimestampMs int64 // of its batches; -1 if none has one
	WrittenMs      int64 // when it was uploaded
	DataBytes      int   // size of the batches, and so the position of the footer
	FooterBytes    int
	Checksum       uint32 // of the footer
}

// Page describes a page in a manifest. The summary covers its entries from Base on; earlier ones were dropped and must not be used.
type Page struct {
	ID
	Base, End      int64
	MaxTimestampMs int64
	ChunkBytes     int64 // sum of Entry.Size
	Chunks         int
	Bytes          int // size of the page itself
	Checksum       uint32
}

const (
	entrySize    = 64
	pageRefSize  = 64
	maxPageBytes = frameBytes + 4 + PageEntries*entrySize
)

// Size returns the size of the chunk.
func (e Entry) Size() int64 { return int64(e.DataBytes) + int64(e.FooterBytes) }

// RetentionMs returns the time from which retention counts: the largest timestamp, or the time of writing if there is none.
func (e Entry) RetentionMs() int64 {
	if e.MaxTimestampMs < 0 {
		return e.WrittenMs
	}
	return e.MaxTimestampMs
}

func (e *Entry) append(b []byte) []byte {
	b = appendInt64s(e.ID.append(b), e.Base, e.End, e.MaxTimestampMs, e.WrittenMs)
	return kbin.AppendUint32(kbin.AppendUint32(kbin.AppendUint32(b, uint32(e.DataBytes)), uint32(e.FooterBytes)), e.Checksum)
}

func readEntry(r *kbin.Reader) Entry {
	return Entry{ID: readID(r), Base: r.Int64(), End: r.Int64(), MaxTimestampMs: r.Int64(), WrittenMs: r.Int64(),
		DataBytes: int(r.Int32()), FooterBytes: int(r.Int32()), Checksum: r.Uint32()}
}

func (e *Entry) check() error {
	if !e.valid() || e.Base < 0 || e.End <= e.Base || e.DataBytes < recordbatch.HeaderSize || e.DataBytes > MaxDataBytes ||
		e.FooterBytes < FooterBytes(1, 0) || e.FooterBytes > MaxFooterBytes {
		return damaged("invalid chunk at offset %d", e.Base)
	}
	return nil
}

// checkEntries returns ErrDamaged unless the entries are valid and consecutive.
func checkEntries(entries []Entry) error {
	if len(entries) > PageEntries {
		return damaged("it has %d entries", len(entries))
	}
	for i := range entries {
		if err := entries[i].check(); err != nil {
			return err
		}
		if i > 0 && entries[i].Base != entries[i-1].End {
			return damaged("chunk %d follows offset %d", entries[i].Base, entries[i-1].End-1)
		}
	}
	return nil
}

func (p *Page) append(b []byte) []byte {
	b = appendInt64s(p.ID.append(b), p.Base, p.End, p.MaxTimestampMs, p.ChunkBytes)
	return kbin.AppendUint32(kbin.AppendUint32(kbin.AppendUint32(b, uint32(p.Chunks)), uint32(p.Bytes)), p.Checksum)
}

func readPageRef(r *kbin.Reader) Page {
	return Page{ID: readID(r), Base: r.Int64(), End: r.Int64(), MaxTimestampMs: r.Int64(), ChunkBytes: r.Int64(),
		Chunks: int(r.Int32()), Bytes: int(r.Int32()), Checksum: r.Uint32()}
}

func (p *Page) check() error {
	if !p.valid() || p.Base < 0 || p.End <= p.Base || p.Chunks < 1 || p.Chunks > PageEntries || p.Bytes < frameBytes || p.Bytes > maxPageBytes ||
		p.ChunkBytes < 1 || p.ChunkBytes > int64(p.Chunks)*(MaxDataBytes+MaxFooterBytes) {
		return damaged("invalid page at offset %d", p.Base)
	}
	return nil
}

// summarized returns p with the summary of entries, which are not empty.
func (p Page) summarized(entries []Entry) Page {
	p.Base, p.End, p.Chunks = entries[0].Base, entries[len(entries)-1].End, len(entries)
	p.MaxTimestampMs, p.ChunkBytes = recordbatch.NoTimestamp, 0
	for _, e := range entries {
		p.MaxTimestampMs, p.ChunkBytes = max(p.MaxTimestampMs, e.MaxTimestampMs), p.ChunkBytes+e.Size()
	}
	return p
}

func encodePage(id ID, entries []Entry) ([]byte, Page) {
	b, sum := endFrame(appendList(beginFrame(nil, magicPage), entries, (*Entry).append), 0)
	return b, Page{ID: id, Bytes: len(b), Checksum: sum}.summarized(entries)
}

// ParsePage returns the entries of a page from p.Base on. The result depends on p.Base as well as on the object.
func ParsePage(b []byte, p Page) ([]Entry, error) {
	r, sum, err := openFrame(b, magicPage)
	if err != nil {
		return nil, err
	}
	if sum != p.Checksum {
		return nil, errSwapped
	}
	entries := readList(&r, entrySize, readEntry)
	if err := finished(&r); err != nil {
		return nil, err
	}
	if err := checkEntries(entries); err != nil {
		return nil, err
	}
	entries = entries[FindEntry(entries, p.Base):]
	if len(entries) == 0 || p.summarized(entries) != p {
		return nil, damaged("its entries do not match its summary")
	}
	return entries, nil
}

// ReadPage reads a page and returns its entries from p.Base on.
func ReadPage(ctx context.Context, s objstore.Store, f Folder, p Page) ([]Entry, error) {
	name := f.Name(p.ID, KindPage)
	b, _, err := s.Read(ctx, name, int64(p.Bytes))
	if err != nil {
		return nil, readError(name, err)
	}
	entries, err := ParsePage(b, p)
	return entries, readError(name, err)
}
