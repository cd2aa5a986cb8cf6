package uploadtest

import (
	"bytes"

	"github.com/chronik-io/chronik/internal/remote/tier/object"
	"github.com/chronik-io/chronik/internal/remote/tier/upload"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

// Stored is what the head of a partition refers to.
type Stored struct {
	*object.Manifest
	Chunks  []object.Entry
	Footers []*object.Footer
	Batches []byte // from the head's log start on
}

// Stored reads and verifies all objects of the head, which has a manifest.
func (r *Replica) Stored() (s Stored) {
	n, h := r.n, r.Head()
	n.t.Helper()
	ctx := n.t.Context()
	var err error
	s.Manifest, err = upload.ReadManifest(ctx, n.Objects, r.Folder, h)
	n.must(err)
	if s.ChunkBytes() != h.Bytes || len(s.Transactions) != int(h.Spanning) || s.EndEpoch != h.EndEpoch || s.LogStart > h.LogStart {
		n.t.Fatalf("head %+v has the manifest %+v", h, s.State)
	}
	for e, err := range s.Walk(object.Pages(ctx, n.Objects, r.Folder), 0) {
		n.must(err)
		_, err = object.VerifyChunk(ctx, n.Objects, r.Folder, e, nil)
		n.must(err)
		data := make([]byte, e.Size())
		footer, err := object.ReadChunk(ctx, n.Objects, r.Folder, e, data)
		n.must(err)
		s.Chunks, s.Footers = append(s.Chunks, e), append(s.Footers, footer)
		s.Batches = append(s.Batches, recordbatch.Select(data[:e.DataBytes], h.LogStart, h.End, len(data)).Bytes...)
	}
	return s
}

// Matches fails the test unless the store has exactly the batches of the log, from its start to an offset.
func (r *Replica) Matches(end int64) Stored {
	r.n.t.Helper()
	if h := r.Head(); h == nil || h.End != end || h.LogStart != r.Start() {
		r.n.t.Fatalf("head %+v, expected offsets %d to %d", h, r.Start(), end)
	}
	var local []byte
	for at, err := r.Start(), error(nil); at < end; {
		before := len(local)
		local, err = r.Local.Read(local, at, end, 1<<20, true)
		r.n.must(err)
		if len(local) == before {
			break
		}
		at, _ = recordbatch.NextOffset(local[before:], at)
	}
	s := r.Stored()
	if !bytes.Equal(s.Batches, local) {
		r.n.t.Fatalf("the store has %d bytes that differ from the %d of the log", len(s.Batches), len(local))
	}
	return s
}
