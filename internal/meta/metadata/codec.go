package metadata

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"unicode/utf8"

	"github.com/chronik-io/chronik/internal/uuid"
)

// An event in the log is a JSON object that starts with its type and version, spelled exactly like this:
//
//	{"type":"TopicCreated","v":1,"name":"orders",...}
//
// In the log they are followed by the time at which the controller appended the event, in Unix milliseconds. It only informs readers of
// the log: it affects no decision and is in no image:
//
//	{"type":"TopicCreated","v":1,"at":1767366245123,"name":"orders",...}
//
// From metadata.version 2 on, the time is followed by the author of the change, unless the cluster itself made it:
//
//	{"type":"TopicCreated","v":1,"at":1767366245123,"by":{"principal":"User:anna","address":"10.0.8.2"},"name":"orders",...}
//
// The encoder is written by hand, because every change passes through it. Its output is canonical. The decoder is strict: a field that
// the version does not define is an error.

// AppendEvent appends the event's JSON to dst, without a time and an author.
func AppendEvent(dst []byte, ev Event) []byte { return AppendEventAt(dst, ev, 0, nil) }

// AppendEventAt appends the event's JSON to dst with the time of its entry in Unix milliseconds, which 0 omits, and with its author, which
// nil omits.
func AppendEventAt(dst []byte, ev Event, atMs int64, by *Author) []byte {
	dst = append(dst, `{"type":"`...)
	dst = append(dst, ev.Type()...)
	dst = append(dst, `","v":`...)
	dst = strconv.AppendInt(dst, int64(ev.Version()), 10)
	if atMs > 0 {
		dst = append(dst, `,"at":`...)
		dst = strconv.AppendInt(dst, atMs, 10)
	}
	if by != nil {
		dst = by.appendTo(dst)
	}
	w := jsonWriter{buf: dst, open: true}
	ev.appendFields(&w)
	return append(w.buf, '}')
}

// DecodeEvent decodes an event written by AppendEvent. ErrUnknownEvent means that the log is newer than this build, which must then stop
// applying it.
func DecodeEvent(b []byte) (Event, error) {
	ev, _, _, err := DecodeEventAt(b)
	return ev, err
}

// DecodeEventAt decodes an event with the time of its entry in Unix milliseconds, 0 if there is none, and its author.
func DecodeEventAt(b []byte) (ev Event, atMs int64, by Author, err error) {
	h, err := cutHeader(b)
	if err != nil {
		return nil, 0, by, err
	}
	t, ok := eventTypes[string(h.name)]
	if !ok || int64(t.version) != h.version {
		return nil, 0, by, fmt.Errorf("decode event %q version %d: %w", h.name, h.version, ErrUnknownEvent)
	}
	if h.authored {
		if by, h.rest, err = cutAuthor(h.rest); err != nil {
			return nil, 0, by, fmt.Errorf("decode event %q version %d: %w: %w", h.name, h.version, ErrMalformed, err)
		}
	}
	if ev, ok := readFast(string(h.name), h.rest); ok {
		return ev, h.atMs, by, nil
	}
	fields := make([]byte, 0, len(h.rest)+1)
	fields = append(fields, '{')
	fields = append(fields, bytes.TrimPrefix(h.rest, []byte(","))...)
	ev, err = t.decode(fields)
	if err != nil {
		return nil, 0, by, fmt.Errorf("decode event %q version %d: %w: %w", h.name, h.version, ErrMalformed, err)
	}
	return ev, h.atMs, by, nil
}

// EventAuthor returns the author of an event, and the zero value for events of the cluster itself. It does not decode the rest of the event,
// which makes it cheap to search the log for changes to users.
func EventAuthor(b []byte) Author {
	h, err := cutHeader(b)
	if err != nil || !h.authored {
		return Author{}
	}
	by, _, err := cutAuthor(h.rest)
	if err != nil {
		return Author{}
	}
	return by
}

// EventTimeMs returns the time of an event's entry in Unix milliseconds, or 0. Like EventAuthor, it does not decode the event.
func EventTimeMs(b []byte) int64 {
	h, err := cutHeader(b)
	if err != nil {
		return 0
	}
	return h.atMs
}

// eventHeader is what precedes the fields of an event. rest begins with the author if authored is set.
type eventHeader struct {
	name          []byte
	version, atMs int64
	authored      bool
	rest          []byte
}

func cutHeader(b []byte) (h eventHeader, err error) {
	rest, ok := bytes.CutPrefix(b, []byte(`{"type":"`))
	if !ok {
		return h, fmt.Errorf("decode event: %w: no type at the start", ErrMalformed)
	}
	if h.name, rest, ok = bytes.Cut(rest, []byte(`","v":`)); !ok {
		return h, fmt.Errorf("decode event: %w: no version after the type", ErrMalformed)
	}
	if h.version, rest, ok = cutNumber(rest); !ok {
		return h, fmt.Errorf("decode event %q: %w: version", h.name, ErrMalformed)
	}
	if at, timed := bytes.CutPrefix(rest, []byte(`,"at":`)); timed {
		if h.atMs, rest, ok = cutNumber(at); !ok {
			return h, fmt.Errorf("decode event %q version %d: %w: time", h.name, h.version, ErrMalformed)
		}
	}
	h.rest, h.authored = bytes.CutPrefix(rest, []byte(`,"by":`))
	return h, nil
}

// cutNumber parses the decimal number at the start of b.
func cutNumber(b []byte) (n int64, rest []byte, ok bool) {
	digits := 0
	for digits < len(b) && b[digits] >= '0' && b[digits] <= '9' {
		digits++
	}
	n, err := strconv.ParseInt(string(b[:digits]), 10, 64)
	return n, b[digits:], err == nil
}

func strictUnmarshal(b []byte, v any) error {
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields()
	if err := d.Decode(v); err != nil {
		return err
	}
	if _, err := d.Token(); err != io.EOF {
		return fmt.Errorf("trailing bytes after the object")
	}
	return nil
}

// jsonWriter appends the fields of one object in the order given. open is set if a comma must precede the next field.
type jsonWriter struct {
	buf  []byte
	open bool
}

func (w *jsonWriter) name(name string) {
	if w.open {
		w.buf = append(w.buf, ',')
	}
	w.open = true
	w.buf = append(w.buf, '"')
	w.buf = append(w.buf, name...)
	w.buf = append(w.buf, `":`...)
}

func (w *jsonWriter) int(name string, v int64) {
	w.name(name)
	w.buf = strconv.AppendInt(w.buf, v, 10)
}

func (w *jsonWriter) bool(name string, v bool) {
	w.name(name)
	w.buf = strconv.AppendBool(w.buf, v)
}

func (w *jsonWriter) str(name, v string) {
	w.name(name)
	w.buf = appendString(w.buf, v)
}

// bytes appends a string in base64, as encoding/json does.
func (w *jsonWriter) bytes(name string, v []byte) { w.str(name, base64.StdEncoding.EncodeToString(v)) }

func (w *jsonWriter) uuid(name string, v uuid.UUID) { w.str(name, v.String()) }

func (w *jsonWriter) uuids(name string, v []uuid.UUID) {
	w.name(name)
	w.buf = appendList(w.buf, v, func(b []byte, id uuid.UUID) []byte { return appendString(b, id.String()) })
}

func (w *jsonWriter) ints(name string, v []int32) {
	w.name(name)
	w.buf = appendList(w.buf, v, func(b []byte, n int32) []byte { return strconv.AppendInt(b, int64(n), 10) })
}

func (w *jsonWriter) longs(name string, v []int64) {
	w.name(name)
	w.buf = appendList(w.buf, v, func(b []byte, n int64) []byte { return strconv.AppendInt(b, n, 10) })
}

func (w *jsonWriter) strings(name string, v []string) {
	w.name(name)
	w.buf = appendList(w.buf, v, appendString)
}

func (w *jsonWriter) stringMap(name string, m map[string]string) {
	w.name(name)
	w.buf = append(w.buf, '{')
	for i, k := range sortedKeys(m) {
		if i > 0 {
			w.buf = append(w.buf, ',')
		}
		w.buf = append(appendString(w.buf, k), ':')
		w.buf = appendString(w.buf, m[k])
	}
	w.buf = append(w.buf, '}')
}

func (w *jsonWriter) levelMap(name string, m map[string]int16) {
	w.name(name)
	w.buf = append(w.buf, '{')
	for i, k := range sortedKeys(m) {
		if i > 0 {
			w.buf = append(w.buf, ',')
		}
		w.buf = append(appendString(w.buf, k), ':')
		w.buf = strconv.AppendInt(w.buf, int64(m[k]), 10)
	}
	w.buf = append(w.buf, '}')
}

// object appends an object, whose fields are written by the callback.
func (w *jsonWriter) object(name string, fields func(w *jsonWriter)) {
	w.name(name)
	w.buf, w.open = append(w.buf, '{'), false
	fields(w)
	w.buf, w.open = append(w.buf, '}'), true
}

// objects appends a list of objects, whose fields are written by the callback.
func objects[T any](w *jsonWriter, name string, list []T, fields func(w *jsonWriter, v *T)) {
	w.name(name)
	w.buf = append(w.buf, '[')
	for i := range list {
		if i > 0 {
			w.buf = append(w.buf, ',')
		}
		w.buf = append(w.buf, '{')
		w.open = false
		fields(w, &list[i])
		w.buf = append(w.buf, '}')
	}
	w.buf = append(w.buf, ']')
	w.open = true
}

func appendList[T any](b []byte, list []T, one func([]byte, T) []byte) []byte {
	b = append(b, '[')
	for i, v := range list {
		if i > 0 {
			b = append(b, ',')
		}
		b = one(b, v)
	}
	return append(b, ']')
}

// appendString appends a JSON string. s is valid UTF-8, because Apply and the controller reject other strings.
func appendString(b []byte, s string) []byte {
	for i := 0; i < len(s); i++ {
		if c := s[i]; c < 0x20 || c >= utf8.RuneSelf || c == '"' || c == '\\' {
			quoted, err := json.Marshal(s)
			if err != nil { // Marshal of a string does not fail
				return append(b, `""`...)
			}
			return append(b, quoted...)
		}
	}
	b = append(b, '"')
	b = append(b, s...)
	return append(b, '"')
}

func sortedKeys[V any](m map[string]V) []string {
	if len(m) == 0 {
		return nil
	}
	return slices.Sorted(maps.Keys(m))
}
