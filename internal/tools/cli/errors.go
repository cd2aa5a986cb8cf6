package cli

import (
	"context"
	"errors"
	"strings"
)

// The exit codes. They are a stable interface for scripts.
const (
	ExitOK          = 0
	ExitFailed      = 1
	ExitUsage       = 2
	ExitUnreachable = 3 // no broker answered in time
	ExitDenied      = 4
	ExitPartial     = 5  // some items failed, the others succeeded
	ExitDeclined    = 6  // the user declined at the prompt
	ExitNo          = 10 // the command succeeded and the answer is "no": unhealthy, differs, corrupt, target missed
	ExitInterrupted = 130
)

// Error is an error for users: what failed, why, and what to do next.
type Error struct {
	Code int
	What string // "create topic orders"
	Err  error  // the cause; may be nil
	Next string // a command or an action; may be empty
	// Silent errors only set the exit code, because the output already reports the problem.
	Silent bool

	retyped bool // Next is the running command, which has its connection flags
}

func (e *Error) Error() string {
	switch {
	case e.Err == nil:
		return e.What
	case e.What == "":
		return e.Err.Error()
	}
	return e.What + ": " + e.Err.Error()
}

func (e *Error) Unwrap() error { return e.Err }

// Usagef returns an error for invalid arguments, with ExitUsage.
func Usagef(format string, args ...any) *Error {
	return &Error{Code: ExitUsage, What: message(format, args...)}
}

// Failf returns an error with ExitFailed, for failures that have no code of their own.
func Failf(format string, args ...any) *Error {
	return &Error{Code: ExitFailed, What: message(format, args...)}
}

// WithNext sets the suggested next command or action.
func (e *Error) WithNext(format string, args ...any) *Error {
	e.Next = message(format, args...)
	return e
}

// SilentExit returns an error that only sets the exit code, for commands whose output already reports the problem.
func SilentExit(code int) error { return &Error{Code: code, Silent: true} }

// ExitCode maps an error to the process's exit code.
func ExitCode(err error) int {
	var e *Error
	switch {
	case err == nil:
		return ExitOK
	case errors.As(err, &e):
		return e.Code
	case errors.Is(err, context.Canceled):
		return ExitInterrupted
	case errors.Is(err, context.DeadlineExceeded):
		return ExitUnreachable
	case isUsage(err):
		return ExitUsage
	}
	return ExitFailed
}

// isUsage reports whether err is one of cobra's usage errors, which have no type.
func isUsage(err error) bool {
	s := err.Error()
	for _, p := range []string{"unknown command", "unknown flag", "unknown shorthand", "flag needs an argument", "invalid argument", "accepts ", "requires at least", "required flag", "bad flag syntax"} {
		if strings.HasPrefix(s, p) {
			return true
		}
	}
	return strings.Contains(s, "if any flags in the group")
}
