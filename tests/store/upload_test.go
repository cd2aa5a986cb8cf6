package store

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/remote/tier/object"
	"github.com/chronik-io/chronik/internal/uuid"
)

// set repeats alter, because tiering is refused until the cluster has set up its store.
func (r *rig) set(topic string, settings ...string) {
	r.Helper()
	r.until("new settings", func() error { return r.alter(topic, settings...) })
}

// writeAged produces ten records of 1,000 bytes in one batch.
func (r *rig) writeAged(topic string, age time.Duration) {
	var records []*kgo.Record
	for range 10 {
		records = append(records, &kgo.Record{Topic: topic, Key: []byte("k"), Value: make([]byte, 1000), Timestamp: time.Now().Add(-age)})
	}
	r.must(r.client.ProduceSync(r.ctx, records...).FirstErr())
}

// starts waits for a log start and a local start.
func (r *rig) starts(topic string, logStart, localStart int64) {
	r.Helper()
	r.until("the starts", func() error {
		all, err := r.admin.ListStartOffsets(r.ctx, topic)
		r.must(err)
		local, err := r.admin.ListLocalLogStartOffsets(r.ctx, topic)
		r.must(err)
		if a, b := all[topic][0], local[topic][0]; a.Offset != logStart || b.Offset != localStart {
			return fmt.Errorf("the log starts at %+v, and on disk at %+v; expected %d and %d", a, b, logStart, localStart)
		}
		return nil
	})
}

// manifest returns the newest one of a topic's first partition.
func (r *rig) manifest(topic uuid.UUID) (m *object.Manifest) {
	objects := r.list("", "")
	for _, o := range objects {
		if f, id, kind, ok := object.ParseName(o.Name); ok && f.Topic == topic && kind == object.KindManifest {
			var err error
			m, err = object.ReadListedManifest(r.ctx, r.store, f, id)
			r.must(err)
		}
	}
	if m == nil {
		r.Fatalf("no manifest among %v", objects)
	}
	return m
}

func TestLifeOfATieredTopic(t *testing.T) {
	t.Parallel()
	r := start(t, setup{speedup: 100, within: 3 * time.Minute})
	id := r.create("t", 1, "retention.ms=-1")
	r.set("t", tiering)
	for _, age := range []time.Duration{4, 3, 2, 1} { // a chunk each
		r.writeAged("t", age*time.Hour)
		r.want(0, "backup now")
	}
	r.set("t", "local.retention.ms=1")
	r.starts("t", 0, 40)

	r.set("t", "retention.ms=12600000") // 3.5 hours
	r.starts("t", 10, 40)
	r.set("t", "retention.bytes=20000")
	r.starts("t", 20, 40)
	if m := r.manifest(id); m.Base() != 20 || m.Chunks() != 2 || !m.Tiered {
		t.Fatalf("%+v", m)
	}

	r.set("t", "remote.log.copy.disable=true", "local.retention.ms=-2", "retention.bytes=-1")
	r.writeAged("t", time.Hour)
	if r.want(0, "backup now"); r.manifest(id).End != 40 {
		t.Fatalf("a frozen topic has stored %+v", r.manifest(id))
	}
	r.set("t", "retention.ms=60000")
	r.starts("t", 50, 50)

	r.set("t", "remote.log.copy.disable=false", "retention.ms=-1", "local.retention.ms=1")
	r.writeAged("t", time.Hour)
	r.starts("t", 50, 60)
	r.set("t", "remote.storage.enable=false", "remote.log.delete.on.disable=true")
	r.starts("t", 60, 60)
	r.writeAged("t", 0)
	if r.want(0, "backup now"); r.manifest(id).Base() != 60 || r.manifest(id).End != 70 || r.manifest(id).Tiered {
		t.Fatalf("%+v", r.manifest(id))
	}
}

func TestSmallNodeUploadsSmallChunks(t *testing.T) {
	t.Parallel()
	r := start(t, setup{speedup: 100, within: 3 * time.Minute, env: []string{"GOMEMLIMIT=256MiB"}})
	id := r.create("t", 1, "retention.ms=-1")
	r.set("t", tiering)
	for range 20 {
		r.must(r.client.ProduceSync(r.ctx, &kgo.Record{Topic: "t", Value: make([]byte, 900_000)}).FirstErr())
	}
	r.want(0, "backup now")
	m := r.manifest(id)
	if m.End != 20 || slices.ContainsFunc(m.Entries, func(e object.Entry) bool { return e.DataBytes > 8<<20 }) {
		t.Fatalf("want 20 records in chunks of at most 8 MiB: %+v", m)
	}
}
