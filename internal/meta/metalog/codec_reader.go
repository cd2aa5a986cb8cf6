package metalog

import (
	"github.com/chronik-io/chronik/internal/meta/metalog/core"
	"github.com/twmb/franz-go/pkg/kbin"
)

// fieldReader decodes the fields of messages, frames and image files. After the first missing or invalid one, all reads return zero values.
type fieldReader struct{ kbin.Reader }

func readFields(b []byte) *fieldReader { return &fieldReader{kbin.Reader{Src: b}} }

func (r *fieldReader) u64() uint64 { return uint64(r.Int64()) }

func (r *fieldReader) member() Member { return Member{NodeID: r.Int32(), DiskID: r.Uuid()} }

func (r *fieldReader) ballot() Ballot {
	return Ballot{Term: r.u64(), Member: r.member(), Nonce: r.u64()}
}

func (r *fieldReader) position() core.Position {
	p := core.Position{End: r.Int64(), Epoch: r.u64()}
	copy(p.Hash[:], r.Span(HashSize))
	return p
}

// voters decodes a set of voters and the offset from which it applies.
func (r *fieldReader) voters() (v core.VoterSet) {
	v.Offset = r.Int64()
	for range r.count(20, maxVoters) {
		v.Members = append(v.Members, r.member())
	}
	return v
}

func (r *fieldReader) lineage() (l []core.EpochSpan) {
	for range r.count(16, maxLineage) {
		l = append(l, core.EpochSpan{Epoch: r.u64(), Start: r.Int64()})
	}
	return l
}

// count decodes the number of items of at least size bytes each. It rejects numbers above most, or for which too few bytes are left.
func (r *fieldReader) count(size, most int) int {
	n := int(r.Uint32())
	if n > most || n*size > len(r.Src) {
		r.Span(-1) // invalidates the reader
		return 0
	}
	return n
}

// complete reports whether all fields were valid and no bytes are left.
func (r *fieldReader) complete() bool { return r.Ok() && len(r.Src) == 0 }
