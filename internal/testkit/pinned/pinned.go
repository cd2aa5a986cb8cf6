// Package pinned checks that this build reads and writes messages as released builds do.
//
// Why it exists: a round trip passes when encoder and decoder change together, although other releases can no longer read the message.
//
// A package's testdata/pinned/RELEASE.txt holds the fields of each message and the bytes that the release encoded for them. Every field has
// a value of its own, so swapped fields fail. Fields and messages that were added later are left out. The files are permanent: when you
// rename a Go field, rename it there. At a release, record its messages with
//
//	CHRONIK_PIN=RELEASE go test -run TestPinned ./internal/...
//
// Files: pinned.go (recording and checking), sample.go (the values of fields).
package pinned

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
)

const dir = "testdata/pinned"

// Set is the pinned messages of a package.
type Set struct {
	t         testing.TB
	unchecked map[string][][]string // by name: the lines of each release
	recorded  *bytes.Buffer         // nil unless CHRONIK_PIN is set
}

// Open reads the messages of all releases. The test fails unless it checks each of them.
func Open(t testing.TB) *Set {
	s := &Set{t: t, unchecked: map[string][][]string{}}
	files, err := filepath.Glob(dir + "/*.txt")
	s.must(err)
	for _, file := range files {
		text, err := os.ReadFile(file)
		s.must(err)
		for entry := range strings.SplitSeq(strings.TrimSuffix(string(text), "\n"), "\n\n") {
			lines := strings.Split(entry, "\n")
			s.unchecked[lines[0]] = append(s.unchecked[lines[0]], lines[1:])
		}
	}
	release := os.Getenv("CHRONIK_PIN")
	if release != "" {
		s.recorded = &bytes.Buffer{}
	} else if len(files) == 0 {
		t.Fatalf("%s has no release", dir)
	}
	t.Cleanup(func() {
		for name := range s.unchecked {
			t.Errorf("%s is released, and was not checked", name)
		}
		if release != "" && !t.Failed() {
			s.must(os.MkdirAll(dir, 0o755))
			s.must(os.WriteFile(filepath.Join(dir, release+".txt"), s.recorded.Bytes()[1:], 0o644))
		}
	})
	return s
}

func (s *Set) must(err error) {
	if err != nil {
		s.t.Fatal(err)
	}
}

// releases returns the lines of each release that has the name.
func (s *Set) releases(name string, record func() []string) [][]string {
	if s.recorded != nil {
		fmt.Fprintf(s.recorded, "\n%s\n%s\n", name, strings.Join(record(), "\n"))
	}
	defer delete(s.unchecked, name)
	return s.unchecked[name]
}

// Values checks constants and other fixed values. New ones go last.
func (s *Set) Values(name string, values ...any) {
	s.t.Helper()
	var got string
	for _, v := range values {
		got += fmt.Sprintf("%#v;", v)
	}
	for _, want := range s.releases(name, func() []string { return []string{got} }) {
		if !strings.HasPrefix(got, want[0]) {
			s.t.Errorf("%s are\n%s\nreleased:\n%s", name, got, want[0])
		}
	}
}

// Binary checks a message whose bytes must stay the same while its new fields are zero.
func Binary[T any](s *Set, name string, encode func(T) []byte, decode func([]byte) (T, error)) {
	s.t.Helper()
	s.Check(name, Codec{Type: reflect.TypeFor[T](), Keeps: bytes.Equal,
		Encode: func(p any) ([]byte, error) { return encode(*p.(*T)), nil },
		Decode: func(b []byte, p any) (err error) {
			*p.(*T), err = decode(b)
			return err
		}})
}

// JSON checks a message whose objects may get more members.
func JSON[T any](s *Set, name string) {
	s.t.Helper()
	s.Check(name, Codec{Type: reflect.TypeFor[T](), Text: true, Encode: json.Marshal, Decode: json.Unmarshal, Keeps: func(now, released []byte) bool {
		var a, b any
		return json.Unmarshal(now, &a) == nil && json.Unmarshal(released, &b) == nil && includes(a, b)
	}})
}

func includes(now, released any) bool {
	switch old := released.(type) {
	case map[string]any:
		members, ok := now.(map[string]any)
		for name, value := range old {
			ok = ok && includes(members[name], value)
		}
		return ok
	case []any:
		items, _ := now.([]any)
		return slices.EqualFunc(items, old, includes)
	}
	return now == released
}

// Codec is the encoding of a message. Its functions take a pointer to a Type.
type Codec struct {
	Type   reflect.Type
	Encode func(p any) ([]byte, error)
	Decode func(b []byte, p any) error
	// Keeps reports whether the release reads the same from both encodings. It may be nil if one function both encodes and decodes.
	Keeps func(now, released []byte) bool
	Text  bool // the bytes are one line of text
}

// Check checks a message in both directions.
func (s *Set) Check(name string, c Codec) {
	s.t.Helper()
	for _, lines := range s.releases(name, func() []string { return s.record(name, c) }) {
		fields := strings.Fields(lines[0])[1:]
		for n, line := range lines[1:] {
			if err := c.check(sample{c.Type, fields, n}, line); err != nil {
				s.t.Errorf("%s: %v", name, err)
				break
			}
		}
	}
}

func (c Codec) check(x sample, line string) (err error) {
	released := []byte(line)
	if !c.Text {
		released, err = hex.DecodeString(line)
	}
	now, encodeErr := c.Encode(x.build())
	if err := errors.Join(err, encodeErr); err != nil {
		return err
	}
	for _, b := range [][]byte{released, now} {
		if wrong, err := c.misread(x, b); err != nil {
			return fmt.Errorf("decode %s: %w", c.format(b), err)
		} else if len(wrong) > 0 {
			return fmt.Errorf("the released fields %v are not read from %s", wrong, c.format(b))
		}
	}
	if c.Keeps != nil && !c.Keeps(now, released) {
		return fmt.Errorf("is written as\n%s\nreleased:\n%s", c.format(now), line)
	}
	return nil
}

func (c Codec) format(b []byte) string {
	if c.Text {
		return string(b)
	}
	return hex.EncodeToString(b)
}

// misread returns the fields that do not have the values of x after decoding b.
func (c Codec) misread(x sample, b []byte) ([]string, error) {
	p := reflect.New(c.Type).Interface()
	err := c.Decode(b, p)
	got, want := valuesOf(p), valuesOf(x.build())
	return slices.DeleteFunc(slices.Clone(x.fields), func(f string) bool { return want[f] != "" && got[f] == want[f] }), err
}

// record encodes samples of those fields that the message carries.
func (s *Set) record(name string, c Codec) (lines []string) {
	x := sample{c.Type, fieldsOf(c.Type), 0}
	for x.number < x.count() {
		b, err := c.Encode(x.build())
		lost, decodeErr := c.misread(x, b)
		if err := errors.Join(err, decodeErr); err != nil {
			s.t.Fatalf("%s: %v", name, err)
		}
		lines, x.number = append(lines, c.format(b)), x.number+1
		if len(lost) > 0 {
			s.t.Logf("%s does not carry %v", name, lost)
			lines, x.number, x.fields = nil, 0, slices.DeleteFunc(x.fields, func(f string) bool { return slices.Contains(lost, f) })
		}
	}
	return append([]string{strings.TrimSpace("fields: " + strings.Join(x.fields, " "))}, lines...)
}
