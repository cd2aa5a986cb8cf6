package registry

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"math/big"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"
)

// randomType is a schema, and a source of its values in Avro's binary form.
type randomType struct {
	schema string
	branch string // a union has each once
	value  func(depth int) []byte
}

// avroGenerator draws the names of types, fields and keys from one small set, so that values look
// like the objects that name the branch of a union.
type avroGenerator struct {
	*rand.Rand
	named []randomType // that a schema may refer to
	names map[string]bool
}

var collidingNames = []string{"a", "array", "b", "bytes", "int", "map", "n.a", "null", "string"} // sorted

func pick[T any](g *avroGenerator, from ...T) T { return from[g.IntN(len(from))] }

func varint(n int64) []byte { return binary.AppendVarint(nil, n) }
func sized(b []byte) []byte { return append(varint(int64(len(b))), b...) }

// newName returns an unused full name.
func (g *avroGenerator) newName() string {
	name := pick(g, "a", "b", "n.a", "n.b", "m.a")
	for g.names[name] {
		name += "x"
	}
	g.names[name] = true
	return name
}

// nameAttributes defines a name without inheriting a namespace.
func nameAttributes(name string) string {
	if namespace, short, ok := strings.Cut(name, "."); ok {
		return fmt.Sprintf(`"name":%q,"namespace":%q`, short, namespace)
	}
	return fmt.Sprintf(`"name":%q,"namespace":""`, name)
}

func (g *avroGenerator) bytes(n int) []byte {
	b := make([]byte, n)
	for i := range b {
		b[i] = pick(g, 0, 0x7f, 0x80, 0xff, byte(g.Uint32()))
	}
	return b
}

// signed returns a number of any magnitude up to a number of bits.
func (g *avroGenerator) signed(bits int) int64 { return int64(g.Uint64()) >> (63 - g.IntN(bits)) }

// unscaled returns a number of up to 9 digits as a two's complement of 8 bytes, or of as few as possible.
func (g *avroGenerator) unscaled(shortest bool) []byte {
	b := binary.BigEndian.AppendUint64(nil, uint64(pick(g, 0, 127, 128, -128, -129, g.signed(30))))
	for shortest && len(b) > 1 && int8(b[0]) == int8(b[1])>>7 {
		b = b[1:]
	}
	return b
}

func (g *avroGenerator) scalar() randomType {
	plain := func(kind, logical string, value func() []byte) randomType {
		schema := fmt.Sprintf(`{"type":%q,"logicalType":%s}`, kind, logical)
		if logical == "" {
			schema = fmt.Sprintf("%q", kind)
		}
		return randomType{schema: schema, branch: kind, value: func(int) []byte { return value() }}
	}
	double := func() float64 {
		return pick(g, 0, math.Copysign(0, -1), math.Inf(-1), math.Float64frombits(0x7ff8<<48), 1e-45, g.NormFloat64()*1e30)
	}
	timestamp := fmt.Sprintf(`"%stimestamp-%s"`, pick(g, "", "local-"), pick(g, "millis", "micros", "nanos"))
	return pick(g,
		plain("null", "", func() []byte { return nil }),
		plain("boolean", "", func() []byte { return []byte{byte(g.IntN(2))} }),
		plain("int", pick(g, "", `"date"`, `"timestamp-millis"`), func() []byte { return varint(g.signed(32)) }),
		plain("int", `"time-millis"`, func() []byte { return varint(g.Int64N(86400e3)) }),
		plain("long", pick(g, "", `"other-millis"`), func() []byte { return varint(g.signed(64)) }),
		plain("long", timestamp, func() []byte { return varint(pick(g, math.MinInt64, math.MaxInt64, g.signed(64), g.signed(64))) }),
		plain("long", `"time-micros"`, func() []byte { return varint(g.Int64N(86400e6)) }),
		plain("float", "", func() []byte { return binary.LittleEndian.AppendUint32(nil, math.Float32bits(float32(double()))) }),
		plain("double", "", func() []byte { return binary.LittleEndian.AppendUint64(nil, math.Float64bits(double())) }),
		plain("string", pick(g, "", `"date"`), func() []byte { return sized([]byte(pick(g, "", "NaN", "1", "abcd", "<é\x00\u2028>"))) }),
		plain("string", `"uuid"`, func() []byte { return sized([]byte("0123ABCD-0000-4000-8000-0123456789ab")) }),
		plain("bytes", pick(g, "", `"uuid"`), func() []byte { return sized(g.bytes(g.IntN(20))) }),
		plain("bytes", fmt.Sprintf(`"decimal","precision":9,"scale":%d`, g.IntN(10)), func() []byte { return sized(g.unscaled(true)) }),
		plain("bytes", `"big-decimal"`, func() []byte { return sized(append(sized(g.unscaled(true)), varint(g.signed(6))...)) }),
	)
}

// define returns a named type, and lets later types refer to it. A name without a namespace cannot
// be reached from every namespace, so only types with one are referred to.
func (g *avroGenerator) define(name, schema string, value func(int) []byte) randomType {
	if strings.Contains(name, ".") {
		g.named = append(g.named, randomType{schema: fmt.Sprintf("%q", name), branch: name, value: value})
	}
	return randomType{schema: schema, branch: name, value: value}
}

func (g *avroGenerator) fixedOrEnum() randomType {
	name := g.newName()
	kind := pick(g,
		randomType{schema: `"type":"enum","symbols":["a","NaN","null"]`, value: func(int) []byte { return varint(g.Int64N(3)) }},
		randomType{schema: `"type":"fixed","size":3`, value: func(int) []byte { return g.bytes(3) }},
		randomType{schema: `"type":"fixed","size":16,"logicalType":"uuid"`, value: func(int) []byte { return g.bytes(16) }},
		randomType{schema: `"type":"fixed","size":12,"logicalType":"duration"`, value: func(int) []byte { return g.bytes(12) }},
		randomType{schema: `"type":"fixed","size":8,"logicalType":"decimal","precision":18,"scale":3`, value: func(int) []byte { return g.unscaled(false) }},
	)
	return g.define(name, fmt.Sprintf(`{%s,%s}`, kind.schema, nameAttributes(name)), kind.value)
}

func (g *avroGenerator) record(levels int) randomType {
	name := g.newName()
	var fields []string
	var types []randomType
	value := func(depth int) (b []byte) {
		for _, t := range types {
			b = append(b, t.value(depth+1)...)
		}
		return b
	}
	for _, i := range g.Perm(len(collidingNames))[:1+g.IntN(2)] {
		t := g.anyType(levels - 1)
		beside := ""
		switch {
		case g.IntN(4) == 0 && t.branch != "union" && t.branch != "null" && strings.Contains(name, "."):
			self := randomType{schema: fmt.Sprintf("%q", name), value: value}
			t = g.unionOf(randomType{schema: `"null"`, value: func(int) []byte { return nil }}, self, t)
		case t.schema == `"long"`:
			beside = `,"logicalType":"timestamp-millis"`
		}
		types = append(types, t)
		fields = append(fields, fmt.Sprintf(`{"name":%q,"type":%s%s}`, collidingNames[i], t.schema, beside))
	}
	return g.define(name, fmt.Sprintf(`{"type":"record",%s,"fields":[%s]}`, nameAttributes(name), strings.Join(fields, ",")), value)
}

// unionOf returns a union whose deep values take its first branch, which ends a recursion.
func (g *avroGenerator) unionOf(branches ...randomType) randomType {
	var schemas []string
	for _, b := range branches {
		schemas = append(schemas, b.schema)
	}
	return randomType{schema: "[" + strings.Join(schemas, ",") + "]", branch: "union", value: func(depth int) []byte {
		i := 0
		if depth < 5 {
			i = g.IntN(len(branches))
		}
		return append(varint(int64(i)), branches[i].value(depth+1)...)
	}}
}

func (g *avroGenerator) union(levels int) randomType {
	var branches []randomType
	if g.IntN(3) > 0 {
		branches = append(branches, randomType{schema: `"null"`, branch: "null", value: func(int) []byte { return nil }})
	}
	for wanted := len(branches) + pick(g, 1, 1, 2, 3); len(branches) < wanted; {
		known := len(g.named)
		t := g.anyType(levels - 1)
		if t.branch == "union" || slices.ContainsFunc(branches, func(b randomType) bool { return b.branch == t.branch }) {
			g.named = g.named[:known] // its definitions are not in the schema
			continue
		}
		branches = append(branches, t)
	}
	return g.unionOf(branches...)
}

func (g *avroGenerator) collection(levels int) randomType {
	inner, isMap := g.anyType(levels-1), g.IntN(3) > 0
	t := randomType{schema: `{"type":"array","items":` + inner.schema + "}", branch: "array"}
	if isMap {
		t = randomType{schema: `{"type":"map","values":` + inner.schema + "}", branch: "map"}
	}
	t.value = func(depth int) (b []byte) {
		keys := g.Perm(len(collidingNames))[:pick(g, 0, 1, 1, 2)]
		if slices.Sort(keys); len(keys) > 0 {
			b = varint(int64(len(keys)))
		}
		for _, key := range keys {
			if isMap {
				b = append(b, sized([]byte(collidingNames[key]))...)
			}
			b = append(b, inner.value(depth+1)...)
		}
		return append(b, 0)
	}
	return t
}

func (g *avroGenerator) anyType(levels int) randomType {
	switch n := g.IntN(10); {
	case levels > 0 && n < 3:
		return g.union(levels)
	case levels > 0 && n < 5:
		return g.record(levels)
	case levels > 0 && n < 7:
		return g.collection(levels)
	case g.IntN(5) == 0:
		return g.fixedOrEnum()
	case g.IntN(5) == 0 && len(g.named) > 0:
		return pick(g, g.named...)
	}
	return g.scalar()
}

func TestPrintedAvroEncodesToTheSameBytes(t *testing.T) {
	for seed := range uint64(1500) {
		g := &avroGenerator{Rand: rand.New(rand.NewPCG(seed, 0)), names: map[string]bool{}}
		root := g.record(4)
		c, err := compileAvro(&source{Schema: sr.Schema{Schema: root.schema}})
		if err != nil {
			t.Fatalf("seed %d: %s: %v", seed, root.schema, err)
		}
		for range 8 {
			payload := root.value(0)
			printed, err := c.decode(frame{payload: payload})
			if err != nil {
				t.Fatalf("seed %d: %s: decode %q: %v", seed, root.schema, payload, err)
			}
			if got, err := c.encode(printed.doc, ""); err != nil || !bytes.Equal(got, payload) {
				t.Fatalf("seed %d: %s\n%s: %v\n got %q\nwant %q", seed, root.schema, printed.doc, err, got, payload)
			}
		}
	}
}

func TestTwosComplementOfLargeNumbers(t *testing.T) {
	for bits := range uint(130) {
		power := new(big.Int).Lsh(big.NewInt(1), bits)
		for _, n := range []*big.Int{power, new(big.Int).Neg(power), new(big.Int).Not(power)} {
			if got := decimal(twosComplement(n), 0); got != n.String() {
				t.Errorf("%v is read back as %s", n, got)
			}
		}
	}
}
