package catalog

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"iter"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/klauspost/compress/s2"
)

// A section is a stream of bytes that is cut into parts. All but the image consist of records, each with its length in front.
const (
	sectionImage  = "image"
	sectionTopics = "topics"
	sectionHeads  = "heads"
	sectionGroups = "groups"

	partMagic  = "CHRKBKP"
	partHeader = len(partMagic) + 1
	// MaxPartBytes is the most that one part holds of its section, before compression.
	MaxPartBytes  = 4 << 20
	maxStoredPart = MaxPartBytes + MaxPartBytes/4
	maxParts      = 2048
	maxRecord     = 64 << 20
)

// sectionWriter writes a section. Its first error is final.
type sectionWriter struct {
	ctx     context.Context
	w       *Writer
	name    string
	parts   *[]Part
	pending []byte
	err     error
}

func (s *sectionWriter) Write(p []byte) (int, error) {
	for rest := p; len(rest) > 0 && s.err == nil; {
		n := min(len(rest), s.w.partBytes-len(s.pending))
		if s.pending, rest = append(s.pending, rest[:n]...), rest[n:]; len(s.pending) == s.w.partBytes {
			s.err = s.flush()
		}
	}
	if s.err != nil {
		return 0, s.err
	}
	return len(p), nil
}

func (s *sectionWriter) record(data []byte) error {
	if len(data) > maxRecord {
		return fmt.Errorf("a record of %d bytes in the %s is %w", len(data), s.name, ErrTooLarge)
	}
	_, _ = s.Write(binary.AppendUvarint(nil, uint64(len(data)))) // the next call returns the error
	_, err := s.Write(data)
	return err
}

func (s *sectionWriter) flush() error {
	if s.err != nil || len(s.pending) == 0 {
		return s.err
	}
	if len(*s.parts) == maxParts {
		return fmt.Errorf("the section %q is %w", s.name, ErrTooLarge)
	}
	data := append(append([]byte(partMagic), formatVersion), s2.EncodeSnappy(nil, s.pending)...)
	name := partName(s.w.d.Cluster, s.w.d.ID, s.name, len(*s.parts))
	if err := s.w.store.Put(s.ctx, name, data); err != nil {
		return fmt.Errorf("write %s: %w", name, err)
	}
	*s.parts, s.pending = append(*s.parts, Part{int64(len(data)), crc32.Checksum(data, castagnoli)}), s.pending[:0]
	return nil
}

// sectionReader reads a section. Its first error is final.
type sectionReader struct {
	ctx     context.Context
	store   objstore.Store
	d       *Descriptor
	name    string
	parts   []Part
	next    int
	pending []byte
	err     error
}

// object returns the name of the part that is being read.
func (s *sectionReader) object() string {
	return partName(s.d.Cluster, s.d.ID, s.name, max(s.next-1, 0))
}

func (s *sectionReader) Read(p []byte) (int, error) {
	for len(s.pending) == 0 && s.err == nil {
		if s.next == len(s.parts) {
			return 0, io.EOF
		}
		s.next++
		s.pending, s.err = readPart(s.ctx, s.store, s.object(), s.parts[s.next-1])
	}
	n := copy(p, s.pending)
	s.pending = s.pending[n:]
	return n, s.err
}

// explain returns the error of the store if there was one. Otherwise the content has caused err.
func (s *sectionReader) explain(err error) error {
	if s.err != nil {
		return s.err
	}
	return damaged(s.object(), "%v", err)
}

func readPart(ctx context.Context, s objstore.Store, name string, p Part) ([]byte, error) {
	data, _, err := s.Read(ctx, name, p.Size)
	switch {
	case errors.Is(err, objstore.ErrSize), err == nil && int64(len(data)) != p.Size:
		return nil, damaged(name, "its size is not %d bytes", p.Size)
	case err != nil:
		return nil, &ObjectError{name, err}
	case crc32.Checksum(data, castagnoli) != p.CRC32C:
		return nil, damaged(name, "wrong checksum")
	}
	return decodePart(name, data)
}

func decodePart(name string, data []byte) ([]byte, error) {
	if len(data) < partHeader || string(data[:len(partMagic)]) != partMagic || data[len(partMagic)] != formatVersion {
		return nil, damaged(name, "it is not a part of a backup")
	}
	if n, err := s2.DecodedLen(data[partHeader:]); err != nil || n > MaxPartBytes {
		return nil, damaged(name, "wrong length")
	}
	content, err := s2.Decode(nil, data[partHeader:])
	if err != nil {
		return nil, damaged(name, "%v", err)
	}
	return content, nil
}

// records yields the records of a section. It ends after the first error.
func records[T any](section sectionReader, decode func([]byte) (T, error)) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		s := section
		for r := bufio.NewReader(&s); ; {
			var v T
			data, err := readRecord(r)
			if err == io.EOF {
				return
			} else if err == nil {
				v, err = decode(data)
			}
			if err != nil {
				yield(v, s.explain(err))
				return
			}
			if !yield(v, nil) {
				return
			}
		}
	}
}

// readRecord returns io.EOF only between records.
func readRecord(r *bufio.Reader) ([]byte, error) {
	size, err := binary.ReadUvarint(r)
	if err != nil {
		return nil, err
	}
	if size > maxRecord {
		return nil, fmt.Errorf("a record has %d bytes", size)
	}
	data, err := io.ReadAll(io.LimitReader(r, int64(size))) // grows with the input, so a wrong length does not allocate
	if err == nil && uint64(len(data)) < size {
		err = io.ErrUnexpectedEOF
	}
	return data, err
}

// Image returns the metadata at the end of the backup. Its heads are not those of the backup: use ReadHeads.
func (d *Descriptor) Image(ctx context.Context, s objstore.Store) (*metadata.Image, error) {
	if d.MetadataVersion > int(metadata.LatestVersion) {
		return nil, fmt.Errorf("%w: metadata.version %d", ErrNewer, d.MetadataVersion)
	}
	r := &sectionReader{ctx: ctx, store: s, d: d, name: sectionImage, parts: d.Parts.Image}
	im, err := metadata.Decode(r)
	if err != nil {
		return nil, r.explain(err)
	}
	return im, nil
}
