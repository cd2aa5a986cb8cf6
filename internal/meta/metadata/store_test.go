package metadata

import (
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/testkit/rounds"
	"github.com/chronik-io/chronik/internal/uuid"
)

// storeSamples returns one event of each type of the store, with every field set.
func storeSamples() []Event {
	kept := head(2, 3, 9)
	kept.Manifest.Sequence, kept.Tiered, kept.Spanning = 1, true, 4
	return []Event{&StoreCreated{"s3://b/p", 1}, &StoreSwept{Sweep{1, 2, 3, 4}, []uuid.UUID{idA}},
		&HeadsCommitted{1, []HeadChange{head(1, 0, 5), kept, move(3), {TopicID: idB, Sequence: 1, EndEpoch: -1}}},
		&BackupCommitted{Backup{Number: 1, TimestampMs: 2, Complete: true, KeptUntilMs: 3, Random: math.MaxUint64, StoredAs: 4}},
		&BackupKept{1, 2}, &BackupsExpired{[]int64{1, 2}}, &BackupDeleted{1}, &StoreForgotten{"/store"},
		&StoreClaimed{"/store", 1}, &BackupsClaimed{[]Backup{{Number: 1}}, 2}, &HeadsClaimed{[]PartitionHead{{idA, 1, Head{Sequence: 2}}}},
		&BackupsMarked{[]BackupMark{{1, "missing"}}},
		&StoreDoubtsRecorded{StoreDoubts{[]Suspect{{idA, 1, "missing", "chunk"}}, true, 2, BackupMark{1, "missing"}, true}}}
}

// stored is fixture with a store.
func stored(t testing.TB) *Image {
	return mustApply(t, fixture(t), &ClusterFounded{ClusterID: "c", MetadataVersion: StoreVersion, Founders: []Voter{{1, uuid.UUID{1}}}}, &StoreCreated{"/store", 1})
}

// head returns a change of the fixture's partition in leader epoch 0.
func head(sequence, start, end int64) HeadChange {
	return HeadChange{TopicID: idA, Sequence: sequence, Manifest: ManifestRef{sequence, 0, 0xabc, 100, 7}, LogStart: start, End: end, Bytes: 10 * end}
}

func move(start int64) HeadChange { return HeadChange{TopicID: idA, LogStart: start, StartOnly: true} }

func (c HeadChange) tiered() HeadChange { c.Tiered = true; return c }

func (c HeadChange) in(epoch int32) HeadChange {
	if c.LeaderEpoch = epoch; !c.StartOnly {
		c.Manifest.Epoch = epoch
	}
	return c
}

func (c HeadChange) with(m ManifestRef, bytes int64) HeadChange {
	c.Manifest, c.Bytes = m, bytes
	return c
}

func tiering(on bool) Event {
	return &ConfigChanged{Resource: ResourceTopic, Name: "t", Set: map[string]string{config.RemoteStorageEnable: fmt.Sprint(on)}}
}

// TestLifeOfAHead proposes each change twice: the repetition of an accepted one succeeds without an event (S1).
func TestLifeOfAHead(t *testing.T) {
	elect := func(epoch int32) Event { return &SetLeader{"t", idA, 0, 1, []int32{1, 2}, nil, epoch, epoch, false} }
	im := stored(t)
	for _, s := range []struct {
		what   string
		before Event
		change HeadChange
		err    error
		want   string // sequence, log start, end, tiered
	}{
		{"a gap in the numbers", nil, head(2, 0, 10), ErrHeadSequence, ""},
		{"the first", nil, head(1, 0, 10), nil, "1 0 10 false"},
		{"another with its number", nil, head(1, 0, 11), ErrHeadSequence, ""},
		{"an unknown topic", nil, HeadChange{TopicID: idB}, ErrHeadUnknown, ""},
		{"a manifest of another epoch", nil, head(2, 0, 20).with(ManifestRef{2, 1, 1, 1, 1}, 1), ErrHeadInvalid, ""},
		{"an earlier manifest", nil, head(2, 0, 20).with(ManifestRef{1, 0, 1, 1, 1}, 1), ErrHeadInvalid, ""},
		{"its manifest with another end", nil, head(2, 0, 20).with(head(1, 0, 0).Manifest, 1), ErrHeadInvalid, ""},
		{"records without a manifest", nil, head(2, 0, 20).with(ManifestRef{}, 0), ErrHeadInvalid, ""},
		{"no chunks", nil, head(2, 20, 20).with(ManifestRef{}, 0), nil, "2 20 20 false"},
		{"uploaded again", nil, head(3, 2, 8), nil, "3 2 8 false"},
		{"tiered without the setting", nil, head(4, 2, 8).tiered(), ErrHeadPolicy, ""},
		{"a deletion before tiering begins", tiering(true), move(4), nil, "3 4 8 false"},
		{"tiering begins", nil, head(4, 2, 8).with(head(3, 0, 0).Manifest, 80).tiered(), nil, "4 4 8 true"},
		{"the start passes the end", nil, move(12), nil, "4 12 8 true"},
		{"a lower start", nil, move(5), nil, "4 12 8 true"},
		{"a move with a number", nil, HeadChange{TopicID: idA, StartOnly: true, LogStart: 13, Sequence: 5}, ErrHeadInvalid, ""},
		{"a former leader", elect(1), head(5, 4, 30).tiered(), ErrHeadEpoch, ""},
		{"a former leader's move", nil, move(13), ErrHeadEpoch, ""},
		{"a former leader's retry", nil, head(4, 2, 8).with(head(3, 0, 0).Manifest, 80).tiered(), nil, "4 12 8 true"},
		{"a later head keeps the start", nil, head(5, 4, 30).tiered().in(1), nil, "5 12 30 true"},
		{"a lower end", nil, head(6, 12, 29).tiered().in(1), ErrHeadInvalid, ""},
		{"tiering ends against the setting", nil, head(6, 20, 30).in(1), ErrHeadPolicy, ""},
		{"an upload in flight", tiering(false), head(6, 12, 40).tiered().in(1), nil, "6 12 40 true"},
		{"tiering ends", nil, head(7, 20, 40).in(1), nil, "7 20 40 false"},
		{"a move", nil, move(25).in(1), nil, "7 25 40 false"},
		{"after an unclean election", elect(2), head(8, 3, 9).in(2), nil, "8 3 9 false"},
	} {
		if s.before != nil {
			im = mustApply(t, im, s.before)
		}
		for round := range 2 {
			old := im.Head(idA, 0)
			ev, errs := DecideHeads(im, 1, []HeadChange{s.change})
			if !errors.Is(errs[0], s.err) || ev != nil && (round == 1 || s.err != nil) {
				t.Fatalf("%s, round %d: %v, %v", s.what, round, ev, errs[0])
			}
			if ev == nil {
				if _, _, err := Apply(im, Entry{im.Offset() + 1, &HeadsCommitted{1, []HeadChange{s.change}}}); !errors.Is(err, ErrInvalid) {
					t.Fatalf("%s: the image takes it: %v", s.what, err)
				}
				continue
			}
			next, d, err := Apply(im, Entry{im.Offset() + 1, ev})
			if err != nil {
				t.Fatal(err)
			}
			h := next.Head(idA, 0)
			if !reflect.DeepEqual(d, &Delta{Heads: []HeadDelta{{next.Topic("t"), 0, old, h}}}) || next.Topic("t") != im.Topic("t") {
				t.Errorf("%s changes more than the head: %+v", s.what, d)
			}
			if s.change.StartOnly && h.Offset != old.Offset || !s.change.StartOnly && h.Offset != next.Offset() {
				t.Errorf("%s at %d: the head has the offset %d", s.what, next.Offset(), h.Offset)
			}
			im = next
		}
		if h := im.Head(idA, 0); s.err == nil && fmt.Sprint(h.Sequence, h.LogStart, h.End, h.Tiered) != s.want {
			t.Fatalf("%s: %+v, want %s", s.what, h, s.want)
		}
	}
}

func TestStaleHeadDoesNotFailTheOthers(t *testing.T) {
	im := stored(t)
	ev, errs := DecideHeads(im, 1, []HeadChange{head(1, 0, 5), head(1, 0, 6), move(2), head(2, 0, 9)})
	if !errors.Is(errs[1], ErrHeadSequence) || errors.Join(errs[0], errs[2], errs[3]) != nil || len(ev.Heads) != 3 {
		t.Fatal(ev, errs)
	}
	if h := mustApply(t, im, ev).Head(idA, 0); h.Sequence != 2 || h.LogStart != 2 || h.End != 9 {
		t.Errorf("%+v", h)
	}
	if _, errs := DecideHeads(im, 2, ev.Heads[:1]); !errors.Is(errs[0], ErrHeadEpoch) {
		t.Errorf("from a follower: %v", errs)
	}
	if _, errs := DecideHeads(fixture(t), 1, ev.Heads[:1]); !errors.Is(errs[0], ErrHeadPolicy) {
		t.Errorf("without a store: %v", errs)
	}
	restoring := *im
	restoring.cluster = &Cluster{Restore: &Restore{}}
	if _, errs := DecideHeads(&restoring, 1, ev.Heads[:1]); !errors.Is(errs[0], ErrHeadPolicy) {
		t.Errorf("during a restore: %v", errs)
	}
}

// TestSizeOfHeads uses the numbers of a large old cluster, with a topic for each partition.
func TestSizeOfHeads(t *testing.T) {
	large := HeadChange{TopicID: idA, Partition: 999, LeaderEpoch: 1 << 21, LogStart: 1e12, Sequence: 999_999, End: 2e12, EndEpoch: 1 << 21, Tiered: true, Bytes: 1e13,
		Spanning: 10, Manifest: ManifestRef{999_999, 1 << 21, math.MaxUint64, 99_999, math.MaxUint32}}
	size := 0
	for _, ev := range []Event{&HeadsCommitted{1, slices.Repeat([]HeadChange{large}, 1000)}, storeSamples()[3], storeSamples()[5]} {
		size += len(AppendEventAt(nil, ev, 1767366245123, nil)) + 100 // more than the header of an entry
	}
	if t.Logf("%d bytes", size); size >= 150_000 {
		t.Errorf("a backup of 1,000 partitions takes %d bytes of the log", size)
	}
	const i32, i64 = math.MaxInt32, math.MaxInt64
	worst := HeadChange{idA, i32, i32, i64, false, i64, ManifestRef{i64 - 1, i32, math.MaxUint64, i64, math.MaxUint32}, i64, i32, true, i64, i32}
	if n := len(AppendEvent(nil, &HeadsCommitted{1, slices.Repeat([]HeadChange{worst}, MaxHeadChanges)})); n > 2<<20-4096 {
		t.Errorf("the largest event has %d bytes", n)
	}
}

// TestTextOfHeads pins the bytes in the log and in snapshots.
func TestTextOfHeads(t *testing.T) {
	const id = `"AAAAAAAAAAAAAAAAAAAACg"`
	want := `{"type":"HeadsCommitted","v":1,"leader":1,"heads":[[` + id + `,0,0,0,1,5,0,0,50,0,"abc",100,7],[` + id + `,0,0,3,2,9,0,1,90,4,"abc",100,7,1,0],[` +
		id + `,0,0,3],["AAAAAAAAAAAAAAAAAAAACw",0,0,0,1,0,-1,0,0,0]]}`
	if got := string(AppendEvent(nil, storeSamples()[2])); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	im := stored(t)
	want = `{"topicId":` + id + `,"partition":0,"sequence":1,"leaderEpoch":0,"manifest":{"sequence":1,"epoch":0,"random":"2748","size":100,"checksum":7},` +
		`"logStart":0,"end":5,"endEpoch":0,"bytes":50,"offset":6}`
	if d := Diff(im, mustApply(t, im, &HeadsCommitted{1, []HeadChange{head(1, 0, 5)}})); len(d) != 1 || string(d[0].After) != want {
		t.Errorf("got  %s\nwant %s", d, want)
	}
	for _, bad := range []string{`null`, `{}`, `[]`, `[` + id + `,0,0]`, `[` + id + `,0,0,"1"]`, `[` + id + `,1e10,0,0]`, `[` + id + `,0,0,0,1,5,0,2,50,0]`,
		`[` + id + `,0,0,0,1,5,0,0,50,0,"x",1,1]`, `[` + id + strings.Repeat(",0", 15) + `]`} {
		if _, err := DecodeEvent([]byte(`{"type":"HeadsCommitted","v":1,"leader":1,"heads":[` + bad + `]}`)); !errors.Is(err, ErrMalformed) {
			t.Errorf("%s: %v", bad, err)
		}
	}
}

func TestHeadsOfDeletedTopics(t *testing.T) {
	im := mustApply(t, stored(t), tiering(true), &HeadsCommitted{1, []HeadChange{head(1, 0, 5).tiered()}}, &TopicTrashed{"t", idA, TrashName(idA), 1})
	if p := im.StorePolicy(im.TopicByID(idA), config.Layers{}); !im.Head(idA, 0).IsTiered() || !p.Tiered || p.BackedUp {
		t.Fatalf("in the trash: %+v, %+v", im.Head(idA, 0), p)
	}
	if n := testing.AllocsPerRun(10, func() { im.Head(idA, 0) }); n > 0 {
		t.Errorf("looking up a head allocates %v times", n)
	}
	im = reload(t, mustApply(t, im, &TopicDeleted{TrashName(idA), idA, 2}))
	if tomb := im.Tombstone(idA); im.HeadCount() != 0 || !tomb.Stored || tomb.StoredBytes != 50 {
		t.Fatalf("%d heads, %+v", im.HeadCount(), tomb)
	}
	im = mustApply(t, im, &StoreSwept{Sweep{TimestampMs: 9}, []uuid.UUID{idA, idB}})
	if im.Tombstone(idA).Stored || im.LastSweep().TimestampMs != 9 {
		t.Errorf("%+v", im.Tombstone(idA))
	}
}

func TestBackupsExpire(t *testing.T) {
	im := stored(t)
	for n := int64(1); n <= 5; n++ {
		im = mustApply(t, im, &BackupCommitted{Backup{Number: n, TimestampMs: n, Complete: n <= 3}})
	}
	im = mustApply(t, im, &BackupKept{1, 200})
	for now, want := range map[int64][]int64{14: {2}, 100: {2, 4, 5}, 200: {1, 2, 4, 5}} {
		if got := DecideExpiry(im, now, 10); !slices.Equal(got.Numbers, want) {
			t.Errorf("at %d: %v, want %v", now, got, want)
		}
	}
	im = reload(t, mustApply(t, im, DecideExpiry(im, 100, 10)))
	for _, ev := range []Event{&BackupsExpired{[]int64{3}}, &BackupsExpired{[]int64{1, 1}}, &BackupsExpired{[]int64{2}}, &BackupKept{2, 1}, &BackupCommitted{Backup{Number: 5}},
		&StoreCreated{"/other", 1}} {
		if _, _, err := Apply(im, Entry{im.Offset() + 1, ev}); !errors.Is(err, ErrInvalid) {
			t.Errorf("%+v: %v", ev, err)
		}
	}
	for im.NextBackupNumber() < MaxBackups+10 {
		b := Backup{Number: im.NextBackupNumber()}
		events, err := DecideBackup(im, b, 100)
		if err != nil {
			t.Fatal(err)
		}
		im = mustApply(t, im, events...)
		if again, err := DecideBackup(im, b, 100); again != nil || err != nil {
			t.Fatal("the repetition:", again, err)
		}
	}
	if im = reload(t, im); len(im.Backups()) != MaxBackups || im.Backup(1) == nil || im.Backup(3) == nil || im.Backup(6) != nil {
		t.Errorf("%d backups, the first are %v", len(im.Backups()), im.Backups()[:3])
	}
}

func TestAnOlderAdoptedBackupDoesNotLetTheNewestExpire(t *testing.T) {
	for adoptedMs, expires := range map[int64]int64{5: 2, 15: 1} {
		im := mustApply(t, stored(t), &BackupCommitted{Backup{Number: 1, TimestampMs: 10, Complete: true}},
			&BackupCommitted{Backup{Number: 2, StoredAs: 1, TimestampMs: adoptedMs, Complete: true}})
		if got := DecideExpiry(im, 100, 10); !slices.Equal(got.Numbers, []int64{expires}) {
			t.Errorf("with an adopted backup of %d: %v expire, want %d", adoptedMs, got.Numbers, expires)
		}
	}
}

func TestStoreNeedsItsVersionAndKeepsSecrets(t *testing.T) {
	for _, ev := range storeSamples() {
		if _, _, err := Apply(fixture(t), Entry{9, ev}); !errors.Is(err, ErrVersion) {
			t.Errorf("%s: %v", ev.Type(), err)
		}
	}
	for _, url := range []string{"s3://key:hunter2@bucket/p", "", "/a\x1b", "/\xff"} {
		if err := CheckStoreURL(url); err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: %v", url, err)
		}
	}
}

// stores returns a random event of the store, or nil.
func (s *source) stores(im *Image) Event {
	t := s.topic(im)
	switch n := im.NextBackupNumber(); s.pick(8) {
	case 0:
		return &BackupCommitted{Backup{Number: n + int64(s.pick(3)) - 1, Complete: s.pick(2) == 0, Random: s.rng.Uint64()}}
	case 1:
		return []Event{&BackupKept{n - 1, int64(s.pick(9))}, &BackupsExpired{[]int64{n - 1 - int64(s.pick(3))}}}[s.pick(2)]
	case 2:
		ev := &StoreSwept{Sweep: Sweep{TimestampMs: im.Offset()}}
		for tomb := range im.Tombstones() {
			ev.Cleared = append(ev.Cleared, tomb.ID)
		}
		return ev
	}
	if t == nil || im.Store() == nil {
		return &StoreCreated{"/store", 1}
	}
	if s.pick(4) == 0 {
		n := int32(s.pick(len(t.Partitions)))
		return []Event{&StoreClaimed{"/other", 2}, &BackupsClaimed{[]Backup{{Number: 2}}, 3},
			&HeadsClaimed{[]PartitionHead{{t.ID, n, Head{Sequence: im.Head(t.ID, n).NextSequence() + 9}}}}}[s.pick(3)]
	}
	var changes []HeadChange
	for n, p := range t.Partitions {
		c := []HeadChange{head(im.Head(t.ID, int32(n)).NextSequence(), int64(s.pick(9)), int64(s.pick(99))), move(int64(s.pick(99)))}[s.pick(2)].in(p.LeaderEpoch)
		c.TopicID, c.Partition = t.ID, int32(n)
		changes = append(changes, c)
	}
	if ev, _ := DecideHeads(im, t.Partitions[0].Leader, changes); ev != nil {
		return ev
	}
	return nil
}

// TestForgettingAStore checks that nothing refers to the store afterwards, and that replicas learn of it (S19).
func TestForgettingAStore(t *testing.T) {
	old := mustApply(t, stored(t), tiering(true), &HeadsCommitted{1, []HeadChange{head(1, 0, 10).tiered()}},
		&BackupCommitted{Backup{Number: 1, TimestampMs: 2, Complete: true}}, &StoreSwept{Sweep: Sweep{TimestampMs: 3}})
	forget := &StoreForgotten{"/store"}
	if _, _, err := Apply(old, Entry{old.Offset() + 1, forget}); !errors.Is(err, ErrVersion) {
		t.Errorf("at version %d: %v", StoreVersion, err)
	}
	final := &VersionFinalized{ForgetVersion}
	old = mustApply(t, old, final)
	im, d, err := Apply(old, Entry{old.Offset() + 1, forget})
	if err != nil {
		t.Fatal(err)
	}
	never := mustApply(t, fixture(t), &ClusterFounded{ClusterID: "c", MetadataVersion: StoreVersion, Founders: []Voter{{1, uuid.UUID{1}}}}, final,
		&ConfigChanged{Resource: ResourceTopic, Name: "t", Set: map[string]string{config.CleanupPolicy: "delete"}})
	if im.Hash() != never.Hash() || len(Diff(im, never)) > 0 {
		t.Errorf("differs from a cluster that never had a store: %v", Diff(im, never))
	}
	for _, heads := range [][]HeadDelta{d.Heads, HeadsBetween(old, im)} {
		if len(heads) != 1 || !heads[0].Old.IsTiered() || heads[0].New != nil {
			t.Errorf("changed heads: %+v", heads)
		}
	}
	mustApply(t, im, &StoreCreated{"/other", 4}, &HeadsCommitted{1, []HeadChange{head(1, 0, 10)}})
}

// TestRandomHistoriesWithAStore checks hashes, deltas and snapshots, and that routine events concern neither diffs nor rollbacks (S10).
func TestRandomHistoriesWithAStore(t *testing.T) {
	heads := 0
	for seed := range rounds.Of(uint64(10)) {
		s := newSource(seed)
		history := []Event{&ClusterFounded{ClusterID: "c", MetadataVersion: StoreVersion, Founders: []Voter{{0, s.id()}, {1, s.id()}, {2, s.id()}}}}
		im := mustApply(t, Empty(), history...)
		for range 300 {
			ev := s.stores(im)
			if ev == nil || s.pick(2) == 0 {
				ev = s.event(im)
			}
			next, d, err := Apply(im, Entry{im.Offset() + 1, ev})
			if err != nil {
				continue
			}
			if recomputed(next) != next.Hash() || !reflect.DeepEqual(d.Heads, HeadsBetween(im, next)) {
				t.Fatalf("seed %d: hash or delta after %s", seed, AppendEvent(nil, ev))
			}
			checkDelta(t, im, next, d)
			if IsRoutineType(ev.Type()) {
				shown := slices.DeleteFunc(DiffWithoutRoutine(im, next), func(c Change) bool { return strings.HasPrefix(c.Key, "tombstone/") })
				if plan := PlanUndo(next, im, next, UndoOptions{}); len(shown)+len(plan.Steps)+len(plan.Kept) > 0 {
					t.Fatalf("seed %d: %s shows as %s, %+v", seed, ev.Type(), shown, plan)
				}
			}
			im, history, heads = next, append(history, ev), heads+len(d.Heads)
		}
		replay(t, s, im, history)
	}
	if heads == 0 {
		t.Error("no head has changed")
	}
}
