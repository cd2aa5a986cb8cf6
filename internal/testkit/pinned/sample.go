package pinned

import (
	"fmt"
	"math/bits"
	"reflect"
	"slices"
	"strings"
	"time"
)

// sample is a message in which the listed fields have values that follow from their places in the list. Lists and maps have one element.
type sample struct {
	typ    reflect.Type
	fields []string // paths like .Peers[].NodeID; those of booleans end with a question mark
	number int      // selects the booleans that are true
}

func booleans(fields []string) int { return strings.Count(strings.Join(fields, ""), "?") }

// count returns how many samples it takes until each boolean has had both values, and has differed from every other.
func (x sample) count() int { return bits.Len(uint(booleans(x.fields) + 1)) }

// build returns a pointer to the message.
func (x sample) build() any {
	p := reflect.New(x.typ)
	wanted := func(path string) bool {
		return slices.ContainsFunc(x.fields, func(f string) bool {
			rest, ok := strings.CutPrefix(f, path)
			return ok && (rest == "" || strings.ContainsAny(rest[:1], ".[?"))
		})
	}
	walk(p.Elem(), "", wanted, func(path string, v reflect.Value) {
		i := slices.Index(x.fields, path)
		switch n := int64(11 + i); {
		case i < 0:
		case v.Kind() == reflect.Bool:
			v.SetBool(booleans(x.fields[:i+1])>>x.number&1 == 1)
		case v.Kind() == reflect.String:
			v.SetString(fmt.Sprint("s", n))
		case v.Kind() == reflect.Struct:
			v.Set(reflect.ValueOf(time.Unix(n, 0).UTC()))
		default:
			v.Set(reflect.ValueOf(n).Convert(v.Type()))
		}
	})
	return p.Interface()
}

func fieldsOf(t reflect.Type) (fields []string) {
	walk(reflect.New(t).Elem(), "", func(string) bool { return true }, func(path string, _ reflect.Value) { fields = append(fields, path) })
	return fields
}

func valuesOf(p any) map[string]string {
	values := map[string]string{}
	walk(reflect.ValueOf(p).Elem(), "", func(string) bool { return false }, func(path string, v reflect.Value) { values[path] = fmt.Sprintf("%#v", v) })
	return values
}

// walk visits the numbers, strings, booleans and times in v, of a list or map those of one element. It fills the pointers, lists and maps
// for which create returns true.
func walk(v reflect.Value, path string, create func(path string) bool, visit func(path string, v reflect.Value)) {
	switch t := v.Type(); {
	case t.Kind() == reflect.Bool:
		visit(path+"?", v)
	case v.CanInt(), v.CanUint(), v.CanFloat(), t.Kind() == reflect.String, t == reflect.TypeFor[time.Time]():
		visit(path, v)
	case t.Kind() == reflect.Struct:
		for i := range t.NumField() {
			if f := t.Field(i); f.IsExported() || strings.Contains(f.PkgPath, "/chronik/") {
				walk(reflect.NewAt(f.Type, v.Field(i).Addr().UnsafePointer()).Elem(), path+"."+f.Name, create, visit)
			}
		}
	case t.Kind() == reflect.Pointer:
		if create(path) {
			v.Set(reflect.New(t.Elem()))
		}
		if !v.IsNil() {
			walk(v.Elem(), path, create, visit)
		}
	case t.Kind() == reflect.Slice, t.Kind() == reflect.Array:
		if t.Kind() == reflect.Slice && create(path) {
			v.Set(reflect.MakeSlice(t, 1, 1))
		}
		if v.Len() > 0 {
			walk(v.Index(0), path+"[]", create, visit)
		}
	case t.Kind() == reflect.Map && (v.Len() > 0 || create(path)):
		key, value := reflect.New(t.Key()).Elem(), reflect.New(t.Elem()).Elem()
		if entry := v.MapRange(); entry.Next() {
			key.SetIterKey(entry)
			value.SetIterValue(entry)
		} else {
			v.Set(reflect.MakeMap(t))
		}
		walk(key, path+"[key]", create, visit)
		walk(value, path+"[]", create, visit)
		v.SetMapIndex(key, value)
	}
}
