package logging

import (
	"io"
	"log/slog"
	"strings"
)

// New returns the server's logger for the configured format and level.
func New(w io.Writer, format, level string) *slog.Logger {
	l := new(slog.LevelVar)
	if err := l.UnmarshalText([]byte(strings.ToUpper(level))); err != nil {
		l.Set(slog.LevelInfo)
	}
	o := &slog.HandlerOptions{Level: l}
	if format == "json" {
		return slog.New(adjustable{slog.NewJSONHandler(w, o), l})
	}
	return slog.New(adjustable{slog.NewTextHandler(w, o), l})
}

type adjustable struct {
	slog.Handler
	level *slog.LevelVar
}

// Level returns the level of a logger from New, which also applies to those derived from it. It returns nil for any other logger.
func Level(l *slog.Logger) *slog.LevelVar {
	h, _ := l.Handler().(adjustable)
	return h.level
}
