package top

import (
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// Months of routine events neither hide the others nor fill the memory.
func TestRoutineEvents(t *testing.T) {
	c := newCollector("", true)
	for _, in := range inputs() {
		c.take(in)
	}
	others := len(c.events)
	batch := &LogBatch{}
	for i := range maxEvents {
		// The author's reason stands in for a long list of heads.
		value := metadata.AppendEventAt(nil, &metadata.StoreSwept{}, 0, &metadata.Author{Principal: "p", Reason: strings.Repeat("x", 2000)})
		batch.Entries = append(batch.Entries, LogInput{Offset: int64(others + i), Kind: "event", Value: value})
	}
	c.take(Input{At: epoch, Log: batch})
	m := newModel("plain", false, screenMetadata)
	m.width, m.height = 120, 40
	m.show(c.snapshot())
	if len(m.events()) != others || newestNotRoutine(c.events, 1)[0].Offset != int64(others-1) {
		t.Errorf("%d events are listed, want %d", len(m.events()), others)
	}
	kept := 0
	for _, e := range c.events[others:] {
		kept += len(e.Value)
	}
	if kept == 0 || kept > maxRoutineBytes || kept != c.routine.bytes {
		t.Errorf("%d bytes are kept, and %d counted", kept, c.routine.bytes)
	}
	if press(m, "b"); len(m.events()) != others+maxEvents {
		t.Errorf("%d events are listed on request", len(m.events()))
	}
	m.moveTo(others)
	wantOnScreen(t, m, "store swept", "no longer kept")
}
