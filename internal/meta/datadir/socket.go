package datadir

import (
	"fmt"
	"os"
	"path/filepath"
)

// maxSocketPath is the longest path that fits into the address of a socket on all systems. Linux allows 107 bytes.
const maxSocketPath = 103

// WithSocketAddress calls use with an address for the socket at path, to bind it or to connect to it. If the path is too long, the address
// reaches the socket's directory by a shorter one, which exists only during the call.
func WithSocketAddress(path string, use func(address string) error) error {
	if len(path) <= maxSocketPath {
		return use(path)
	}
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	defer func() { _ = dir.Close() }() // it was not written
	short := fmt.Sprintf("/proc/self/fd/%d", dir.Fd())
	if info, err := os.Stat(short); err == nil && info.IsDir() {
		return use(filepath.Join(short, filepath.Base(path)))
	}
	return withLink(path, use)
}

// withLink is WithSocketAddress for systems without /proc: it links to the directory from a private temporary one.
func withLink(path string, use func(address string) error) error {
	dir, err := filepath.Abs(filepath.Dir(path))
	if err != nil {
		return err
	}
	temp, err := os.MkdirTemp("", "chronik")
	if err != nil {
		return fmt.Errorf("the path is too long for a socket, and no shorter one can be made: %w", err)
	}
	defer func() { _ = os.RemoveAll(temp) }() // removes the link only; a leftover does no harm
	link := filepath.Join(temp, "d")
	if err := os.Symlink(dir, link); err != nil {
		return fmt.Errorf("the path is too long for a socket, and no shorter one can be made: %w", err)
	}
	return use(filepath.Join(link, filepath.Base(path)))
}
