package recordbatch

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
)

// logLines returns a transactional batch of n records of about 1 KiB, which compress like the lines of a log.
func logLines(t testing.TB, codec Codec, n int) ([]byte, Info) {
	t.Helper()
	rng := rand.New(rand.NewPCG(1, 2))
	b := NewBuilder()
	b.SetProducer(7, 3, 100)
	b.SetTransactional()
	for i := range n {
		var value []byte
		for len(value) < 1000 {
			value = fmt.Appendf(value, `{"path":"/orders/%d","status":%d,"ms":%d,"user":"u%d"}`, rng.IntN(5000), 200+100*rng.IntN(4), rng.IntN(900), rng.IntN(50))
		}
		b.Append(testTime+int64(i), []byte{byte(i)}, value, RecordHeader{Key: "h"})
	}
	out, err := b.Build(codec)
	if err != nil {
		t.Fatal(err)
	}
	info, err := Validate(out, Limits{Deep: true, DeepCompressed: true})
	if err != nil {
		t.Fatal(err)
	}
	return out, info
}

func TestRecompressChangesOnlyTheCodec(t *testing.T) {
	plain, _ := logLines(t, None, 100) // several blocks of LZ4 and snappy
	for from := None; from <= Zstd; from++ {
		b, info := logLines(t, from, 100)
		sent := bytes.Clone(b)
		for to := None; to <= Zstd; to++ {
			out, got, err := Recompress(b, info, Compression{Fixed: true, Codec: to}, 0)
			if err != nil {
				t.Fatalf("%s to %s: %v", from, to, err)
			}
			want, err := Validate(out, Limits{Deep: true, DeepCompressed: true})
			if err != nil || got != want || got.Codec() != to || got.Size() != len(out) {
				t.Fatalf("%s to %s: %+v, but the batch has %+v: %v", from, to, got, want, err)
			}
			if back, _, err := Recompress(out, got, Compression{Fixed: true}, 0); err != nil || !bytes.Equal(back, plain) {
				t.Errorf("%s to %s: records or header have changed: %v", from, to, err)
			}
			if _, _, err := Recompress(b, info, Compression{Fixed: true, Codec: to}, len(out)); err != nil {
				t.Errorf("%s to %s, exactly at the limit: %v", from, to, err)
			}
			for _, limit := range []int{1, HeaderSize, len(out) - 1} {
				if _, _, err := Recompress(b, info, Compression{Fixed: true, Codec: to}, limit); !errors.Is(err, ErrTooLarge) {
					t.Errorf("%s to %d bytes of %s, limit %d: %v", from, len(out), to, limit, err)
				}
			}
		}
		if !bytes.Equal(b, sent) {
			t.Errorf("the original in %s has changed", from)
		}
	}
}

// Each list begins with a level that compresses less than all others in it.
func TestCompressionLevels(t *testing.T) {
	b, info := logLines(t, None, 50)
	for codec, levels := range map[Codec][]int32{Gzip: {1, -1, 6, 9}, LZ4: {9, 1, 8, 10, 17}, Zstd: {-131072, 22}} {
		var weakest int
		for i, level := range levels {
			out, _, err := Recompress(b, info, Compression{Fixed: true, Codec: codec, Level: level}, 0)
			if err == nil {
				_, err = Validate(out, Limits{Deep: true, DeepCompressed: true})
			}
			if i == 0 {
				weakest = len(out)
			}
			if err != nil || i > 0 && len(out) >= weakest {
				t.Errorf("%s at level %d: %d bytes, and %d at level %d: %v", codec, level, len(out), weakest, levels[0], err)
			}
		}
	}
}

func BenchmarkRecompress(b *testing.B) {
	const records = 16
	for _, tt := range []struct {
		from, to Codec
		level    int32
	}{{None, Gzip, -1}, {None, Snappy, 0}, {None, LZ4, 9}, {None, LZ4, 17}, {None, Zstd, 3}, {None, Zstd, 22}, {LZ4, Zstd, 3}, {Zstd, None, 0}} {
		b.Run(fmt.Sprintf("%s-to-%s-%d", tt.from, tt.to, tt.level), func(b *testing.B) {
			batch, info := logLines(b, tt.from, records)
			b.ReportAllocs()
			for b.Loop() {
				if _, _, err := Recompress(batch, info, Compression{Fixed: true, Codec: tt.to, Level: tt.level}, 1<<20); err != nil {
					b.Fatal(err)
				}
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*records), "ns/record")
		})
	}
}
