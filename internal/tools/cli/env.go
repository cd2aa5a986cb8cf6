package cli

import (
	"io"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/charmbracelet/x/term"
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
	e.InTTY, e.OutTTY, e.ErrTTY = isTerminal(os.Stdin), isScreen(os.Stdout), isScreen(os.Stderr)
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

func isTerminal(f *os.File) bool { return term.IsTerminal(f.Fd()) }

// isScreen reports whether f is a terminal that can show colour and progress.
func isScreen(f *os.File) bool { return isTerminal(f) && enableEscapes(f) }

func terminalWidth(f *os.File) int {
	width, _, err := term.GetSize(f.Fd())
	if err != nil {
		return 0
	}
	return width
}
