package steps

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/backup/catalog"
	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/uuid"
)

var (
	orders  = uuid.UUID{1}
	errDown = errors.New("down")
)

// world is a cluster of one node. Each upload stores ten more records.
type world struct {
	*testing.T
	im     *metadata.Image
	store  *objstore.Faulty
	now    time.Time
	random uint64
	calls  []string // without repetitions

	offset   int64                              // of the groups a to f in orders/0
	start    int64                              // the log start of the next heads
	fails    func(call string, node int32) bool // may be nil
	during   map[string]func()                  // runs once, at the first call of a kind
	reported func(r *Report)                    // may be nil
}

func newWorld(t *testing.T) *world {
	w := &world{T: t, im: metadata.Empty(), store: objstore.NewFaulty(objstore.NewMem()), now: time.UnixMilli(1_700_000_000_000), offset: 5}
	w.apply(&metadata.BrokerRegistered{BrokerID: 1, Incarnation: uuid.UUID{1}, DiskID: uuid.UUID{1}},
		&metadata.ClusterFounded{ClusterID: "c", MetadataVersion: metadata.StoreVersion, Founders: []metadata.Voter{{NodeID: 1, DiskID: uuid.UUID{1}}}},
		&metadata.StoreCreated{URL: "/store"}, &metadata.TopicCreated{Name: metadata.OffsetsTopic, TopicID: uuid.UUID{9}, Internal: true, Partitions: led(2)})
	w.create("orders", orders)
	return w
}

func led(n int) []metadata.PartitionState {
	return slices.Repeat([]metadata.PartitionState{{Replicas: []int32{1}, ISR: []int32{1}, Leader: 1}}, n)
}

func (w *world) apply(events ...metadata.Event) {
	w.Helper()
	for _, ev := range events {
		next, _, err := metadata.Apply(w.im, metadata.Entry{Offset: w.im.Offset() + 1, Event: ev})
		if err != nil {
			w.Fatal(err)
		}
		w.im = next
	}
}

func (w *world) create(name string, id uuid.UUID) {
	w.apply(&metadata.TopicCreated{Name: name, TopicID: id, Partitions: led(1)})
}

func (w *world) set(topic, name, value string) {
	w.apply(&metadata.ConfigChanged{Resource: metadata.ResourceTopic, Name: topic, Set: map[string]string{name: value}})
}

func (w *world) elect(leader int32) {
	p := w.im.Topic("orders").Partitions[0]
	w.apply(&metadata.SetLeader{Name: "orders", TopicID: orders, Leader: leader, ISR: p.ISR, LeaderEpoch: p.LeaderEpoch + 1, PartitionEpoch: p.PartitionEpoch + 1})
}

func (w *world) call(kind string, node int32) error {
	if len(w.calls) == 0 || w.calls[len(w.calls)-1] != kind {
		w.calls = append(w.calls, kind)
	}
	if fn := w.during[kind]; fn != nil {
		delete(w.during, kind)
		fn()
	}
	if w.fails != nil && w.fails(kind, node) {
		return errDown
	}
	return nil
}

func (w *world) Image() *metadata.Image { return w.im }

func (w *world) Settings(*metadata.Image, *metadata.Topic) map[string]string {
	return map[string]string{config.RetentionMs: "7"}
}

func (w *world) Commit(_ context.Context, b metadata.Backup) error {
	err := w.call("commit", 0)
	if err == nil {
		w.apply(&metadata.BackupCommitted{Backup: b})
	}
	return err
}

func (w *world) Expire(context.Context) error { return w.call("expire", 0) }

func (w *world) Advance(_ context.Context, offset int64) (int64, error) {
	return offset, w.call("owner", 0)
}

func (w *world) Hold(_ context.Context, node int32, _ uint64) error { return w.call("hold", node) }

func (w *world) End(_ context.Context, node int32, _ uint64) error { return w.call("end", node) }

// Offsets returns one group in each page. It passes the partition to fails in place of the node.
func (w *world) Offsets(_ context.Context, _, partition int32, from string) (groups []catalog.Group, next string, err error) {
	if err := w.call("offsets", partition); err != nil {
		return nil, "", err
	}
	for _, id := range strings.Split("abcdef", "") {
		if id < from || statelog.PartitionOf(id, 2) != partition {
			continue
		} else if groups != nil {
			return groups, id, nil
		}
		groups = []catalog.Group{{ID: id, Offsets: []catalog.Offset{{Topic: orders, Offset: w.offset}}}}
	}
	return groups, "", nil
}

func (w *world) Upload(_ context.Context, node int32, _ uint64, partitions []Partition) (reports []Report, err error) {
	for _, p := range partitions {
		sequence := w.im.Head(p.Topic, p.Index).NextSequence()
		w.apply(&metadata.HeadsCommitted{Leader: node, Heads: []metadata.HeadChange{{TopicID: p.Topic, Partition: p.Index, LeaderEpoch: p.Epoch, Sequence: sequence,
			LogStart: w.start, End: 10 * sequence, Bytes: 100, Manifest: metadata.ManifestRef{Sequence: sequence, Epoch: p.Epoch, Size: 1}}}})
		r := Report{Done: true, Held: true, Head: w.im.Head(p.Topic, p.Index)}
		if w.reported != nil {
			w.reported(&r)
		}
		reports = append(reports, r)
	}
	return reports, w.call("upload", node)
}

func (w *world) options() Options {
	return Options{Store: w.store, Controller: w, Owner: w, Nodes: w, PartBytes: 500, Now: func() time.Time { return w.now },
		Sleep:  func(_ context.Context, d time.Duration) error { w.now = w.now.Add(d); return nil },
		Random: func() uint64 { w.random++; return w.random },
		Parallel: func(n int, fn func(int)) {
			for i := range n {
				fn(i)
			}
		}}
}

// take takes a backup, which must have one gap with this text, or none. It returns the ends of its heads and the offsets, by topic and group.
func (w *world) take(gap string) map[string]int64 {
	w.Helper()
	d, err := Take(w.Context(), w.options())
	if err != nil {
		w.Fatal(err)
	}
	if complete := gap == ""; d.Complete != complete || w.im.Backup(d.ID.Number).Complete != complete || !complete && (d.GapCount != 1 || !strings.Contains(d.Gaps[0].Reason, gap)) {
		w.Fatalf("gaps %v, want %q", d.Gaps, gap)
	}
	all := map[string]int64{}
	for h, err := range d.ReadHeads(w.Context(), w.store) {
		if err != nil {
			w.Fatal(err)
		} else if h.Head != nil {
			all[fmt.Sprintf("%s/%d", w.im.TopicByID(h.Topic).Name, h.Partition)] = h.Head.End
		}
	}
	for g, err := range d.ReadGroups(w.Context(), w.store) {
		if _, twice := all[g.ID]; err != nil || twice {
			w.Fatal(g, err)
		}
		all[g.ID] = g.Offsets[0].Offset
	}
	return all
}

func (w *world) want(got map[string]int64, name string, want int64) {
	if w.Helper(); got[name] != want {
		w.Errorf("%s is at %d, want %d: %v", name, got[name], want, got)
	}
}

func TestOrderOfTheSteps(t *testing.T) {
	w := newWorld(t)
	if got, want := w.take(""), map[string]int64{"orders/0": 10, "a": 5, "b": 5, "c": 5, "d": 5, "e": 5, "f": 5}; !maps.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
	if err := Publish(t.Context(), w.options()); err != nil || strings.Join(w.calls, " ") != "owner hold offsets upload end commit owner expire" {
		t.Error(w.calls, err)
	}
}

func TestUnreadableCoordinatorKeepsEarlierOffsets(t *testing.T) {
	w := newWorld(t)
	down := func(call string, partition int32) bool {
		return call == "offsets" && partition == statelog.PartitionOf("a", 2)
	}
	w.fails = down
	w.want(w.take("its groups are missing"), "a", 0)
	w.fails = nil
	w.take("")
	w.fails, w.offset = down, 8
	for _, earlier := range []string{"backup 2", "backup 3"} {
		got := w.take("its groups have the offsets of " + earlier)
		w.want(got, "a", 5)
		w.want(got, "b", 8)
	}
}

func TestCoordinatorThatLoadsIsAwaited(t *testing.T) {
	w := newWorld(t)
	loaded := w.now.Add(10 * time.Second)
	w.fails = func(call string, _ int32) bool { return call == "offsets" && w.now.Before(loaded) }
	w.want(w.take(""), "f", 5)
}

func TestReportOfAFormerLeaderIsRefused(t *testing.T) {
	w := newWorld(t)
	w.during = map[string]func(){"upload": func() { w.elect(1) }}
	w.want(w.take(""), "orders/0", 20)
}

func TestReplacedHeadIsRefused(t *testing.T) {
	w := newWorld(t)
	w.take("")
	old := w.im.Head(orders, 0)
	w.take("")
	w.reported = func(r *Report) { r.Head, w.reported = old, nil }
	w.want(w.take(""), "orders/0", 40)
}

func TestDeletionThatWasNotDelayedIsAGap(t *testing.T) {
	for name, spoil := range map[string]func(*world){
		"went ahead":    func(w *world) { w.reported = func(r *Report) { r.Held = false } },
		"missed step 1": func(w *world) { w.fails = func(call string, _ int32) bool { return call == "hold" } },
		"new leader":    func(w *world) { w.during = map[string]func(){"offsets": func() { w.elect(1) }} },
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.start = 3
			w.take("")
			spoil(w)
			w.take("") // nothing was deleted
			spoil(w)
			w.start = 7
			w.take("records may have been deleted")
		})
	}
}

func TestSlowAndLeaderlessPartitionsContributeTheirLatestHead(t *testing.T) {
	w := newWorld(t)
	w.reported = func(r *Report) { *r = Report{Waiting: "a transaction is open"} }
	began := w.now
	got := w.take("it took too long: a transaction is open")
	if w.want(got, "orders/0", w.im.Head(orders, 0).End); w.now.Sub(began).Round(time.Minute) != Limit {
		t.Errorf("gave up after %v", w.now.Sub(began))
	}
	w.elect(metadata.NoLeader)
	began = w.now
	if w.want(w.take(noLeader), "orders/0", got["orders/0"]); w.now.Sub(began).Round(10*time.Second) != Patience {
		t.Errorf("gave up after %v", w.now.Sub(began))
	}
}

func TestTopicsThatChangeDuringABackup(t *testing.T) {
	w := newWorld(t)
	gone, back := uuid.UUID{2}, uuid.UUID{3}
	trash := func(name string, id uuid.UUID) {
		w.apply(&metadata.TopicTrashed{Name: name, TopicID: id, TrashName: metadata.TrashName(id), TimestampMs: 1})
	}
	w.create("gone", gone)
	w.create("back", back)
	trash("back", back)
	w.during = map[string]func(){
		"offsets": func() { w.create("early", uuid.UUID{4}) },
		"upload": func() {
			w.create("late", uuid.UUID{5})
			w.apply(&metadata.PartitionsAdded{Name: "orders", TopicID: orders, First: 1, Partitions: led(1)},
				&metadata.TopicRestored{TopicID: back, Name: "back", TimestampMs: 2})
			trash("gone", gone)
		}}
	got := w.take("it left the trash")
	maps.DeleteFunc(got, func(name string, _ int64) bool { return len(name) == 1 })
	if want := map[string]int64{"orders/0": 10, "early/0": 10, "back/0": 10}; !maps.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}

func TestFrozenAndExcludedTopics(t *testing.T) {
	w := newWorld(t)
	w.create("scratch", uuid.UUID{2})
	w.take("")
	w.set("orders", config.RemoteCopyDisable, "true")
	w.set("scratch", config.BackupEnable, "false")
	got := w.take("")
	w.want(got, "orders/0", 10)
	w.want(got, "scratch/0", 0)
}

func TestNothingIsPublishedBeforeItIsCommittedAndOwned(t *testing.T) {
	w := newWorld(t)
	published := func(want int) {
		t.Helper()
		if all, err := catalog.List(t.Context(), w.store, "c"); err != nil || len(all) != want {
			t.Fatalf("%v, %v; want %d", all, err, want)
		}
	}
	for _, failing := range []string{"owner", "commit"} {
		w.fails = func(call string, _ int32) bool { return call == failing }
		if _, err := Take(t.Context(), w.options()); !errors.Is(err, errDown) || len(w.im.Backups()) > 0 {
			t.Fatalf("%s fails: %v", failing, err)
		}
	}
	w.fails = nil
	w.take("")
	w.fails = func(call string, _ int32) bool { return call == "owner" }
	if err := Publish(t.Context(), w.options()); err == nil {
		t.Error("no error without the owner")
	}
	w.fails = nil
	w.store.Inject(func(_ objstore.Op, name string) (f objstore.Fault) {
		if strings.HasPrefix(name, catalog.IndexFolder("c")+"0") {
			f.Err = errDown
		}
		return f
	})
	if err := Publish(t.Context(), w.options()); err == nil || slices.Contains(w.calls, "expire") {
		t.Errorf("%v after %v", err, w.calls)
	}
	published(0)
	w.store.Heal()
	if err := Publish(t.Context(), w.options()); err != nil { // as the next controller would
		t.Fatal(err)
	}
	published(1)
}

func TestAStuckPartitionIsGivenUpAtOnce(t *testing.T) {
	w := newWorld(t)
	w.reported = func(r *Report) { *r = Report{Waiting: "its manifest is lost", Stuck: true} }
	began := w.now
	if w.take("its manifest is lost"); w.now.Sub(began) > time.Second {
		t.Errorf("gave up after %v", w.now.Sub(began))
	}
}
