package steps

import (
	"context"
	"slices"
	"testing"

	"github.com/chronik-io/chronik/internal/remote/objstore"
)

type fullOwner struct{}

func (fullOwner) Advance(context.Context, int64) (int64, error) { return -1, objstore.ErrFull }

func TestBackupsExpireInAFullStore(t *testing.T) {
	w := newWorld(t)
	w.take("")
	full := w.options()
	full.Owner = fullOwner{}
	if err := Publish(t.Context(), full); !objstore.Full(err) || slices.Contains(w.calls, "expire") {
		t.Errorf("before the newest backup is published: %v after %v", err, w.calls)
	}
	if err := Publish(t.Context(), w.options()); err != nil {
		t.Fatal(err)
	}
	w.calls = nil
	if err := Publish(t.Context(), full); !objstore.Full(err) || !slices.Contains(w.calls, "expire") {
		t.Errorf("afterwards: %v after %v", err, w.calls)
	}
}
