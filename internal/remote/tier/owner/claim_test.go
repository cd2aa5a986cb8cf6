package owner

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
	"github.com/chronik-io/chronik/internal/uuid"
)

// lose deletes the object owner, and the chunks with these offsets.
func (d *disks) lose(offsets ...int64) {
	h := d.head()
	m := must(object.ReadManifest(ctx, d.world, folder, idOf(h.Manifest), h.Manifest.Checksum))
	for e, err := range m.Walk(object.Pages(ctx, d.world, folder), 0) {
		if slices.Contains(offsets, must(e.Base, err)) {
			must(0, d.Delete(ctx, folder.Name(e.ID, object.KindChunk)))
		}
	}
	must(0, d.Delete(ctx, Name("c")))
}

// fork returns a copy from before the cluster stored 4 more records and swept, which has n records of its own with the same epoch.
func fork(d *disks, n int) *disks {
	old := d.copy().elect()
	d.elect().store(4)
	must(d.sweep())
	old.produce(n)
	return old
}

// partAtMarker returns a copy that has all 12 records that the cluster has stored, and its own marker for the transaction at offset 10.
func partAtMarker(d *disks, storedAborts, copyAborts bool) *disks {
	aborted := map[bool][]object.Aborted{true: {{ProducerID: 7, First: 10, Marker: 12}}}
	d.produce(4)
	old := d.copy().elect()
	d.aborted, old.aborted = aborted[storedAborts], aborted[copyAborts]
	d.elect().store(0)
	old.produce(1)
	return old
}

func TestClaim(t *testing.T) {
	// The cluster has stored offsets 0 to 7, and its disks have them from 5 on, or all if the topic is not tiered.
	for _, c := range []struct {
		name            string
		plain, keepLogs bool
		happens         func(*disks) *disks
		changes         string
		start, end      int64 // of the head
	}{
		{name: "owner deleted", happens: func(d *disks) *disks { d.lose(); return d }, end: 8},
		{name: "copied bucket", happens: func(d *disks) *disks { d.URL = "other"; return d }, end: 8},
		{name: "empty bucket", happens: func(d *disks) *disks { d.Mem = objstore.NewMem(); return d }, changes: "lost 0 5", start: 5, end: 5},
		{name: "empty bucket, not tiered", plain: true, happens: func(d *disks) *disks { d.Mem = objstore.NewMem(); return d }},
		{name: "oldest chunks lost", happens: func(d *disks) *disks { d.lose(0, 1); return d }, changes: "lost 0 2", start: 2, end: 8},
		{name: "chunks lost that the disks have", happens: func(d *disks) *disks { d.lose(6); return d }, end: 6},
		{name: "chunks of a page lost that the disks have", happens: func(d *disks) *disks { d.lose(5, 7); return d }, end: 5},
		{name: "last chunks lost", happens: func(d *disks) *disks { d.lose(4, 5, 6, 7); return d }, changes: "lost 4 5", end: 4},
		{name: "old copy", happens: func(d *disks) *disks { return fork(d, 0) }, changes: "reset 8 12", end: 12},
		{name: "old copy with a few records", happens: func(d *disks) *disks { return fork(d, 2) }, changes: "discard 5 10", end: 12},
		{name: "old copy with a reused epoch", happens: func(d *disks) *disks { return fork(d, 9) }, changes: "discard 5 17", end: 12},
		{name: "old copy whose last batches are the stored ones", happens: func(d *disks) *disks {
			old := fork(d, 9)
			copy(old.log[9:], d.log[9:])
			return old
		}, changes: "discard 5 17", end: 12},
		{name: "old copy that has mirrored the same batches in another epoch", happens: func(d *disks) *disks {
			old := fork(d, 0).elect()
			for _, r := range d.log[8:] {
				old.log = append(old.log, record{old.state().LeaderEpoch, r.value})
			}
			return old
		}, end: 12},
		{name: "old copy that keeps its logs", keepLogs: true, happens: func(d *disks) *disks { return fork(d, 9) }, end: 5},
		{name: "old copy, not tiered", plain: true, happens: func(d *disks) *disks { return fork(d, 9) }, changes: "newer 0 12"},
		{name: "both copies abort", happens: func(d *disks) *disks { return partAtMarker(d, true, true) }, end: 12},
		{name: "only the store aborts", happens: func(d *disks) *disks { return partAtMarker(d, true, false) }, changes: "discard 5 13", end: 12},
		{name: "only the log aborts", happens: func(d *disks) *disks { return partAtMarker(d, false, true) }, changes: "discard 5 13", end: 12},
		{name: "only the log aborts, and is kept", keepLogs: true, happens: func(d *disks) *disks { return partAtMarker(d, false, true) }, end: 8},
		{name: "the log has no marker yet", happens: func(d *disks) *disks {
			old := partAtMarker(d, false, false)
			old.open = true
			return old
		}, changes: "discard 5 13", end: 12},
		{name: "lost metadata", happens: func(d *disks) *disks {
			old := d.copy()
			d.store(4)
			old.log = d.log
			return old.elect()
		}, end: 12},
	} {
		t.Run(c.name, func(t *testing.T) {
			d := found(newWorld(1), !c.plain)
			if d.store(8); !c.plain {
				d.start = 5
			}
			d = c.happens(d)
			before, offset, choices := d.Names(), d.im.Offset(), Choices{KeepLogs: c.keepLogs}
			if _, err := d.sweep(); !NeedsClaim(err) {
				t.Fatalf("sweep before the claim: %v", err)
			}
			plan := must(d.claimer().Plan(ctx, choices))
			if !slices.Equal(before, d.Names()) || offset != d.im.Offset() {
				t.Fatal("the sweep or the plan has changed something")
			}
			var changes []string
			for _, c := range plan.Changes {
				changes = append(changes, fmt.Sprint(c.Kind, " ", c.From, " ", c.To))
			}
			choices.Losses = plan.Losses
			done := must(d.claimer().Claim(ctx, choices))
			h, got := d.head(), strings.Join(changes, ", ")
			if got != c.changes || !slices.Equal(plan.Changes, done.Changes) || h.LogStart != c.start || h.End != c.end {
				t.Errorf("planned %q, done %v, head %+v", got, done.Changes, h)
			}
			if want := strings.HasPrefix(got, "reset") || strings.HasPrefix(got, "discard"); want != (d.resets == 1) {
				t.Errorf("%d resets", d.resets)
			}
			if d.im.NextProducerID() < 1<<40 {
				t.Errorf("the next producer id is %d", d.im.NextProducerID())
			}
			d.store(1)
			must(d.sweep())
			stored := must(d.stored())
			for offset := d.start; offset < d.end(); offset++ {
				if stored[offset] != d.crc(offset) {
					t.Errorf("offset %d is not stored", offset)
				}
			}
			if _, err := d.claimer().Claim(ctx, choices); !errors.Is(err, ErrOwned) {
				t.Errorf("second claim: %v", err)
			}
		})
	}
}

func TestAHoleKeepsTheChunksAroundIt(t *testing.T) {
	d := found(newWorld(1), true)
	d.store(8)
	d.start = 5
	d.lose(2)
	if _, err := d.claimer().Claim(ctx, Choices{}); !errors.Is(err, ErrClaimRefused) || d.head().Sequence != 1 {
		t.Fatalf("a claim with a loss that was not planned: %v, head %+v", err, d.head())
	}
	if _, err := d.prefix().Check(ctx); !errors.Is(err, ErrClaiming) {
		t.Errorf("after an unfinished claim: %v", err)
	}
	plan := must(d.claimer().Claim(ctx, Choices{Losses: 1}))
	must(d.sweep())
	chunks := slices.DeleteFunc(d.Names(), func(name string) bool { return !strings.HasSuffix(name, ".chunk") })
	if want := (chronikapi.ClaimChange{Kind: chronikapi.ClaimLost, Topic: "t", From: 2, To: 3}); plan.Changes[0] != want || len(chunks) != 7 {
		t.Errorf("changes %v, %d chunks", plan.Changes, len(chunks))
	}
}

// The claim of an empty mount point passes all sequence numbers. The object in the real directory still names an entry of this log.
func TestAStoreThatReturnsAfterAClaimIsNotSwept(t *testing.T) {
	d := found(newWorld(1), true)
	d.store(8)
	mounted := d.Mem
	d.Mem = objstore.NewMem()
	if plan := must(d.claimer().Claim(ctx, Choices{})); !plan.Missing {
		t.Errorf("no warning: %+v", plan)
	}
	d.Mem = mounted
	if r, err := d.sweep(); !errors.Is(err, ErrEarlier) {
		t.Errorf("sweep: %+v, %v", r, err)
	}
}

func TestUnknownTopicsAndPartitionsSurvive(t *testing.T) {
	d := found(newWorld(1), true)
	id := object.ID{Sequence: 7, Epoch: 3}
	names := []string{object.Folder{Cluster: "c", Topic: topicID, Partition: 1}.Name(id, object.KindChunk), object.Folder{Cluster: "c", Topic: uuid.UUID{2}}.Name(id, object.KindChunk)}
	for _, name := range names {
		must(0, d.Put(ctx, name, []byte("x")))
	}
	must(0, d.Delete(ctx, Name("c")))
	plan := must(d.claimer().Claim(ctx, Choices{}))
	if r := must(d.sweep()); len(plan.Changes) != 2 || r.Objects != 0 || r.Skipped != 2 {
		t.Errorf("changes %v, sweep %+v", plan.Changes, r)
	}
	d.apply(&metadata.PartitionsAdded{Name: "t", TopicID: topicID, First: 1, Partitions: []metadata.PartitionState{onNode1}})
	if next := d.im.Head(topicID, 1).NextSequence(); next <= id.Sequence {
		t.Errorf("the added partition uses sequence number %d again", next)
	}
}

func TestBackupsOfBothCopiesSurvive(t *testing.T) {
	d := found(newWorld(1), true)
	swept, own := metadata.Backup{Number: 1, Random: 1, Complete: true}, metadata.Backup{Number: 2, Random: 2, Complete: true, KeptUntilMs: 9}
	d.apply(&metadata.BackupCommitted{Backup: swept}, &metadata.BackupCommitted{Backup: own})
	d.backups = []metadata.Backup{{Number: 2, Random: 1, TimestampMs: 5, KeptUntilMs: 7}, {Number: 2, Random: 2, Complete: true}, {Number: 3, TimestampMs: 6, Complete: true}}
	want := []metadata.Backup{own, {Number: 3, TimestampMs: 6, Complete: true, KeptUntilMs: 1 + holdMs}, {Number: 4, StoredAs: 2, Random: 1, TimestampMs: 5, KeptUntilMs: 7}}
	for round, adopted := range []int32{2, 0} { // a second claim changes nothing
		must(0, d.Delete(ctx, Name("c")))
		plan := must(d.claimer().Claim(ctx, Choices{}))
		same := slices.EqualFunc(d.im.Backups(), want, func(a *metadata.Backup, b metadata.Backup) bool { return *a == b })
		if !same || plan.AdoptedBackups != adopted || d.im.NextBackupNumber() != 5 {
			t.Errorf("claim %d: %+v", round, plan)
		}
	}
}

// The other copy's sweep has sent the delete of a manifest that is still the head of the old disks, and would look intact.
func TestClaimWaitsForDeletesInFlight(t *testing.T) {
	d := found(newWorld(1), false)
	d.store(2)
	old, name := d.copy().elect(), folder.Name(idOf(d.head().Manifest), object.KindManifest)
	d.store(2)
	d.lateSweep = append(d.lateSweep, func() { must(0, d.Delete(ctx, name)) })
	must(old.claimer().Claim(ctx, Choices{}))
	deliver(&d.lateSweep)
	if _, err := old.stored(); err != nil {
		t.Error(err)
	}
}

// The leader ends tiering between the plan and its commit. The planned head is tiered, and has a lower log start than the log.
func TestAClaimDoesNotUndoTheEndOfTiering(t *testing.T) {
	d := found(newWorld(1), true)
	d.store(3)
	must(0, d.Delete(ctx, Name("c")))
	c := d.claimer()
	c.Parallel = func(n int, do func(int) error) error {
		err := inOrder(n, do)
		if h := d.head(); h.Tiered {
			d.start = h.End
			d.apply(&metadata.ConfigChanged{Resource: metadata.ResourceTopic, Name: "t", Remove: []string{"remote.storage.enable"}},
				&metadata.HeadsCommitted{Leader: 1, Heads: []metadata.HeadChange{{TopicID: topicID, LeaderEpoch: d.state().LeaderEpoch,
					Sequence: h.Sequence + 1, LogStart: h.End, End: h.End, EndEpoch: -1}}})
		}
		return err
	}
	if _, err := c.Claim(ctx, Choices{}); !errors.Is(err, ErrClaimRefused) || d.head().Tiered {
		t.Fatalf("the claim returns %v, and leaves the head %+v", err, d.head())
	}
	if _, err := c.Claim(ctx, Choices{}); err != nil || d.head().Tiered {
		t.Fatalf("the repeated claim returns %v, and leaves the head %+v", err, d.head())
	}
}

// busyLogs calls a function before and after each answer.
type busyLogs struct {
	Logs
	before, after func()
}

func (l busyLogs) Inspect(ctx context.Context, node int32, p Probe) (Local, error) {
	l.before()
	defer l.after()
	return l.Logs.Inspect(ctx, node, p)
}

// The log has the offsets 0 to 11, and the head ends at 3. DeleteRecords runs while the claim asks the leader.
func TestRecordsDeletedDuringAClaimAreNoLoss(t *testing.T) {
	uncommitted := func(d *disks) { must(0, d.upload(6, false)); d.lose() }
	emptied := func(d *disks) { d.Mem = objstore.NewMem() }
	for _, c := range []struct {
		name                      string
		happens                   func(*disks)
		before, after, localStart int64
		changes                   string
	}{
		{name: "beyond the newest manifest", happens: uncommitted, before: 9},
		{name: "beyond the log end in the answer", happens: uncommitted, before: 9, after: 14},
		{name: "lost chunks", happens: func(d *disks) { d.lose(0, 1) }, before: 2},
		{name: "empty bucket", happens: emptied, before: 9},
		{name: "empty bucket, and released records", happens: emptied, before: 1, localStart: 3, changes: "lost 1 3"},
	} {
		t.Run(c.name, func(t *testing.T) {
			d := found(newWorld(1), true)
			d.store(3)
			d.produce(9)
			c.happens(d)
			d.start = c.localStart
			deleteBelow := func(offset int64) func() {
				return func() {
					if offset > d.head().LogStart {
						d.produce(int(max(offset+1-d.end(), 0)))
						d.apply(&metadata.HeadsCommitted{Leader: 1, Heads: []metadata.HeadChange{{TopicID: topicID, LeaderEpoch: d.state().LeaderEpoch,
							LogStart: offset, StartOnly: true}}})
						d.start = max(d.start, offset)
					}
				}
			}
			claimer := d.claimer()
			claimer.Logs = busyLogs{d, deleteBelow(c.before), deleteBelow(c.after)}
			var changes []string
			for _, c := range must(claimer.Claim(ctx, Choices{Losses: 1})).Changes {
				changes = append(changes, fmt.Sprint(c.Kind, " ", c.From, " ", c.To))
			}
			if got := strings.Join(changes, ", "); got != c.changes || d.resets > 0 || d.head().LogStart != max(c.before, c.after, c.localStart) {
				t.Errorf("changes %q, %d resets, head %+v", got, d.resets, d.head())
			}
		})
	}
}
