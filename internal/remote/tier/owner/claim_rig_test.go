package owner

import (
	"context"
	"crypto/md5"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
	"github.com/chronik-io/chronik/internal/remote/tier/sweep"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/uuid"
)

var (
	topicID = uuid.UUID{1}
	folder  = object.Folder{Cluster: "c", Topic: topicID}
	ctx     = context.Background()
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// world is a store that loses and delays requests, and what outlives the copies of a cluster.
type world struct {
	*objstore.Mem
	random *rand.Rand
	// faults is the share of requests that fail, at once, after their effect, or before a late one.
	faults                float64
	lateWrites, lateSweep []func()
	backups               []metadata.Backup
	topSequence           int64 // of all manifests that were sent
}

func newWorld(seed uint64) *world {
	w := &world{Mem: objstore.NewMem(), random: rand.New(rand.NewPCG(seed, 0))}
	w.PageSize = 5
	return w
}

func (w *world) request(late *[]func(), do func() error) error {
	if w.random.Float64() >= w.faults {
		return do()
	}
	switch n := w.random.IntN(4); {
	case n == 0:
		_ = do()
	case n > 1 && late != nil:
		*late = append(*late, func() { _ = do() })
	}
	return objstore.ErrInjected
}

func deliver(late *[]func()) {
	for _, do := range *late {
		do()
	}
	*late = nil
}

func (w *world) Put(ctx context.Context, name string, data []byte) error {
	data = slices.Clone(data)
	if _, id, _, ok := object.ParseName(name); ok {
		w.topSequence = max(w.topSequence, id.Sequence)
	}
	return w.request(&w.lateWrites, func() error { return w.Mem.Put(ctx, name, data) })
}

func (w *world) Delete(ctx context.Context, name string) error {
	return w.request(&w.lateSweep, func() error { return w.Mem.Delete(ctx, name) })
}

func (w *world) Replace(ctx context.Context, name string, data []byte, old objstore.Version) (v objstore.Version, err error) {
	err = w.request(&w.lateWrites, func() (err error) {
		v, err = w.Mem.Replace(ctx, name, data, old)
		return err
	})
	return v, err
}

func (w *world) Stored(context.Context) ([]metadata.Backup, int, int64, error) {
	var last int64
	for _, b := range w.backups {
		last = max(last, b.Number)
	}
	return slices.Clone(w.backups), 0, last, nil
}

// noBackups is the sweep's catalog.
type noBackups struct{ sweep.Catalog }

func (noBackups) Folders() []string                         { return nil }
func (noBackups) Garbage(*metadata.Image) func(string) bool { return nil }

// record is a batch of one record.
type record struct {
	epoch int32
	value uint64
}

func (r record) batch(offset int64) []byte {
	b := recordbatch.NewBuilder()
	b.SetBaseOffset(offset)
	b.Append(1, nil, fmt.Append(nil, r.value))
	data := must(b.Build(0))
	recordbatch.PatchLeaderEpoch(data, r.epoch)
	return data
}

// disks is a copy of a cluster with one node, and one partition of the topic "t".
type disks struct {
	*world
	im     *metadata.Image
	hashes []Hash
	log    []record // by offset; those below start are deleted
	start  int64
	resets int
	// aborted and open are the transactions that span the offset 12.
	aborted []object.Aborted
	open    bool
}

func found(w *world, tiered bool) *disks {
	d := &disks{world: w, im: metadata.Empty()}
	d.apply(&metadata.ClusterFounded{ClusterID: "c", MetadataVersion: metadata.StoreVersion, Founders: []metadata.Voter{{NodeID: 1, DiskID: uuid.UUID{1}}}},
		&metadata.BrokerRegistered{BrokerID: 1, BrokerEpoch: 1, Incarnation: uuid.UUID{1}, DiskID: uuid.UUID{1}})
	must(0, d.prefix().Create(ctx))
	d.apply(&metadata.StoreCreated{URL: w.URL}, &metadata.TopicCreated{Name: "t", TopicID: topicID, Partitions: []metadata.PartitionState{onNode1},
		Configs: map[string]string{"remote.storage.enable": fmt.Sprint(tiered)}})
	return d
}

var onNode1 = metadata.PartitionState{Replicas: []int32{1}, ISR: []int32{1}, Leader: 1}

func (d *disks) copy() *disks {
	c := *d
	c.hashes, c.log = slices.Clone(d.hashes), slices.Clone(d.log)
	return &c
}

// apply commits events. A new leader epoch begins with S11.
func (d *disks) apply(events ...metadata.Event) {
	for _, ev := range events {
		b := metadata.NewBatch(d.im)
		must(0, b.Apply(d.im.Offset()+1, ev))
		d.im, _ = b.Done()
		d.hashes = append(d.hashes, md5.Sum(fmt.Append(nil, d.random.Uint64())))
		set, ok := ev.(*metadata.SetLeader)
		if h := d.head(); ok && set.Partition == 0 && h.Tiered {
			if resume := max(h.End, h.LogStart); d.end() < resume || d.start < h.End && h.EndEpoch >= 0 && d.log[h.End-1].epoch != h.EndEpoch {
				d.log, d.start, d.resets = make([]record, resume), resume, d.resets+1
			}
		}
	}
}

func (d *disks) end() int64                 { return int64(len(d.log)) }
func (d *disks) state() *metadata.Partition { return d.im.TopicByID(topicID).Partitions[0] }

func (d *disks) head() metadata.Head {
	if h := d.im.Head(topicID, 0); h != nil {
		return *h
	}
	return metadata.Head{EndEpoch: -1}
}

func (d *disks) elect() *disks {
	p := d.state()
	d.apply(&metadata.SetLeader{Name: "t", TopicID: topicID, Leader: 1, LeaderEpoch: p.LeaderEpoch + 1, PartitionEpoch: p.PartitionEpoch + 1, ISR: p.ISR})
	return d
}

func (d *disks) produce(n int) {
	for range n {
		d.log = append(d.log, record{d.state().LeaderEpoch, d.random.Uint64()})
	}
}

// upload stores each record up to end as a chunk, and a manifest, and commits the head if told to.
func (d *disks) upload(end int64, commit bool) error {
	h, epoch := d.head(), d.state().LeaderEpoch
	if _, err := d.prefix().Advance(ctx, h.Offset); err != nil { // a leader waits for the controller to do it
		return err
	}
	b := object.Builder{Store: d.world, Folder: folder, PageEntries: 3,
		NewID: func() object.ID { return object.ID{Sequence: h.Sequence + 1, Epoch: epoch, Random: d.random.Uint64()} }}
	if h.LogStart < h.End {
		m := must(object.ReadManifest(ctx, d.world, folder, idOf(h.Manifest), h.Manifest.Checksum))
		must(0, b.Keep(object.Pages(ctx, d.world, folder), m, h.LogStart))
	}
	for base := max(h.End, h.LogStart); base < end; {
		offset := max(base, d.start)
		data, e, err := object.Seal(d.log[offset].batch(offset), base, (&object.Footer{Aborted: d.aborted}).AbortedIn(base, offset+1), 1)
		e.ID, base = must(b.NewID(), err), offset+1
		if err := d.Put(ctx, folder.Name(e.ID, object.KindChunk), data); err != nil {
			return err
		}
		if err := b.Add(ctx, e); err != nil {
			return err
		}
	}
	tiered := d.im.Config(metadata.ResourceTopic, "t")["remote.storage.enable"] == "true"
	m, err := b.Finish(ctx, object.State{LogStart: h.LogStart, End: end, EndEpoch: d.log[end-1].epoch, Tiered: tiered})
	if err == nil && commit {
		d.apply(&metadata.HeadsCommitted{Leader: 1, Heads: []metadata.HeadChange{{TopicID: topicID, LeaderEpoch: epoch, LogStart: h.LogStart, Sequence: m.Sequence,
			Manifest: metadata.ManifestRef{Sequence: m.Sequence, Epoch: epoch, Random: m.Random, Checksum: m.Checksum}, End: end, EndEpoch: m.EndEpoch, Tiered: tiered}}})
	}
	return err
}

// store produces n records, uploads the log and advances the object owner.
func (d *disks) store(n int) {
	d.produce(n)
	must(0, d.upload(d.end(), true))
	must(d.prefix().Advance(ctx, d.im.Offset()))
}

// stored returns the CRCs of the batches that the head gives readers, by offset.
func (d *disks) stored() (map[int64]uint32, error) {
	h, crcs := d.head(), map[int64]uint32{}
	if h.Manifest.IsZero() {
		return crcs, nil
	}
	m, err := object.ReadManifest(ctx, d.world, folder, idOf(h.Manifest), h.Manifest.Checksum)
	if err != nil {
		return nil, err
	}
	for e, err := range m.Walk(object.Pages(ctx, d.world, folder), h.LogStart) {
		data := make([]byte, e.Size())
		if err == nil {
			_, err = object.ReadChunk(ctx, d.world, folder, e, data)
		}
		if err != nil {
			return crcs, err
		}
		header := must(recordbatch.ParseHeader(data))
		crcs[header.BaseOffset] = header.CRC
	}
	return crcs, nil
}

func (d *disks) crc(offset int64) uint32 { return recordbatch.Checksum(d.log[offset].batch(offset)) }

func (d *disks) Image() *metadata.Image                         { return d.im }
func (d *disks) Still(context.Context) (*metadata.Image, error) { return d.im, nil }
func (d *disks) Confirm(context.Context) error                  { return nil }

func (d *disks) Hash(_ context.Context, offset int64) (Hash, error) {
	return d.hashes[offset], nil
}

func (d *disks) RecordSweep(context.Context, metadata.Sweep, []uuid.UUID) error { return nil }

func (d *disks) ProposeStore(_ context.Context, _ string, decide func(*metadata.Image) ([]metadata.Event, error)) (int64, error) {
	err := d.request(nil, func() error {
		events, err := decide(d.im)
		d.apply(events...)
		return err
	})
	return d.im.Offset(), err
}

func (d *disks) Inspect(_ context.Context, _ int32, p Probe) (Local, error) {
	l := Local{Start: d.start, End: d.end(), Open: d.open}
	for _, a := range d.aborted {
		l.Aborted = append(l.Aborted, a.ProducerID)
	}
	if offset := min(p.Before, l.End) - 1; offset >= d.start {
		l.Batch = BatchOf(must(recordbatch.ParseHeader(d.log[offset].batch(offset))))
	}
	return l, nil
}

func (d *disks) prefix() Prefix {
	return Prefix{Store: d.world, ClusterID: "c", Log: d, NowMs: func() int64 { return 1 }}
}

func inOrder(n int, do func(int) error) (err error) {
	for i := 0; i < n && err == nil; i++ {
		err = do(i)
	}
	return err
}

func (d *disks) claimer() *Claimer {
	return &Claimer{Prefix: d.prefix(), Controller: d, Catalog: d.world, Logs: d, Parallel: inOrder, Random: d.random.Uint64, Progress: func(string) {},
		Probe: func(context.Context) error { return nil },
		Drain: func(context.Context) error {
			deliver(&d.lateSweep)
			return nil
		}}
}

func (d *disks) sweep() (sweep.Result, error) {
	s := &sweep.Sweeper{Store: d.world, ClusterID: "c", Cluster: d, Owner: d.prefix(), Catalog: noBackups{}, NowMs: d.prefix().NowMs, Parallel: inOrder,
		Lease: context.WithCancel}
	return s.Sweep(ctx)
}
