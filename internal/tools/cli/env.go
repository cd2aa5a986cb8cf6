package cli

import (
	"io"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

// Env is the environment of a command: its only access to anything outside the process.
type Env struct {
	In       io.Reader
	Out, Err io.Writer
	// InTTY, OutTTY and ErrTTY are set if the stream is a terminal.
	InTTY, OutTTY, ErrTTY bool
	// Width is the width of the terminal in columns, 0 if there is none.
	Width  int
	Now    func() time.Time
	Getenv func(string) string
	// ConfigDir contains profiles.toml, CacheDir the cached names for completion. Either may be empty if it is not available.
	ConfigDir, CacheDir string
}

// OSEnv returns the environment of the process.
func OSEnv() *Env {
	e := &Env{In: os.Stdin, Out: os.Stdout, Err: os.Stderr, Now: time.Now, Getenv: os.Getenv}
	e.InTTY, e.OutTTY, e.ErrTTY = isTerminal(os.Stdin), isTerminal(os.Stdout), isTerminal(os.Stderr)
	if e.OutTTY {
		e.Width = terminalWidth(os.Stdout)
	} else if e.ErrTTY {
		e.Width = terminalWidth(os.Stderr)
	}
	if n, err := strconv.Atoi(os.Getenv("COLUMNS")); err == nil && n > 0 && e.OutTTY {
		e.Width = n
	}
	if d, err := os.UserConfigDir(); err == nil {
		e.ConfigDir = filepath.Join(d, "chronik")
	}
	if d, err := os.UserCacheDir(); err == nil {
		e.CacheDir = filepath.Join(d, "chronik")
	}
	return e
}

func isTerminal(f *os.File) bool {
	_, err := unix.IoctlGetTermios(int(f.Fd()), ioctlGetTermios)
	return err == nil
}

func terminalWidth(f *os.File) int {
	ws, err := unix.IoctlGetWinsize(int(f.Fd()), unix.TIOCGWINSZ)
	if err != nil {
		return 0
	}
	return int(ws.Col)
}
