package object

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

// Seal appends a footer to batches, which makes them a chunk. The chunk begins at offset base, which may be in or before the first batch.
// aborted is in the order of First. The caller has checked the CRCs, and sets the ID and WrittenMs of the entry.
func Seal(batches []byte, base int64, aborted []Aborted, blockBytes int) ([]byte, Entry, error) {
	f := Footer{Aborted: aborted}
	e := Entry{Base: base, End: base, DataBytes: len(batches), MaxTimestampMs: recordbatch.NoTimestamp}
	position := int64(0)
	for b, err := range recordbatch.Batches(batches) {
		if err == nil && (b.LastOffset() < e.End || position > 0 && b.BaseOffset < e.End) {
			err = fmt.Errorf("batch %d follows offset %d", b.BaseOffset, e.End-1)
		}
		if err != nil {
			return nil, Entry{}, fmt.Errorf("build chunk at offset %d: %w", base, err)
		}
		if n := len(f.Blocks); n == 0 || f.Blocks[n-1].Bytes+b.Size() > blockBytes {
			f.Blocks = append(f.Blocks, Block{Base: e.End, Position: position, MaxTimestampMs: recordbatch.NoTimestamp})
		}
		k := &f.Blocks[len(f.Blocks)-1]
		k.End, k.Bytes, k.MaxTimestampMs = b.LastOffset()+1, k.Bytes+b.Size(), max(k.MaxTimestampMs, b.MaxTimestamp)
		e.End, e.MaxTimestampMs, position = k.End, max(e.MaxTimestampMs, k.MaxTimestampMs), position+int64(b.Size())
	}
	for i := range f.Blocks {
		k := &f.Blocks[i]
		k.Checksum = checksum(batches[k.Position:][:k.Bytes])
	}
	e.FooterBytes = FooterBytes(len(f.Blocks), len(aborted))
	err := e.check()
	if err == nil {
		err = f.check(e)
	}
	if err != nil { // no object is damaged, so the error is not wrapped
		return nil, Entry{}, fmt.Errorf("build chunk at offset %d: %v", base, err)
	}
	batches, e.Checksum = f.append(slices.Grow(batches, e.FooterBytes))
	return batches, e, nil
}

// FooterBytes returns the size of a footer.
func FooterBytes(blocks, aborted int) int {
	return frameBytes + 8 + 4 + blocks*blockSize + 4 + aborted*abortedSize
}

// ReadFooter reads the footer of a chunk with one request.
func ReadFooter(ctx context.Context, s objstore.Store, f Folder, e Entry) (*Footer, error) {
	name, b := f.Name(e.ID, KindChunk), make([]byte, e.FooterBytes)
	if err := s.ReadAt(ctx, name, b, int64(e.DataBytes)); err != nil {
		return nil, readError(name, err)
	}
	footer, err := ParseFooter(b, e)
	return footer, readError(name, err)
}

// ReadEntry describes a chunk of a size by its footer, for when no manifest does. The caller sets WrittenMs.
func ReadEntry(ctx context.Context, s objstore.Store, f Folder, id ID, size int64) (Entry, error) {
	name, tail := f.Name(id, KindChunk), make([]byte, 8)
	if size < frameBytes {
		return Entry{}, readError(name, damaged("it has %d bytes", size))
	}
	if err := s.ReadAt(ctx, name, tail, size-8); err != nil {
		return Entry{}, readError(name, err)
	}
	n := int64(binary.BigEndian.Uint32(tail))
	if n < frameBytes || n > min(size, MaxFooterBytes) || size-n > MaxDataBytes {
		return Entry{}, readError(name, damaged("it does not end with a footer"))
	}
	b := make([]byte, n)
	if err := s.ReadAt(ctx, name, b, size-n); err != nil {
		return Entry{}, readError(name, err)
	}
	footer, sum, err := decodeFooter(b)
	if err != nil {
		return Entry{}, readError(name, err)
	}
	e := Entry{ID: id, MaxTimestampMs: recordbatch.NoTimestamp, DataBytes: int(size - n), FooterBytes: int(n), Checksum: sum}
	for _, k := range footer.Blocks {
		e.Base, e.End, e.MaxTimestampMs = footer.Blocks[0].Base, k.End, max(e.MaxTimestampMs, k.MaxTimestampMs)
	}
	return e, readError(name, cmp.Or(e.check(), footer.check(e)))
}

// ReadBlock reads a block of the chunk id into dst, which has b.Bytes bytes, and verifies it.
func ReadBlock(ctx context.Context, s objstore.Store, f Folder, id ID, b Block, dst []byte) error {
	name := f.Name(id, KindChunk)
	err := s.ReadAt(ctx, name, dst, b.Position)
	if err == nil {
		err = b.Verify(dst)
	}
	return readError(name, err)
}

// ReadChunk reads a whole chunk into dst, which has e.Size() bytes, with one request, and verifies its checksums. The batches are
// dst[:e.DataBytes].
func ReadChunk(ctx context.Context, s objstore.Store, f Folder, e Entry, dst []byte) (*Footer, error) {
	name := f.Name(e.ID, KindChunk)
	if err := s.ReadAt(ctx, name, dst, 0); err != nil {
		return nil, readError(name, err)
	}
	footer, err := ParseChunk(dst, e)
	return footer, readError(name, err)
}

// ParseChunk verifies the checksums of a whole chunk and returns its footer.
func ParseChunk(chunk []byte, e Entry) (*Footer, error) {
	if int64(len(chunk)) != e.Size() {
		return nil, damaged("it has %d bytes instead of %d", len(chunk), e.Size())
	}
	footer, err := ParseFooter(chunk[e.DataBytes:], e)
	if err != nil {
		return nil, err
	}
	for _, b := range footer.Blocks {
		if err := b.Verify(chunk[b.Position:][:b.Bytes]); err != nil {
			return nil, err
		}
	}
	return footer, nil
}

// VerifyChunk reads a chunk block by block, and checks all checksums, and that the footer describes the batches. It uses and returns buf,
// which grows to the largest block.
func VerifyChunk(ctx context.Context, s objstore.Store, f Folder, e Entry, buf []byte) ([]byte, error) {
	footer, err := ReadFooter(ctx, s, f, e)
	if err != nil {
		return buf, err
	}
	for _, b := range footer.Blocks {
		buf = slices.Grow(buf[:0], b.Bytes)[:b.Bytes]
		if err := ReadBlock(ctx, s, f, e.ID, b, buf); err != nil {
			return buf, err
		}
		if err := b.CheckBatches(buf); err != nil {
			return buf, readError(f.Name(e.ID, KindChunk), err)
		}
	}
	return buf, nil
}

// CheckBatches returns ErrDamaged unless data has whole batches with correct CRCs, and the offsets and largest timestamp of the block.
func (b *Block) CheckBatches(data []byte) error {
	next, newest := b.Base, recordbatch.NoTimestamp
	for first := b.Position == 0; len(data) > 0; first = false {
		h, err := recordbatch.VerifyCRC(data)
		if err != nil {
			return fmt.Errorf("%w: %w", ErrDamaged, err)
		}
		if h.LastOffset() < next || h.BaseOffset < next && !first {
			return damaged("batch %d follows offset %d", h.BaseOffset, next-1)
		}
		next, newest, data = h.LastOffset()+1, max(newest, h.MaxTimestamp), data[h.Size():]
	}
	if next != b.End || newest != b.MaxTimestampMs {
		return damaged("its footer does not describe offsets %d to %d", b.Base, b.End-1)
	}
	return nil
}
