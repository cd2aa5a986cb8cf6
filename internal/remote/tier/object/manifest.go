package object

import (
	"context"

	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/uuid"
	"github.com/twmb/franz-go/pkg/kbin"
)

// Transaction has records below the end of a manifest, and its marker at or above it (S4).
type Transaction struct {
	ProducerID    int64
	ProducerEpoch int16 // of its records
	First         int64 // offset of its first batch
	Commit        bool
}

// State is what a manifest says about its log, apart from the chunks.
type State struct {
	// LogStart is that of the head which added the manifest; the head's may have risen since. It is in the first chunk, or End if there is none.
	LogStart int64
	End      int64 // E
	EndEpoch int32 // leader epoch of offset End-1; -1 if it is unknown, which it is only without chunks
	// Verbatim is the verbatim point (S5): chunks have no gaps from it on. It may be above End.
	Verbatim        int64
	Clean           int64 // the clean point; it tells compaction from the gaps of a mirror
	Compact, Delete bool  // the cleanup policy
	Tiered          bool  // the flag of the head which added the manifest
	WrittenMs       int64
	Transactions    []Transaction // that span End, in the order of First
}

// Manifest lists the chunks of a partition: first those of its pages, then its own entries.
type Manifest struct {
	ID
	Topic     uuid.UUID
	Partition int32
	State
	Pages   []Page
	Entries []Entry
	// Bytes and Checksum are those of the object, for the head.
	Bytes    int
	Checksum uint32
}

const (
	flagCompact = 1 << iota
	flagDelete
	flagTiered

	transactionSize = 19
)

// Base returns the offset at which the first chunk begins, or End if there is none.
func (m *Manifest) Base() int64 {
	switch {
	case len(m.Pages) > 0:
		return m.Pages[0].Base
	case len(m.Entries) > 0:
		return m.Entries[0].Base
	}
	return m.End
}

// ChunkBytes returns the size of all chunks: the stored bytes of a head.
func (m *Manifest) ChunkBytes() (n int64) {
	for _, p := range m.Pages {
		n += p.ChunkBytes
	}
	for _, e := range m.Entries {
		n += e.Size()
	}
	return n
}

// Chunks returns the number of chunks.
func (m *Manifest) Chunks() int {
	n := len(m.Entries)
	for _, p := range m.Pages {
		n += p.Chunks
	}
	return n
}

// MemoryBytes returns about how much memory the manifest takes.
func (m *Manifest) MemoryBytes() int {
	return 192 + EntryMemoryBytes*(len(m.Pages)+len(m.Entries)) + 32*len(m.Transactions)
}

// EntryMemoryBytes is the memory that an Entry or a Page takes.
const EntryMemoryBytes = 80

// encode returns the object and sets m.Bytes and m.Checksum.
func (m *Manifest) encode() []byte {
	var flags byte
	for i, set := range []bool{m.Compact, m.Delete, m.Tiered} {
		if set {
			flags |= 1 << i
		}
	}
	b := append(m.ID.append(beginFrame(nil, magicManifest)), m.Topic[:]...)
	b = appendInt64s(kbin.AppendInt32(b, m.Partition), m.LogStart, m.End, m.Verbatim, m.Clean, m.WrittenMs)
	b = append(kbin.AppendInt32(b, m.EndEpoch), flags)
	b = appendList(b, m.Transactions, func(t *Transaction, b []byte) []byte {
		return kbin.AppendBool(kbin.AppendInt16(appendInt64s(b, t.ProducerID, t.First), t.ProducerEpoch), t.Commit)
	})
	b = appendList(appendList(b, m.Pages, (*Page).append), m.Entries, (*Entry).append)
	b, m.Checksum = endFrame(b, 0)
	m.Bytes = len(b)
	return b
}

// ParseManifest parses a manifest. The result does not refer to b.
func ParseManifest(b []byte) (*Manifest, error) {
	r, sum, err := openFrame(b, magicManifest)
	if err != nil {
		return nil, err
	}
	m := &Manifest{ID: readID(&r), Topic: r.Uuid(), Partition: r.Int32(), Bytes: len(b), Checksum: sum}
	m.State = State{LogStart: r.Int64(), End: r.Int64(), Verbatim: r.Int64(), Clean: r.Int64(), WrittenMs: r.Int64(), EndEpoch: r.Int32()}
	flags := uint8(r.Int8())
	m.Compact, m.Delete, m.Tiered = flags&flagCompact != 0, flags&flagDelete != 0, flags&flagTiered != 0
	invalid := flags >= flagTiered<<1
	m.Transactions = readList(&r, transactionSize, func(r *kbin.Reader) Transaction {
		t := Transaction{ProducerID: r.Int64(), First: r.Int64(), ProducerEpoch: r.Int16()}
		outcome := uint8(r.Int8())
		t.Commit, invalid = outcome == 1, invalid || outcome > 1
		return t
	})
	m.Pages = readList(&r, pageRefSize, readPageRef)
	m.Entries = readList(&r, entrySize, readEntry)
	if err := finished(&r); err != nil {
		return nil, err
	}
	if invalid {
		return nil, damaged("unknown flags")
	}
	if err := m.check(); err != nil {
		return nil, err
	}
	return m, nil
}

func (m *Manifest) check() error {
	if err := checkEntries(m.Entries); err != nil {
		return err
	}
	end := m.Base()
	for i := range m.Pages {
		p := &m.Pages[i]
		if err := p.check(); err != nil {
			return err
		}
		if p.Base != end {
			return damaged("page %d follows offset %d", p.Base, end-1)
		}
		end = p.End
	}
	if n := len(m.Entries); n > 0 {
		if m.Entries[0].Base != end {
			return damaged("chunk %d follows offset %d", m.Entries[0].Base, end-1)
		}
		end = m.Entries[n-1].End
	}
	if !m.valid() || end != m.End || m.LogStart < max(m.Base(), 0) || m.LogStart > m.End || m.EndEpoch < -1 {
		return damaged("its chunks do not cover offsets %d to %d", m.LogStart, m.End-1)
	}
	first := int64(0)
	for _, t := range m.Transactions {
		if t.ProducerID < 0 || t.First < first || t.First >= m.End {
			return damaged("invalid transaction at offset %d", t.First)
		}
		first = t.First
	}
	return nil
}

// ReadManifest reads the manifest that a head names.
func ReadManifest(ctx context.Context, s objstore.Store, f Folder, id ID, checksum uint32) (*Manifest, error) {
	m, err := ReadListedManifest(ctx, s, f, id)
	if err == nil && m.Checksum != checksum {
		return nil, readError(f.Name(id, KindManifest), errSwapped)
	}
	return m, err
}

// ReadListedManifest reads a manifest whose checksum is not known. It must be intact, and have been written under this name.
func ReadListedManifest(ctx context.Context, s objstore.Store, f Folder, id ID) (*Manifest, error) {
	name := f.Name(id, KindManifest)
	b, _, err := s.Read(ctx, name, MaxManifestBytes)
	if err != nil {
		return nil, readError(name, err)
	}
	m, err := ParseManifest(b)
	if err == nil && (m.ID != id || m.Topic != f.Topic || m.Partition != f.Partition) {
		return nil, readError(name, damaged("it was written under another name"))
	}
	return m, readError(name, err)
}
