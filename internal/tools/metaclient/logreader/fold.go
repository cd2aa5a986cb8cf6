package logreader

import (
	"fmt"

	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// Fold builds an image from log entries with the server's own metadata.Apply.
type Fold struct {
	// Image is the state after the last applied entry.
	Image *metadata.Image
	// Complete is false if the log does not start at offset 0, or routine events were left out, so that the image lacks earlier changes.
	Complete bool
	// Err is the reason why the fold stopped: an entry that Apply rejected, or an image whose hash differs from that in the log.
	Err error

	replayer metadata.Replayer // for Advance
}

// Step is the effect of one entry.
type Step struct {
	Entry         Entry
	Before, After *metadata.Image
	Delta         *metadata.Delta
}

// Changes returns what the entry changed, by field.
func (s *Step) Changes() []EntityChange {
	if s.Delta == nil {
		return []EntityChange{}
	}
	return ByField(metadata.DiffEvent(s.Before, s.After, s.Entry.Event, s.Delta))
}

// NewFold returns a Fold for a log that starts at an offset.
func NewFold(start int64) *Fold {
	return &Fold{Image: metadata.Empty(), Complete: start == 0}
}

// Apply applies one entry to the image. After an error the image no longer changes. The images of the step are immutable.
func (f *Fold) Apply(e Entry) Step {
	f.Freeze()
	step := f.Advance(e)
	f.Freeze()
	return step
}

// Freeze makes the current image immutable. Call it before keeping the image or copying the Fold.
func (f *Fold) Freeze() { f.replayer.Freeze() }

// Advance is like Apply, but an entry costs the same in a topic of any size. It changes partitions
// in place, so the step's images are valid only until the next entry, and Before may already have
// the new partition. Step.Changes and Step.Delta have the former one.
func (f *Fold) Advance(e Entry) Step {
	step := Step{Entry: e, Before: f.Image, After: f.Image}
	switch {
	case f.Err != nil:
		return step
	case e.Err != nil:
		f.fail(e.Err)
		return step
	case e.Event == nil:
		if e.Routine() { // the reader has left it out
			f.Complete = false
		}
		if e.Offset > f.Image.Offset() {
			f.Image = f.Image.WithOffset(e.Offset)
		}
		step.After = f.Image
		f.checkHash(e)
		return step
	}
	next, delta, err := f.replayer.Apply(f.Image, metadata.Entry{Offset: e.Offset, Event: e.Event})
	if err != nil {
		if f.fail(err); !f.Complete && e.Offset > f.Image.Offset() {
			f.Image = f.Image.WithOffset(e.Offset)
		}
		return step
	}
	f.Image, step.After, step.Delta = next, next, delta
	return step
}

// fail stops the fold. If the log does not start at offset 0, a rejected event is expected and not an error.
func (f *Fold) fail(err error) {
	if f.Complete {
		f.Err = err
	}
}

// checkHash compares the hash of the image with the one that the controller wrote to the log.
func (f *Fold) checkHash(e Entry) {
	if e.Type != TypeImageHash || !f.Complete || len(e.Value) == 0 {
		return
	}
	want := headerHash(e.Value)
	if got := f.Image.Hash().String(); got != want {
		f.Err = fmt.Errorf("entry %d: image hash is %s, but %s in the log", e.Offset, got, want)
	}
}
