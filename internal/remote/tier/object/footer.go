package object

import (
	"sort"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/twmb/franz-go/pkg/kbin"
)

// Block is a range of whole batches in a chunk that can be read and verified alone.
type Block struct {
	Base, End      int64 // offsets; Base is the End of the block before, or the Base of the chunk. The last batch ends at End
	Position       int64 // in the chunk
	Bytes          int
	MaxTimestampMs int64 // of its batches; -1 if none has one
	Checksum       uint32
}

// Aborted is an aborted transaction that overlaps a chunk (S4).
type Aborted struct {
	ProducerID int64
	First      int64 // offset of its first batch, possibly before the chunk
	Marker     int64 // offset of its marker, possibly after the chunk
}

// Footer is the index of a chunk.
type Footer struct {
	Blocks  []Block   // at least one
	Aborted []Aborted // in the order of First
}

const (
	blockSize   = 24
	abortedSize = 24
)

// Find returns the index of the block with the first batch that ends after offset, or len(f.Blocks).
func (f *Footer) Find(offset int64) int {
	return sort.Search(len(f.Blocks), func(i int) bool { return f.Blocks[i].End > offset })
}

// FindTime returns the index of the first block that ends after offset from and has a timestamp of at least timestampMs, or len(f.Blocks).
// In the block that contains from, that timestamp may belong to an earlier offset.
func (f *Footer) FindTime(from, timestampMs int64) int {
	i := f.Find(from)
	for i < len(f.Blocks) && f.Blocks[i].MaxTimestampMs < timestampMs {
		i++
	}
	return i
}

// AbortedIn returns the transactions that a response with the offsets [from, end) of this chunk lists (T12).
func (f *Footer) AbortedIn(from, end int64) (found []Aborted) {
	for _, a := range f.Aborted {
		if a.First >= end {
			break
		}
		if a.Marker >= from {
			found = append(found, a)
		}
	}
	return found
}

// MemoryBytes returns about how much memory the footer takes.
func (f *Footer) MemoryBytes() int { return 48 + 48*len(f.Blocks) + 24*len(f.Aborted) }

// Verify returns ErrDamaged unless data is the content of the block. The CRCs of its batches were checked before they were stored.
func (b *Block) Verify(data []byte) error {
	if len(data) != b.Bytes || checksum(data) != b.Checksum {
		return damaged("wrong checksum of offsets %d to %d", b.Base, b.End-1)
	}
	return nil
}

func (f *Footer) append(b []byte) ([]byte, uint32) {
	from := len(b)
	b = kbin.AppendInt64(beginFrame(b, magicFooter), f.Blocks[0].Base)
	b = appendList(b, f.Blocks, func(k *Block, b []byte) []byte {
		return kbin.AppendUint32(kbin.AppendUint32(appendInt64s(b, k.End, k.MaxTimestampMs), uint32(k.Bytes)), k.Checksum)
	})
	b = appendList(b, f.Aborted, func(a *Aborted, b []byte) []byte { return appendInt64s(b, a.ProducerID, a.First, a.Marker) })
	return endFrame(b, from)
}

// ParseFooter parses the e.FooterBytes bytes at position e.DataBytes of a chunk. The result does not refer to b.
func ParseFooter(b []byte, e Entry) (*Footer, error) {
	f, sum, err := decodeFooter(b)
	if err != nil {
		return nil, err
	}
	if sum != e.Checksum {
		return nil, errSwapped
	}
	if err := f.check(e); err != nil {
		return nil, err
	}
	return f, nil
}

// decodeFooter returns a footer that is still to be checked, and its checksum.
func decodeFooter(b []byte) (*Footer, uint32, error) {
	r, sum, err := openFrame(b, magicFooter)
	if err != nil {
		return nil, 0, err
	}
	last := Block{End: r.Int64()}
	f := &Footer{}
	f.Blocks = readList(&r, blockSize, func(r *kbin.Reader) Block {
		last = Block{Base: last.End, Position: last.Position + int64(last.Bytes),
			End: r.Int64(), MaxTimestampMs: r.Int64(), Bytes: int(r.Int32()), Checksum: r.Uint32()}
		return last
	})
	f.Aborted = readList(&r, abortedSize, func(r *kbin.Reader) Aborted {
		return Aborted{ProducerID: r.Int64(), First: r.Int64(), Marker: r.Int64()}
	})
	return f, sum, finished(&r)
}

// check returns ErrDamaged unless the footer is consistent, and describes the chunk e.
func (f *Footer) check(e Entry) error {
	end, size, newest := e.Base, int64(0), recordbatch.NoTimestamp
	for _, b := range f.Blocks {
		if b.Base != end || b.End <= b.Base || b.Bytes < recordbatch.HeaderSize {
			return damaged("invalid block at offset %d", end)
		}
		end, size, newest = b.End, size+int64(b.Bytes), max(newest, b.MaxTimestampMs)
	}
	if len(f.Blocks) == 0 || end != e.End || size != int64(e.DataBytes) || newest != e.MaxTimestampMs {
		return damaged("its footer does not describe offsets %d to %d", e.Base, e.End-1)
	}
	first := int64(0)
	for _, a := range f.Aborted {
		if a.First < first || a.First >= e.End || a.Marker <= a.First || a.Marker < e.Base {
			return damaged("invalid aborted transaction at offset %d", a.First)
		}
		first = a.First
	}
	return nil
}
