package wire

import (
	"encoding/binary"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/server/wire/wiretest"
	"github.com/chronik-io/chronik/internal/testkit/stopwatch"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Every schema belongs to a key in the table of versions.
func TestEverySchemaHasARange(t *testing.T) {
	for k := range requestSchemas {
		if !slices.ContainsFunc(wiretest.AllRequests, func(r [3]int16) bool { return r[0] == k }) {
			t.Errorf("key %d has a schema but no range", k)
		}
	}
}

// The walker consumes exactly the bytes that kmsg encodes, for every key and version of Kafka 4.3 that has a schema.
func TestWalkerMatchesEveryRequest(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for _, k := range wiretest.AllRequests {
		for v := k[1]; v <= k[2]; v++ {
			f, err := CompileSchema(k[0], v)
			if err != nil {
				t.Fatal(err)
			}
			for i := range 100 {
				req := wiretest.RandomRequest(r, RequestForKey(k[0]), v, true)
				body := req.AppendTo(nil)
				rest, _, err := WalkRequest(f, body)
				if err != nil || len(rest) > 0 {
					t.Fatalf("key %d version %d, run %d: %v, %d of %d bytes left\n%x\n%+v", k[0], v, i, err, len(rest), len(body), body, req)
				}
				// Without its last byte, the body must be rejected.
				if len(body) > 0 {
					if _, _, err := WalkRequest(f, body[:len(body)-1]); err == nil {
						t.Fatalf("key %d version %d: accepted without its last byte\n%x", k[0], v, body)
					}
				}
			}
		}
	}
}

// kmsg decodes every corrupted body that the walker accepts without an error, in memory and time bounded by the size of the body.
func TestWalkerGuardsKmsg(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	accepted := 0
	for _, k := range wiretest.AllRequests {
		for v := k[1]; v <= k[2]; v++ {
			f, err := CompileSchema(k[0], v)
			if err != nil {
				t.Fatal(err)
			}
			for range 200 {
				body := wiretest.RandomRequest(r, RequestForKey(k[0]), v, true).AppendTo(nil)
				for range 1 + r.IntN(4) {
					if len(body) > 0 {
						body[r.IntN(len(body))] = byte(r.Uint32())
					}
				}
				if _, _, err := WalkRequest(f, body); err != nil {
					continue
				}
				accepted++
				req := RequestForKey(k[0])
				req.SetVersion(v)
				if err := DecodeRequest(req, body); err != nil {
					t.Fatalf("key %d version %d: walked, but kmsg says %v\n%x", k[0], v, err, body)
				}
			}
		}
	}
	if accepted < 1000 {
		t.Errorf("only %d damaged bodies were accepted: the test shows little", accepted)
	}
}

// The walker immediately rejects the inputs that make kmsg loop 2^32 times or allocate 80 times the frame's size.
func TestWalkerRefusesBombs(t *testing.T) {
	uvarint := func(n uint64) []byte { return binary.AppendUvarint(nil, n) }
	bigArray := append(uvarint(1<<20), make([]byte, 1<<20)...)
	cases := []struct {
		name    string
		key     int16
		version int16
		body    []byte
	}{
		{"4 billion tags", 18, 3, append([]byte{2, 'a', 2, 'b'}, uvarint(1<<32-1)...)},
		{"tag longer than the body", 18, 3, append([]byte{2, 'a', 2, 'b', 1, 9}, uvarint(1<<31)...)},
		{"array of a million empty topics", 19, 7, bigArray},
		{"count without elements", 3, 9, uvarint(1 << 30)},
		{"negative count", 2, 1, []byte{0, 0, 0, 0, 0xff, 0xff, 0xff, 0xff}},
		{"string longer than 32767", 18, 3, append(uvarint(40000), make([]byte, 50000)...)},
		{"struct that is marked as neither null nor there", 75, 0, []byte{1, 0, 0, 0, 0, 0xb9, 0}},
		{"null for what is not nullable", 12, 4, []byte{0, 0, 0, 0, 0, 0, 0, 0}},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			f, err := CompileSchema(c.key, c.version)
			if err != nil {
				t.Fatal(err)
			}
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			took := stopwatch.Time(func() { _, _, err = WalkRequest(f, c.body) })
			runtime.ReadMemStats(&after)
			if err == nil {
				t.Error("accepted")
			}
			if n := after.TotalAlloc - before.TotalAlloc; n > 64<<10 {
				t.Errorf("allocated %d bytes", n)
			}
			stopwatch.Limit(t, "the refusal", took, 100*time.Millisecond)
		})
	}
}

// A frame full of the smallest elements stays within the decode budget or is rejected.
func TestWalkerBudget(t *testing.T) {
	f, err := CompileSchema(19, 7)
	if err != nil {
		t.Fatal(err)
	}
	topic := []byte{1, 0, 0, 0, 0, 0, 0, 1, 1, 0}
	const n = 2 << 20
	body := binary.AppendUvarint(nil, n+1)
	for range n {
		body = append(body, topic...)
	}
	body = append(body, 0, 0, 0, 0, 0, 0)
	if _, _, err := WalkRequest(f, body); err != ErrBodyTooBig {
		t.Errorf("%d topics in %d MiB: %v, want %v", n, len(body)>>20, err, ErrBodyTooBig)
	}
}

// In versions of Metadata without the field, kmsg defaults to not creating topics; Kafka's default is to create them.
func TestMetadataDefaultAllowsCreation(t *testing.T) {
	for v := int16(0); v <= 13; v++ {
		req := kmsg.NewPtrMetadataRequest()
		req.Version = v
		body := req.AppendTo(nil)
		got := kmsg.NewPtrMetadataRequest()
		got.Version = v
		if err := DecodeRequest(got, body); err != nil {
			t.Fatal(err)
		}
		if got.AllowAutoTopicCreation != (v < 4) {
			t.Errorf("version %d: AllowAutoTopicCreation %v", v, got.AllowAutoTopicCreation)
		}
	}
}

func BenchmarkWalkProduce(b *testing.B) {
	req := kmsg.NewPtrProduceRequest()
	req.Version = 9
	req.Topics = []kmsg.ProduceRequestTopic{{Topic: "topic", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: make([]byte, 1024)}}}}
	body := req.AppendTo(nil)
	f, err := CompileSchema(0, 9)
	if err != nil {
		b.Fatal(err)
	}
	b.ReportAllocs()
	for b.Loop() {
		if _, _, err := WalkRequest(f, body); err != nil {
			b.Fatal(err)
		}
	}
}
