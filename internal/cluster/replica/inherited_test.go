package replica

import (
	"log/slog"
	"testing"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/storage/vfs"
	"github.com/chronik-io/chronik/internal/storage/wal"
)

// The broker's values are looked up once, however often topics change, and again when they have changed.
func TestInheritedSettingsFollowTheBroker(t *testing.T) {
	logger := slog.New(slog.DiscardHandler)
	store, err := partition.OpenStore(partition.StoreOptions{FS: vfs.NewMem(), Dir: "data", Logger: logger,
		WAL: wal.Options{SlotBytes: 1 << 20, ZeroStep: 1 << 20, MaxBytes: 16 << 20, SealAfter: -1}})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	lookups := 0
	s := NewSet(Options{NodeID: 1, Store: store, Logger: logger, Settings: func(im *metadata.Image, _, name string) string {
		lookups++
		return im.Config(metadata.ResourceBroker, "")[name]
	}})
	im := metadata.Empty()
	if err := s.Load(im); err != nil {
		t.Fatal(err)
	}
	for i, value := range []string{"1", "2"} {
		b := metadata.NewBatch(im)
		if err := b.Apply(int64(i), &metadata.ConfigChanged{Resource: metadata.ResourceBroker, Set: map[string]string{"segment.ms": value, "retention.ms": value}}); err != nil {
			t.Fatal(err)
		}
		cur, d := b.Done()
		s.Apply(im, cur, d)
		im = cur
		own := map[string]string{"retention.ms": "7"}
		c := topicSettings(s.inherited.below(own, s.o.Settings), im, "a").Log
		before := lookups
		topicSettings(s.inherited.below(own, s.o.Settings), im, "b")
		if c.RetentionMs != 7 || c.SegmentMs != int64(i+1) || lookups != before {
			t.Errorf("broker's value %s: retention.ms %d, segment.ms %d, %d lookups for a second topic", value, c.RetentionMs, c.SegmentMs, lookups-before)
		}
	}
}
