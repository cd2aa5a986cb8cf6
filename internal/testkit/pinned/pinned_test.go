package pinned

import (
	"testing"
)

// verdict notes failures instead of failing.
type verdict struct {
	testing.TB
	failed bool
}

func (v *verdict) Errorf(string, ...any) { v.failed = true }

type released struct {
	From, To   int
	Full, Lost bool
}

func asJSON[T any](s *Set) { JSON[map[string][]*T](s, "json") }

func asBytes(from, to int, more ...byte) func(*Set) {
	return func(s *Set) {
		Binary(s, "binary", func(r released) []byte {
			b := make([]byte, 2)
			b[from], b[to] = byte(r.From), byte(r.To)
			return append(b, more...)
		}, func(b []byte) (released, error) { return released{From: int(b[from]), To: int(b[to])}, nil })
	}
}

func asValues(values ...any) func(*Set) { return func(s *Set) { s.Values("values", values...) } }

func TestChanges(t *testing.T) {
	for name, c := range map[string]struct {
		before, after func(*Set)
		breaks        bool
	}{
		"added field": {asJSON[released], asJSON[struct {
			New, From, To int
			Full, Lost    bool
		}], false},
		"removed field": {asJSON[released], asJSON[struct{ Full, Lost bool }], true},
		"swapped booleans": {asJSON[released], asJSON[struct {
			From, To int
			Full     bool `json:"Lost"`
			Lost     bool `json:"Full"`
		}], true},
		"same bytes":      {asBytes(0, 1), asBytes(0, 1), false},
		"swapped bytes":   {asBytes(0, 1), asBytes(1, 0), true},
		"more bytes":      {asBytes(0, 1), asBytes(0, 1, 0), true},
		"added value":     {asValues(1), asValues(1, 2), false},
		"changed value":   {asValues(1), asValues(12), true},
		"removed message": {asValues(1), func(*Set) {}, true},
	} {
		t.Chdir(t.TempDir())
		t.Setenv("CHRONIK_PIN", "v1")
		t.Run(name+" before", func(t *testing.T) { c.before(Open(t)) })
		t.Setenv("CHRONIK_PIN", "")
		v := &verdict{}
		t.Run(name+" after", func(t *testing.T) {
			v.TB = t
			c.after(Open(v))
		})
		if v.failed != c.breaks {
			t.Errorf("%s: failed is %t", name, v.failed)
		}
	}
}
