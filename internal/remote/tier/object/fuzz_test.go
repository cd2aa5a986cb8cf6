package object

import (
	"bytes"
	"testing"

	"github.com/chronik-io/chronik/internal/remote/objstore"
)

// framed gives a body a correct frame, so that the fuzzer gets past the checksum.
func framed(magic string, body []byte) ([]byte, uint32) {
	return endFrame(append(beginFrame(nil, magic), body...), 0)
}

func bodyOf(frame []byte) []byte { return frame[6 : len(frame)-8] }

func FuzzManifest(f *testing.F) {
	s := objstore.NewMem()
	f.Add(bodyOf(stored(s, sampleManifest(f, s).ID, KindManifest)))
	f.Fuzz(func(t *testing.T, body []byte) {
		b, _ := framed(magicManifest, body)
		if m, err := ParseManifest(b); err == nil && (!bytes.Equal(m.encode(), b) || m.Base() > m.End || m.ChunkBytes() < 0) {
			t.Fatalf("accepted %+v", m)
		}
	})
}

func FuzzPage(f *testing.F) {
	s := objstore.NewMem()
	p := sampleManifest(f, s).Pages[0]
	f.Add(bodyOf(stored(s, p.ID, KindPage)))
	f.Fuzz(func(t *testing.T, body []byte) {
		var b []byte
		b, p.Checksum = framed(magicPage, body)
		if entries, err := ParsePage(b, p); err == nil && (len(entries) != p.Chunks || entries[0].Base != p.Base) {
			t.Fatalf("accepted %+v", entries)
		}
	})
}

func FuzzChunk(f *testing.F) {
	chunk, e := sampleChunk(f)
	f.Add(chunk[:e.DataBytes], bodyOf(chunk[e.DataBytes:]))
	f.Fuzz(func(t *testing.T, data, body []byte) {
		e := e
		var b []byte
		b, e.Checksum = framed(magicFooter, body)
		e.DataBytes, e.FooterBytes = len(data), len(b)
		footer, err := ParseFooter(b, e)
		if err != nil {
			return
		}
		if again, _ := footer.append(nil); !bytes.Equal(again, b) {
			t.Fatalf("accepted %+v", footer)
		}
		for _, k := range footer.Blocks { // a reader slices without further checks
			_ = k.CheckBatches(data[k.Position : k.Position+int64(k.Bytes)])
		}
	})
}

func FuzzName(f *testing.F) {
	f.Add(folder.Name(ID{Sequence: 1, Epoch: 2, Random: 3}, KindPage))
	f.Fuzz(func(t *testing.T, name string) {
		if f, id, kind, ok := ParseName(name); ok && (f.Name(id, kind) != name || !id.valid() || f.Partition < 0) {
			t.Fatalf("accepted %q", name)
		}
	})
}
