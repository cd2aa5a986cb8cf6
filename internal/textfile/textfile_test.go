package textfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestRead(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	if _, err := Read(path); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a missing file: %v", err)
	}
	for _, c := range []struct{ saved, text, encoding string }{
		{saved: "", text: ""},
		{saved: "a = 1\r\n", text: "a = 1\r\n"},
		{saved: Mark + "é", text: "é"},
		{saved: "0\x82\x01\x00", text: "0\x82\x01\x00"},
		{saved: "\xff\xfea\x00", encoding: "UTF-16"},
		{saved: "\xfe\xff\x00a", encoding: "UTF-16"},
		{saved: "a\x00b\x00", encoding: "UTF-16"},
		{saved: "\x00a\x00b", encoding: "UTF-16"},
		{saved: "\xff\xfe\x00\x00a\x00\x00\x00", encoding: "UTF-32"},
	} {
		if err := os.WriteFile(path, []byte(c.saved), 0o600); err != nil {
			t.Fatal(err)
		}
		text, err := Read(path)
		if c.encoding == "" && (err != nil || string(text) != c.text) {
			t.Errorf("%q: %q, %v", c.saved, text, err)
		}
		if c.encoding != "" && (!errors.Is(err, ErrEncoding) || !strings.HasPrefix(err.Error(), path+": the file is "+c.encoding)) {
			t.Errorf("%q: %v, want %s", c.saved, err, c.encoding)
		}
	}
}
