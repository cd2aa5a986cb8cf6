package partition

import (
	"context"
	"errors"
	"io/fs"
	"reflect"

	"github.com/chronik-io/chronik/internal/storage/segment"
	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// The kinds of errors of the maintenance, from harmless to fatal.
const (
	severityNone      = iota
	severityDamage    // concerns the data of one partition only
	severityTemporary // needs no handling but another attempt
	severityNoSpace
	severityFatal // the state of the disk is unknown
)

var joinType = reflect.TypeOf(errors.Join(errAbandoned, errMoved))

// severity classifies an error. Of errors that errors.Join has combined, the worst counts: with errors.Is, a harmless one would
// hide a failed sync (F6).
func severity(err error) (worst int) {
	for e := err; e != nil; e = errors.Unwrap(e) {
		if reflect.TypeOf(e) == joinType {
			for _, part := range e.(interface{ Unwrap() []error }).Unwrap() {
				worst = max(worst, severity(part))
			}
			return worst
		}
	}
	switch {
	case err == nil:
		return severityNone
	case vfs.OutOfSpace(err), errors.Is(err, ErrNoSpace):
		return severityNoSpace
	case errors.Is(err, ErrCorrupt), errors.Is(err, segment.ErrGone):
		return severityDamage
	case vfs.OutOfDescriptors(err):
		return severityTemporary
	}
	for _, temporary := range []error{ErrWALFull, errNoRoom, ErrDropped, errAbandoned, errMoved, segment.ErrNoMemory, context.Canceled} {
		if errors.Is(err, temporary) {
			return severityTemporary
		}
	}
	return severityFatal
}

// isDamage reports whether an error concerns the data of one partition only.
func isDamage(err error) bool { return severity(err) == severityDamage }

// worse returns the error that matters more.
func worse(a, b error) error {
	if severity(b) > severity(a) {
		return b
	}
	return a
}

// diskFailed reports whether a write or sync has failed.
func diskFailed(err error) bool {
	return severity(err) == severityFatal && errors.As(err, new(*fs.PathError))
}

// stopIfFailed ends the process after a failed write or sync. It is for callers that tolerate all other errors.
func (s *Store) stopIfFailed(err error) {
	if diskFailed(err) {
		s.fatal(err)
	}
}

// LacksSpace reports whether work on segments has failed because the disk has too little free space.
func LacksSpace(err error) bool { return severity(err) == severityNoSpace || errors.Is(err, errNoRoom) }
