package owner

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

// loseAll deletes the objects of a kind.
func (d *disks) loseAll(kind object.Kind) {
	for _, name := range d.Names() {
		if strings.HasSuffix(name, string(kind)) {
			must(0, d.Delete(ctx, name))
		}
	}
}

func (d *disks) manifest() *object.Manifest {
	return must(object.ReadManifest(ctx, d.world, folder, idOf(d.head().Manifest), d.head().Manifest.Checksum))
}

// putChunk stores records from an offset on as one chunk of the first head.
func (d *disks) putChunk(base int64, records ...record) {
	var batches []byte
	for i, r := range records {
		batches = append(batches, r.batch(base+int64(i))...)
	}
	data, _, err := object.Seal(batches, base, nil, 1)
	must(0, errors.Join(err, d.Put(ctx, folder.Name(object.ID{Sequence: 1, Random: d.random.Uint64()}, object.KindChunk), data)))
}

func TestClaimOfAnOwnedStore(t *testing.T) {
	// The cluster has stored offsets 0 to 11 with three heads, and its disks have them from 9 on.
	all := func(d *disks) { d.loseAll(object.KindManifest); d.loseAll(object.KindPage) }
	newest := func(d *disks) { must(0, d.Delete(ctx, folder.Name(idOf(d.head().Manifest), object.KindManifest))) }
	for _, c := range []struct {
		name       string
		happens    func(*disks)
		chunks     []int64 // that are lost too
		changes    string
		start, end int64
		holes      []int64
	}{
		{name: "every manifest", happens: all, end: 12},
		{name: "the newest manifest", happens: newest, end: 12},
		{name: "the pages", happens: func(d *disks) { d.loseAll(object.KindPage) }, end: 12},
		{name: "oldest chunks", happens: all, chunks: []int64{0, 1}, changes: "lost 0 2", start: 2, end: 12},
		{name: "an unknown chunk", happens: all, chunks: []int64{5}, changes: "lost 5 6", end: 12, holes: []int64{5}},
		{name: "a known chunk", happens: newest, chunks: []int64{5}, changes: "lost 5 6", end: 12, holes: []int64{5}},
		{name: "a chunk that the disks have", happens: all, chunks: []int64{10}, end: 10},
		{name: "last chunks", happens: newest, chunks: []int64{8, 9, 10, 11}, changes: "lost 8 9", end: 8},
		{name: "everything", happens: func(d *disks) { all(d); d.loseAll(object.KindChunk) }, changes: "lost 0 9", start: 9, end: 9},
		{name: "a chunk that another overlaps", happens: func(d *disks) { all(d); d.putChunk(4, d.log[4:7]...) }, chunks: []int64{5}, end: 12},
	} {
		t.Run(c.name, func(t *testing.T) {
			d := found(newWorld(1), true)
			for range 3 {
				d.store(4)
			}
			d.start = 9
			d.apply(&metadata.BackupCommitted{Backup: metadata.Backup{Number: 1, Random: 1, Complete: true}})
			for e, err := range d.manifest().Walk(object.Pages(ctx, d.world, folder), 0) {
				if slices.Contains(c.chunks, must(e.Base, err)) {
					must(0, d.Delete(ctx, folder.Name(e.ID, object.KindChunk)))
				}
			}
			c.happens(d)
			before, offset := d.Names(), d.im.Offset()
			plan := must(d.claimer().Plan(ctx, Choices{}))
			if !plan.Owned {
				t.Errorf("the tool takes the plan for a takeover: %s", plan.Reason)
			}
			if plan.Losses > 0 {
				if _, err := d.claimer().Claim(ctx, Choices{}); !errors.Is(err, ErrClaimRefused) {
					t.Fatalf("a loss that was not confirmed: %v", err)
				}
			}
			if !slices.Equal(before, d.Names()) || offset != d.im.Offset() {
				t.Fatal("the plan has changed something")
			}
			var changes []string
			for _, c := range must(d.claimer().Claim(ctx, Choices{Losses: plan.Losses})).Changes {
				changes = append(changes, fmt.Sprint(c.Kind, " ", c.From, " ", c.To))
			}
			if h := d.head(); strings.Join(changes, ", ") != c.changes || h.LogStart != c.start || h.End != c.end || d.resets > 0 || len(d.im.Backups()) != 1 {
				t.Fatalf("changes %q, head %+v, %d resets, %d backups", changes, h, d.resets, len(d.im.Backups()))
			}
			d.apply(&metadata.BackupsClaimed{Last: 1}) // the sweep of this test cannot read backups
			d.store(1)
			must(d.sweep())
			s, stored := survey{store: d.world, folder: folder}, d.manifest()
			for offset := c.start; offset < d.end(); offset++ {
				b := must(s.batchAt(ctx, stored, offset))
				if hole := slices.Contains(c.holes, offset); hole != (b == nil) || !hole && (offset < c.end || offset >= d.start) && b.CRC != d.crc(offset) {
					t.Errorf("offset %d has the batch %+v", offset, b)
				}
			}
			if _, err := d.claimer().Claim(ctx, Choices{}); !errors.Is(err, ErrOwned) {
				t.Errorf("second claim: %v", err)
			}
		})
	}
}

func TestAClaimRefusesChunksThatDiffer(t *testing.T) {
	d := found(newWorld(1), true)
	d.store(4)
	d.putChunk(1, d.log[1], record{value: 7})
	d.loseAll(object.KindManifest)
	if _, err := d.claimer().Claim(ctx, Choices{Losses: 1}); !errors.Is(err, ErrClaimRefused) || d.head().Sequence != 1 {
		t.Fatalf("%v, head %+v", err, d.head())
	}
}

func TestATakeoverRebuildsWhatTheDisksHaveGivenUp(t *testing.T) {
	for name, happens := range map[string]func(*disks){
		"every manifest":      func(d *disks) { d.loseAll(object.KindManifest) },
		"the newest manifest": func(d *disks) { must(0, d.Delete(ctx, folder.Name(idOf(d.head().Manifest), object.KindManifest))) },
		"the pages":           func(d *disks) { d.loseAll(object.KindPage) },
	} {
		t.Run(name, func(t *testing.T) {
			d := found(newWorld(1), true)
			for range 3 {
				d.store(4)
			}
			d.start = 9
			d.lose(10)
			d.putChunk(10, record{value: 7}, record{value: 8}) // of another copy
			happens(d)
			if plan := must(d.claimer().Claim(ctx, Choices{})); len(plan.Changes) > 0 || d.head().End != 9 || d.resets > 0 {
				t.Fatalf("%+v, head %+v, %d resets", plan, d.head(), d.resets)
			}
			d.store(1)
			must(d.sweep())
			stored := must(d.stored())
			for offset := range d.end() {
				if stored[offset] != d.crc(offset) {
					t.Errorf("offset %d is not stored", offset)
				}
			}
		})
	}
}

// A leader stores offsets 4 and 5 without a head. The next one stores them again, and its chunk of offset 5 is lost with the manifests.
func TestAClaimRefusesAChunkThatAnUncleanElectionHasReplaced(t *testing.T) {
	for _, unclean := range []bool{false, true} {
		d := found(newWorld(1), true)
		d.store(4)
		d.produce(2)
		must(0, d.upload(6, false))
		p := d.state()
		d.apply(&metadata.SetLeader{Name: "t", TopicID: topicID, Leader: 1, LeaderEpoch: p.LeaderEpoch + 1, PartitionEpoch: p.PartitionEpoch + 1,
			ISR: p.ISR, Unclean: unclean})
		if unclean {
			d.log = d.log[:5]
		}
		d.store(int(8 - d.end()))
		d.start = 8
		e, _, err := d.manifest().Find(object.Pages(ctx, d.world, folder), 5)
		must(0, errors.Join(err, d.Delete(ctx, folder.Name(e.ID, object.KindChunk))))
		d.loseAll(object.KindManifest)
		if _, err = d.claimer().Claim(ctx, Choices{}); !unclean {
			if err != nil || must(d.stored())[5] != d.crc(5) {
				t.Errorf("after a clean election: %v", err)
			}
			continue
		}
		i := slices.IndexFunc(d.Names(), func(name string) bool { return strings.Contains(fmt.Sprint(err), name+" may have") })
		if !errors.Is(err, ErrClaimRefused) || i < 0 {
			t.Fatalf("after an unclean election: %v", err)
		}
		must(0, d.Delete(ctx, d.Names()[i])) // as the error advises
		if c := must(d.claimer().Claim(ctx, Choices{Losses: 1})).Changes; len(c) != 1 || c[0].From != 5 || c[0].To != 6 {
			t.Errorf("changes %+v", c)
		}
	}
}

func TestChunksThatAHeadHasReplacedAreStale(t *testing.T) {
	topic := &metadata.Topic{Partitions: []*metadata.Partition{{UncleanEpoch: 2}}}
	d := decision{partition: &partition{topic: topic, folder: folder}, old: metadata.Head{Manifest: metadata.ManifestRef{Sequence: 5, Epoch: 2}}}
	older, newer := object.ID{Sequence: 1, Epoch: 1}, object.ID{Sequence: 4, Epoch: 2}
	if inOrder, after := d.checkHistory([]object.ID{older, newer}), d.checkHistory([]object.ID{newer, older}); inOrder != nil || !errors.Is(after, ErrClaimRefused) {
		t.Errorf("in order: %v; after a newer chunk: %v", inOrder, after)
	}
}

func TestRebuiltManifestsHaveTheTransactionsThatSpanTheEnd(t *testing.T) {
	w, offset := newWorld(1), int64(0)
	chunk := func(aborted []object.Aborted, producers ...int64) object.Entry { // a negative one stands for its marker
		var batches []byte
		base := offset
		for _, p := range producers {
			b := recordbatch.NewBuilder()
			b.SetBaseOffset(offset)
			b.SetProducer(max(p, -p), 3, 0)
			if b.SetTransactional(); p < 0 {
				b.SetControl()
			}
			b.Append(1, nil, nil)
			batches, offset = append(batches, must(b.Build(0))...), offset+1
		}
		data, e, err := object.Seal(batches, base, aborted, 1)
		e.ID = object.ID{Sequence: 1, Random: uint64(base)}
		must(0, errors.Join(err, w.Put(ctx, folder.Name(e.ID, object.KindChunk), data)))
		return e
	}
	aborted := []object.Aborted{{ProducerID: 2, First: 1, Marker: 9}}
	chunks := []object.Entry{chunk(aborted, 1, 2, 3, 4), chunk(aborted, -3, 2, -4, 4)}
	d := decision{survey: survey{store: w, folder: folder}, old: metadata.Head{End: 8, Spanning: 3}}
	want := []object.Transaction{{ProducerID: 1, ProducerEpoch: 3, Commit: true}, {ProducerID: 2, ProducerEpoch: 3, First: 1},
		{ProducerID: 4, ProducerEpoch: 3, First: 7, Commit: true}}
	if got := must(d.spanning(ctx, chunks)); !slices.Equal(got, want) {
		t.Errorf("%+v", got)
	}
}
