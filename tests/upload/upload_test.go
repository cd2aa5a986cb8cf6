// Package upload tests what a real node stores, and the retention of its tiered topics.
package upload

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
	"github.com/chronik-io/chronik/internal/testkit/teststore"
	"github.com/chronik-io/chronik/internal/uuid"
)

func TestMain(m *testing.M) {
	code := m.Run()
	testcluster.Cleanup()
	os.Exit(code)
}

type rig struct {
	*testing.T
	ctx    context.Context
	node   *testcluster.Server
	store  objstore.Store
	client *kgo.Client
	admin  *kadm.Client
}

func newRig(t *testing.T, speedup int, settings ...string) *rig {
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	t.Cleanup(cancel)
	dir, env := teststore.Dir(t)
	r := &rig{T: t, ctx: ctx, store: dir}
	r.node = testcluster.Start(t, testcluster.Options{Config: "[kafka]\n\"log.retention.check.interval.ms\" = \"100\"\n",
		Env: slices.Concat(env, teststore.Intervals(0, time.Hour, speedup), settings)})
	var err error
	r.client, err = kgo.NewClient(kgo.SeedBrokers(r.node.Kafka), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0),
		kgo.MetadataMinAge(20*time.Millisecond), kgo.ProducerBatchCompression(kgo.NoCompression()))
	r.must(err)
	t.Cleanup(r.client.Close)
	r.admin = kadm.NewClient(r.client)
	return r
}

func (r *rig) must(err error) {
	if r.Helper(); err != nil {
		r.Fatal(err)
	}
}

func (r *rig) until(attempt func() error) {
	r.Helper()
	for err := attempt(); err != nil; err = attempt() {
		if r.ctx.Err() != nil {
			r.Fatalf("%v\n%s", err, r.node.Log())
		}
		time.Sleep(20 * time.Millisecond)
	}
}

func (r *rig) create(topic string, partitions int32) uuid.UUID {
	created, err := r.admin.CreateTopic(r.ctx, partitions, 1, map[string]*string{"retention.ms": new("-1")}, topic)
	r.must(err)
	return uuid.UUID(created.ID)
}

// set changes settings, which are NAME=VALUE. Tiering is refused until the cluster has its store.
func (r *rig) set(topic string, settings ...string) {
	var changes []kadm.AlterConfig
	for _, s := range settings {
		name, value, _ := strings.Cut(s, "=")
		changes = append(changes, kadm.AlterConfig{Name: name, Value: &value})
	}
	r.until(func() error {
		resp, err := r.admin.AlterTopicConfigs(r.ctx, changes, topic)
		if err == nil {
			err = resp[0].Err
		}
		return err
	})
}

// write produces ten records of 1,000 bytes in one batch.
func (r *rig) write(topic string, age time.Duration) {
	var records []*kgo.Record
	for range 10 {
		records = append(records, &kgo.Record{Topic: topic, Key: []byte("k"), Value: make([]byte, 1000), Timestamp: time.Now().Add(-age)})
	}
	r.must(r.client.ProduceSync(r.ctx, records...).FirstErr())
}

func (r *rig) backup() {
	if out, err := exec.CommandContext(r.ctx, testcluster.Tool(r, "chronikctl"), "-b", r.node.Kafka, "backup", "now").CombinedOutput(); err != nil {
		r.Fatalf("%v: %s\n%s", err, out, r.node.Log())
	}
}

// starts waits for a log start and a local start.
func (r *rig) starts(topic string, logStart, localStart int64) {
	r.Helper()
	r.until(func() error {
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
	objects, _, err := r.store.List(r.ctx, "", "")
	r.must(err)
	for _, o := range objects {
		if f, id, kind, ok := object.ParseName(o.Name); ok && f.Topic == topic && kind == object.KindManifest {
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
	r := newRig(t, 100)
	id := r.create("t", 1)
	r.set("t", "remote.storage.enable=true")
	for _, age := range []time.Duration{4, 3, 2, 1} { // a chunk each
		r.write("t", age*time.Hour)
		r.backup()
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
	r.write("t", time.Hour)
	if r.backup(); r.manifest(id).End != 40 {
		t.Fatalf("a frozen topic has stored %+v", r.manifest(id))
	}
	r.set("t", "retention.ms=60000")
	r.starts("t", 50, 50)

	r.set("t", "remote.log.copy.disable=false", "retention.ms=-1", "local.retention.ms=1")
	r.write("t", time.Hour)
	r.starts("t", 50, 60)
	r.set("t", "remote.storage.enable=false", "remote.log.delete.on.disable=true")
	r.starts("t", 60, 60)
	r.write("t", 0)
	if r.backup(); r.manifest(id).Base() != 60 || r.manifest(id).End != 70 || r.manifest(id).Tiered {
		t.Fatalf("%+v", r.manifest(id))
	}
}

func TestSmallNodeUploadsSmallChunks(t *testing.T) {
	r := newRig(t, 100, "GOMEMLIMIT=256MiB")
	id := r.create("t", 1)
	r.set("t", "remote.storage.enable=true")
	for range 20 {
		r.must(r.client.ProduceSync(r.ctx, &kgo.Record{Topic: "t", Value: make([]byte, 900_000)}).FirstErr())
	}
	r.backup()
	m := r.manifest(id)
	if m.End != 20 || slices.ContainsFunc(m.Entries, func(e object.Entry) bool { return e.DataBytes > 8<<20 }) {
		t.Fatalf("want 20 records in chunks of at most 8 MiB: %+v", m)
	}
}
