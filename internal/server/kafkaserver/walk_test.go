package kafkaserver

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"reflect"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/testkit/stopwatch"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// kafka43 are the API versions of Kafka 4.3 for the keys with a schema in this package: key, first version, last version.
var kafka43 = [][3]int16{{0, 3, 13}, {1, 4, 18}, {2, 1, 11}, {3, 0, 13}, {8, 2, 10}, {9, 1, 10}, {10, 0, 6}, {11, 0, 9}, {12, 0, 4},
	{13, 0, 5}, {14, 0, 5}, {15, 0, 6}, {16, 0, 5}, {17, 0, 1}, {18, 0, 4}, {19, 2, 7}, {20, 1, 6}, {21, 0, 2}, {22, 0, 5}, {23, 2, 4}, {24, 0, 5}, {25, 0, 4}, {26, 0, 5},
	{27, 1, 2}, {28, 0, 5}, {29, 1, 3}, {30, 1, 3}, {31, 1, 3}, {32, 1, 4},
	{33, 0, 2}, {34, 1, 2}, {35, 1, 5}, {36, 0, 2}, {37, 0, 3}, {42, 0, 2}, {43, 0, 2}, {44, 0, 1}, {45, 0, 1}, {46, 0, 0}, {47, 0, 0}, {48, 0, 1}, {49, 0, 1}, {50, 0, 0}, {51, 0, 0}, {55, 0, 2}, {57, 0, 2}, {60, 0, 2}, {61, 0, 0},
	{64, 0, 0}, {65, 0, 0}, {66, 0, 2}, {74, 0, 1}, {75, 0, 0}, {80, 0, 0}, {81, 0, 0}}

// The served versions are exactly those of Kafka 4.3, because clients infer the broker's release from them. Every schema belongs to a key
// in the table.
func TestAdvertisedRanges(t *testing.T) {
	want := map[int16][2]int16{}
	for _, r := range kafka43 {
		want[r[0]] = [2]int16{r[1], r[2]}
	}
	for k := range requestSchemas {
		if _, ok := want[k]; !ok && !chronikapi.IsKey(k) {
			t.Errorf("key %d has a schema but no range", k)
		}
	}
	for k, a := range apis {
		if a == nil || a.private {
			continue
		}
		if got := [2]int16{a.serveMin, a.max}; got != want[int16(a.key)] {
			t.Errorf("key %d (%s) served in %v, Kafka 4.3 in %v", k, a.key.Name(), got, want[int16(k)])
		}
		if a.min != a.serveMin && a.key != kmsg.Produce {
			t.Errorf("key %d advertised from %d but served from %d", k, a.min, a.serveMin)
		}
	}
	if a := apis[kmsg.Produce]; a.min != 0 {
		t.Errorf("Produce advertised from %d: librdkafka turns compression off unless it is 0", a.min)
	}
}

// allRequests are the versions of Kafka 4.3 and of Chronik's own keys.
var allRequests = append(slices.Clone(kafka43), [3]int16{chronikapi.NodeInfo}, [3]int16{chronikapi.NodeStats}, [3]int16{chronikapi.GetImage}, [3]int16{chronikapi.PartitionChecksum},
	[3]int16{chronikapi.AddNode}, [3]int16{chronikapi.CordonNode}, [3]int16{chronikapi.StartOperation}, [3]int16{chronikapi.DescribeOperations}, [3]int16{chronikapi.CancelOperation},
	[3]int16{chronikapi.DescribeTrash}, [3]int16{chronikapi.RestoreTopic}, [3]int16{chronikapi.PurgeTopics}, [3]int16{chronikapi.Rollback}, [3]int16{chronikapi.ChangeSecurity})

// filler generates values for the fields of kmsg's structs.
type filler struct {
	r    *rand.Rand
	tags bool
}

func (f *filler) fill(v reflect.Value, depth int) {
	switch v.Kind() {
	case reflect.Pointer:
		if f.r.IntN(3) > 0 {
			v.Set(reflect.New(v.Type().Elem()))
			f.fill(v.Elem(), depth)
		}
	case reflect.Struct:
		if tags, ok := v.Addr().Interface().(*kmsg.Tags); ok {
			if f.tags && f.r.IntN(4) == 0 {
				tags.Set(100+f.r.Uint32N(1000), []byte("unknown"))
			}
			return
		}
		for i := range v.NumField() {
			if v.Type().Field(i).IsExported() && v.Type().Field(i).Name != "Version" {
				f.fill(v.Field(i), depth+1)
			}
		}
	case reflect.Slice:
		if f.r.IntN(5) == 0 {
			return
		}
		n := f.r.IntN(4)
		v.Set(reflect.MakeSlice(v.Type(), n, n))
		for i := range n {
			f.fill(v.Index(i), depth+1)
		}
	case reflect.Array:
		for i := range v.Len() {
			f.fill(v.Index(i), depth)
		}
	case reflect.String:
		v.SetString(fmt.Sprintf("%0*d", f.r.IntN(150), f.r.IntN(1000)))
	case reflect.Bool:
		v.SetBool(f.r.IntN(2) == 0)
	case reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		v.SetInt(int64(f.r.Uint64()) >> (64 - v.Type().Bits()))
	case reflect.Uint8, reflect.Uint16, reflect.Uint32:
		v.SetUint(f.r.Uint64() >> (64 - v.Type().Bits()))
	}
}

// randomRequest returns a request of a key and version with random values in all fields.
func randomRequest(r *rand.Rand, key, version int16, tags bool) kmsg.Request {
	req := requestForKey(key)
	f := filler{r: r, tags: tags}
	f.fill(reflect.ValueOf(req).Elem(), 0)
	req.SetVersion(version)
	return req
}

// The walker consumes exactly the bytes that kmsg encodes, for every key and version of Kafka 4.3 that has a schema.
func TestWalkerMatchesEveryRequest(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for _, k := range allRequests {
		for v := k[1]; v <= k[2]; v++ {
			f, err := compileSchema(k[0], v)
			if err != nil {
				t.Fatal(err)
			}
			for i := range 100 {
				req := randomRequest(r, k[0], v, true)
				body := req.AppendTo(nil)
				rest, _, err := walkRequest(f, body)
				if err != nil || len(rest) > 0 {
					t.Fatalf("key %d version %d, run %d: %v, %d of %d bytes left\n%x\n%+v", k[0], v, i, err, len(rest), len(body), body, req)
				}
				// Without its last byte, the body must be rejected.
				if len(body) > 0 {
					if _, _, err := walkRequest(f, body[:len(body)-1]); err == nil {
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
	for _, k := range allRequests {
		for v := k[1]; v <= k[2]; v++ {
			f, err := compileSchema(k[0], v)
			if err != nil {
				t.Fatal(err)
			}
			for range 200 {
				body := randomRequest(r, k[0], v, true).AppendTo(nil)
				for range 1 + r.IntN(4) {
					if len(body) > 0 {
						body[r.IntN(len(body))] = byte(r.Uint32())
					}
				}
				if _, _, err := walkRequest(f, body); err != nil {
					continue
				}
				accepted++
				req := requestForKey(k[0])
				req.SetVersion(v)
				if err := decodeRequest(req, body); err != nil {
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
			f, err := compileSchema(c.key, c.version)
			if err != nil {
				t.Fatal(err)
			}
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			took := stopwatch.Time(func() { _, _, err = walkRequest(f, c.body) })
			runtime.ReadMemStats(&after)
			if err == nil {
				t.Error("accepted")
			}
			if n := after.TotalAlloc - before.TotalAlloc; n > 64<<10 {
				t.Errorf("allocated %d bytes", n)
			}
			if took > 100*time.Millisecond {
				t.Errorf("took %v", took)
			}
		})
	}
}

// A frame full of the smallest elements stays within the decode budget or is rejected.
func TestWalkerBudget(t *testing.T) {
	f, err := compileSchema(19, 7)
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
	if _, _, err := walkRequest(f, body); err != errBodyTooBig {
		t.Errorf("%d topics in %d MiB: %v, want %v", n, len(body)>>20, err, errBodyTooBig)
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
		if err := decodeRequest(got, body); err != nil {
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
	f, err := compileSchema(0, 9)
	if err != nil {
		b.Fatal(err)
	}
	b.ReportAllocs()
	for b.Loop() {
		if _, _, err := walkRequest(f, body); err != nil {
			b.Fatal(err)
		}
	}
}
