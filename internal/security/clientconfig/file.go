package clientconfig

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/magiconair/properties"
)

// MaxBytes is the size of the largest file.
const MaxBytes = 1 << 20

// File holds the properties of a client.
type File struct {
	keys   []string // in the order of the file
	values map[string]string
}

var (
	// lineEnds is needed because the library does not continue a line that ends with a backslash and CR LF.
	lineEnds  = strings.NewReplacer("\r\n", "\n", "\r", "\n")
	errorLine = regexp.MustCompile(`^properties: Line ([0-9]+)`)
)

// Parse reads the properties of a client.
func Parse(text []byte) (*File, error) {
	f, err := parse(text)
	if err != nil {
		return nil, err
	}
	return f, f.checkSpelling()
}

// Properties returns the values in any properties file, such as a broker's.
func Properties(text []byte) (map[string]string, error) {
	f, err := parse(text)
	if err != nil {
		return nil, err
	}
	return f.values, nil
}

// parse reads the syntax of java.util.Properties. The text is UTF-8, or else ISO 8859-1. As in Kafka, values lose surrounding spaces.
func parse(text []byte) (*File, error) {
	if len(text) > MaxBytes {
		return nil, fmt.Errorf("the file is larger than %d MiB", MaxBytes>>20)
	}
	if strings.ContainsRune(string(text), 0) {
		return nil, errors.New("the file is binary, not a properties file")
	}
	loader := properties.Loader{Encoding: properties.UTF8, DisableExpansion: true}
	if !utf8.Valid(text) {
		loader.Encoding = properties.ISO_8859_1
	}
	p, err := loader.LoadBytes([]byte(lineEnds.Replace(string(text)) + "\n\n"))
	if err != nil { // its text may quote a value
		where := "a line"
		if m := errorLine.FindStringSubmatch(err.Error()); m != nil {
			where = "line " + m[1]
		}
		return nil, fmt.Errorf(`%s has no key, or a \u without four hexadecimal digits (write a backslash as \\)`, where)
	}
	f := &File{keys: p.Keys(), values: map[string]string{}}
	for key, value := range p.Map() {
		f.values[key] = strings.TrimFunc(value, func(r rune) bool { return r <= ' ' })
	}
	return f, nil
}

// checkSpelling refuses a key that only resembles a setting for the connection. Ignoring it might connect without TLS, or to another cluster.
func (f *File) checkSpelling() error {
	for _, key := range f.keys {
		if known(key) {
			continue
		}
		if strings.ContainsFunc(key, func(r rune) bool { return r > unicode.MaxASCII }) {
			return errors.New("a key has a character that is not ASCII, such as a no-break space or a typographic quote")
		}
		for _, name := range knownKeys() {
			if _, set := f.values[name]; !set && resembles(key, name) {
				return fmt.Errorf("a key resembles %s, but is spelled differently: check for typing errors, capitals, a prefix and quotes", name)
			}
		}
	}
	return nil
}

// resembles reports whether a key differs from a name only in case and punctuation. A key that decides about
// the whole connection also resembles its name with a prefix or a typing error.
func resembles(key, name string) bool {
	key = letters(key)
	if name == protocolKey || name == bootstrapKey {
		return strings.Contains(key, letters(name)) || nearly(key, letters(name))
	}
	return key == letters(name)
}

func letters(s string) string {
	return strings.Map(func(r rune) rune {
		if !unicode.IsLetter(r) {
			return -1
		}
		return unicode.ToLower(r)
	}, s)
}

// nearly reports whether two words differ in at most two adjacent letters.
func nearly(a, b string) bool {
	for a != "" && b != "" && a[0] == b[0] {
		a, b = a[1:], b[1:]
	}
	for a != "" && b != "" && a[len(a)-1] == b[len(b)-1] {
		a, b = a[:len(a)-1], b[:len(b)-1]
	}
	return len(a) <= 2 && len(b) <= 2
}

var settingName = regexp.MustCompile(`^[a-z]+(\.[a-z][a-z0-9]*)+$`)

// nameOf returns a key for a message.
func nameOf(key string) string {
	if settingName.MatchString(key) {
		return key
	}
	prefix, _, _ := strings.Cut(key, ".")
	return "a key that begins with " + prefix
}
