// Package textfile reads text files as editors save them: configuration, certificates, passwords and plans.
//
// Invariants:
//  1. A UTF-8 byte order mark is dropped. Nothing else is changed.
//  2. UTF-16 and UTF-32 are refused by name, never read as other text.
//  3. No file larger than MaxBytes is read.
//
// Concurrency: the package has no state.
package textfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
)

// MaxBytes is the size of the largest file that Read accepts.
const MaxBytes = 256 << 20

// Mark is the UTF-8 byte order mark.
const Mark = "\xef\xbb\xbf"

// ErrEncoding is the cause of the error for text in UTF-16 or UTF-32.
var ErrEncoding = errors.New("save it as UTF-8")

// Read returns the text of a file. Its errors name the file.
func Read(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // it was only read
	b, err := io.ReadAll(io.LimitReader(f, MaxBytes+1))
	if err != nil {
		return nil, err
	}
	if len(b) > MaxBytes {
		return nil, fmt.Errorf("%s: the file is larger than %d MiB", path, MaxBytes>>20)
	}
	if b, err = Decode(b); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return b, nil
}

// Decode returns the text in the bytes of a file.
func Decode(b []byte) ([]byte, error) {
	if name := WideEncoding(b); name != "" {
		return nil, fmt.Errorf("the file is %s: %w", name, ErrEncoding)
	}
	return bytes.TrimPrefix(b, []byte(Mark)), nil
}

// WideEncoding returns "UTF-16" or "UTF-32" if b is the beginning of text in that encoding, else "". Without a byte order mark, it
// recognizes UTF-16 that begins with two ASCII characters.
func WideEncoding(b []byte) string {
	begins := func(mark string) bool { return bytes.HasPrefix(b, []byte(mark)) }
	ascii := func(c byte) bool { return c >= ' ' && c <= '~' || c == '\t' || c == '\r' || c == '\n' }
	switch {
	case begins("\xff\xfe\x00\x00"), begins("\x00\x00\xfe\xff"):
		return "UTF-32"
	case begins("\xff\xfe"), begins("\xfe\xff"):
		return "UTF-16"
	case len(b) < 4:
		return ""
	case ascii(b[0]) && b[1] == 0 && ascii(b[2]) && b[3] == 0, b[0] == 0 && ascii(b[1]) && b[2] == 0 && ascii(b[3]):
		return "UTF-16"
	}
	return ""
}

// OnlyComments reports whether every line of text is blank or begins with #. Such a file of settings is valid,
// but the command that should have written it may have failed.
func OnlyComments(text []byte) bool {
	for line := range bytes.Lines(text) {
		if line = bytes.TrimSpace(line); len(line) > 0 && line[0] != '#' {
			return false
		}
	}
	return true
}
