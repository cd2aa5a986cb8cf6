package cli

import (
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/charmbracelet/x/ansi"
)

// Progress is a line on standard error that is updated in place. Without a terminal it prints nothing.
type Progress struct {
	app   *App
	mu    sync.Mutex
	last  time.Time
	width int
	off   bool
}

// NewProgress returns a progress line, which is empty until the first Set.
func (a *App) NewProgress() *Progress {
	return &Progress{app: a, off: a.Quiet || !a.ErrTTY || a.Getenv("TERM") == "dumb"}
}

// Set replaces the line, at most ten times per second.
func (p *Progress) Set(format string, args ...any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := p.app.Now()
	if p.off || now.Sub(p.last) < 100*time.Millisecond {
		return
	}
	p.last = now
	line := fmt.Sprintf(format, args...)
	limit := p.app.Width - 1
	if n := ansi.StringWidth(line); limit > 0 && n > limit {
		line = ansi.Truncate(line, limit, "")
	}
	n := ansi.StringWidth(line)
	pad := max(0, p.width-n)
	p.width = n
	fmt.Fprintf(p.app.Err, "\r%s%s", line, strings.Repeat(" ", pad))
}

// Clear removes the line.
func (p *Progress) Clear() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.off || p.width == 0 {
		return
	}
	fmt.Fprintf(p.app.Err, "\r%s\r", strings.Repeat(" ", p.width))
	p.width = 0
	p.last = time.Time{}
}

// Bar returns a bar of the given width, filled by share, which is between 0 and 1.
func Bar(share float64, width int) string {
	share = min(max(share, 0), 1)
	full := int(share * float64(width))
	return strings.Repeat("█", full) + strings.Repeat("░", width-full)
}
