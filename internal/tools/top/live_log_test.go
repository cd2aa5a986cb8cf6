package top

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/health"
)

// splitHistory returns the image after the first n events of history, and a batch with the others.
func splitHistory(t *testing.T, n int) (*metadata.Image, *LogBatch) {
	events := history()
	im := metadata.Empty()
	rest := &LogBatch{Start: int64(n), End: int64(len(events))}
	for i, ev := range events {
		if i >= n {
			rest.Entries = append(rest.Entries, LogInput{Offset: int64(i), Key: ev.Key(), Kind: "event", Value: metadata.AppendEvent(nil, ev)})
			continue
		}
		var err error
		if im, _, err = metadata.Apply(im, metadata.Entry{Offset: int64(i), Event: ev}); err != nil {
			t.Fatal(err)
		}
	}
	return im, rest
}

func TestARecordingBeginsAtAStoredImage(t *testing.T) {
	want, _ := splitHistory(t, len(history()))
	for _, redacted := range []bool{false, true} {
		base, rest := splitHistory(t, 8)
		rest.Base = &LogImage{Image: base, Redacted: redacted}
		line, err := json.Marshal(Input{Log: rest})
		if err != nil {
			t.Fatal(err)
		}
		var in Input
		if err := json.Unmarshal(line, &in); err != nil {
			t.Fatal(err)
		}
		c := newCollector("", true)
		c.take(in)
		s := c.snapshot()
		if doc := newOnceDoc(s).Metadata; doc.ImageHash != want.Hash().String() || doc.Complete == redacted {
			t.Errorf("redacted %t: %+v", redacted, doc)
		}
		if before, _ := s.around(&s.Events[0]); before.Hash() != base.Hash() {
			t.Error("the image before the first event is not the stored one")
		}
	}
}

func TestASnapshotKeepsItsPartitions(t *testing.T) {
	_, all := splitHistory(t, 0)
	last := len(all.Entries) - 1
	c := newCollector("", true)
	c.take(Input{Log: &LogBatch{Entries: all.Entries[:last]}})
	old := c.snapshot()
	c.take(Input{Log: &LogBatch{Entries: all.Entries[last:]}})
	if isr := old.Image.Topic("orders").Partition(1).ISR; len(isr) != 3 {
		t.Errorf("a later entry has changed the ISR in a snapshot to %v", isr)
	}
}

func TestOnceThatRunsOutOfTime(t *testing.T) {
	_, all := splitHistory(t, 0)
	half := &LogBatch{End: all.End, Entries: all.Entries[:6]}
	late := Input{Trouble: &Trouble{Part: partLog, Text: "no answer", late: true}}
	lateOffsets := Input{Gauges: &Gauges{Topics: []TopicGauge{}, late: true}}
	for name, test := range map[string]struct {
		inputs   []Input
		unread   []string
		complete bool
	}{
		"all of the log":      {inputs: []Input{{Log: all}}, complete: true},
		"half of the log":     {inputs: []Input{{Log: half}}, unread: []string{partLog}},
		"a late log":          {inputs: []Input{late}, unread: []string{partLog}},
		"a late second half":  {inputs: []Input{{Log: half}, late}, unread: []string{partLog}},
		"a successful retry":  {inputs: []Input{late, {Log: all}}, complete: true},
		"late offsets":        {inputs: []Input{{Log: all}, lateOffsets}, unread: []string{partTopics}, complete: true},
		"no right to the log": {inputs: []Input{{Trouble: &Trouble{Part: partLog, Text: "denied"}}}},
	} {
		c := newCollector("", false)
		for range 2 {
			c.take(Input{Gauges: &Gauges{Status: &health.Status{State: health.Healthy}, Topics: []TopicGauge{}}})
		}
		for _, in := range test.inputs {
			c.take(in)
		}
		s, unread := c.snapshot(), c.missing(screenMetadata)
		if !slices.Equal(unread, test.unread) {
			t.Errorf("%s: %v is unread, want %v", name, unread, test.unread)
		}
		if doc := newOnceDoc(s).Metadata; (doc != nil && doc.Complete) != test.complete {
			t.Errorf("%s: the document has %+v", name, doc)
		}
		err := onceResult(s, unread)
		if len(unread) == 0 && err != nil {
			t.Errorf("%s: %v", name, err)
		}
		if len(unread) > 0 && (cli.ExitCode(err) != cli.ExitUnreachable || !strings.Contains(err.Error(), unread[0])) {
			t.Errorf("%s: the result is %v", name, err)
		}
	}
}
