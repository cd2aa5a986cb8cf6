// Package wiretest lists the served requests and generates random ones, for the tests of packages wire and kafkaserver.
package wiretest

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Kafka43 are the API versions of Kafka 4.3 for the keys with a schema in package wire: key, first version, last version.
var Kafka43 = [][3]int16{{0, 3, 13}, {1, 4, 18}, {2, 1, 11}, {3, 0, 13}, {8, 2, 10}, {9, 1, 10}, {10, 0, 6}, {11, 0, 9}, {12, 0, 4},
	{13, 0, 5}, {14, 0, 5}, {15, 0, 6}, {16, 0, 5}, {17, 0, 1}, {18, 0, 4}, {19, 2, 7}, {20, 1, 6}, {21, 0, 2}, {22, 0, 5}, {23, 2, 4}, {24, 0, 5}, {25, 0, 4}, {26, 0, 5},
	{27, 1, 2}, {28, 0, 5}, {29, 1, 3}, {30, 1, 3}, {31, 1, 3}, {32, 1, 4},
	{33, 0, 2}, {34, 1, 2}, {35, 1, 5}, {36, 0, 2}, {37, 0, 3}, {42, 0, 2}, {43, 0, 2}, {44, 0, 1}, {45, 0, 1}, {46, 0, 0}, {47, 0, 0}, {48, 0, 1}, {49, 0, 1}, {50, 0, 0}, {51, 0, 0}, {55, 0, 2}, {57, 0, 2}, {60, 0, 2}, {61, 0, 0},
	{64, 0, 0}, {65, 0, 0}, {66, 0, 2}, {68, 0, 1}, {69, 0, 1}, {74, 0, 1}, {75, 0, 0}, {76, 1, 1}, {77, 1, 1}, {78, 1, 2}, {79, 1, 2}, {80, 0, 0}, {81, 0, 0},
	{90, 0, 1}, {91, 0, 0}, {92, 0, 0}}

// AllRequests are the versions of Kafka 4.3 and of Chronik's own keys.
var AllRequests = func() [][3]int16 {
	all := slices.Clone(Kafka43)
	for key := chronikapi.FirstKey; key <= chronikapi.LastKey; key++ {
		all = append(all, [3]int16{key})
	}
	return all
}()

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

// RandomRequest sets the version of an empty request, gives all its fields random values, and returns it.
func RandomRequest(r *rand.Rand, req kmsg.Request, version int16, tags bool) kmsg.Request {
	f := filler{r: r, tags: tags}
	f.fill(reflect.ValueOf(req).Elem(), 0)
	req.SetVersion(version)
	return req
}
