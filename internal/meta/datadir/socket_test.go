package datadir

import (
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestSocketInADeepDirectory(t *testing.T) {
	for name, with := range map[string]func(string, func(string) error) error{"default": WithSocketAddress, "link": withLink} {
		path := filepath.Join(t.TempDir(), strings.Repeat("d", 200), AdminSocket)
		if err := os.Mkdir(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		err := with(path, func(address string) error {
			l, err := net.ListenUnix("unix", &net.UnixAddr{Name: address})
			if err == nil {
				l.SetUnlinkOnClose(false)
				t.Cleanup(func() { _ = l.Close() })
			}
			return err
		})
		if info, missing := os.Lstat(path); err != nil || missing != nil || info.Mode().Type() != fs.ModeSocket {
			t.Fatalf("%s: listen: %v, %v", name, err, missing)
		}
		err = with(path, func(address string) error {
			c, err := net.Dial("unix", address)
			if err != nil {
				return err
			}
			return c.Close()
		})
		if err != nil {
			t.Errorf("%s: connect: %v", name, err)
		}
	}
}
