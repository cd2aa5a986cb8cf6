package torture

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/storage/wal"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
	"github.com/chronik-io/chronik/internal/uuid"
)

const (
	fullWithin = 90 * time.Second // time until all replicas are in sync again
	readWithin = 3 * time.Minute
	maxWAL     = 256 << 20 // per node
)

// settle pauses the load, performs all checks at rest, and resumes it.
func (r *run) settle() {
	t, l := r.t, r.load
	t.Helper()
	l.setSending(false)
	defer l.setSending(true)
	if err := l.await(); err != nil {
		t.Fatalf("%v\n%s", err, r.state())
	}
	if err := r.operator.rest(l.ctx); err != nil {
		t.Fatalf("%v\n%s", err, r.state())
	}
	ctx, cancel := context.WithTimeout(l.ctx, readWithin)
	defer cancel()
	if _, err := r.awaitFull(ctx, time.Now()); err != nil {
		t.Fatalf("%v\n%s", err, r.state())
	}
	var all []*kgo.Record
	read := func(name string, n int32) []*kgo.Record {
		records, err := testcluster.ReadAll(ctx, r.cluster.Nodes[r.settled%3].Kafka, name, n)
		if err != nil {
			t.Fatalf("read %s at rest: %v\n%s", name, err, r.state())
		}
		return records
	}
	for name, n := range l.topics() {
		all = append(all, read(name, n)...)
	}
	var big []*kgo.Record
	old := l.nextBursts()
	if old != nil {
		big = read(old.topic, burstPartitions)
		v := old.ledger.Check(big)
		r.bursts.Acked, r.bursts.Read = r.bursts.Acked+v.Acked, r.bursts.Read+v.Read
		t.Logf("%s: %v", old.topic, v)
		for _, e := range v.Examples {
			t.Error(e)
		}
	}
	big = append(big, r.checkTransfers(ctx)...)
	copied := time.Now()
	r.checkMembers(ctx)
	r.checkQueue(ctx, all)
	t.Logf("the consumer group and the share group came to rest %v after the transactions", time.Since(copied).Round(time.Millisecond))
	r.settled++
	r.verdict, r.records = l.ledger.Check(all), all
	t.Logf("at rest after %d faults: %v", r.faults, r.verdict)
	for _, e := range r.verdict.Examples {
		t.Error(e)
	}
	ends := map[partition.ID]int64{} // end offsets of the committed records
	ids, err := r.topicIDs(ctx)
	if err != nil {
		t.Fatal(err)
	}
	for _, x := range append(all, big...) {
		id := partition.ID{Topic: ids[x.Topic], Partition: x.Partition}
		ends[id] = max(ends[id], x.Offset+1)
	}
	removed, err := l.table.check(read(tableTopic, tablePartitions))
	if err != nil {
		t.Error(err)
	}
	r.removed = removed
	r.notePlaced()
	trimmed := l.store.tiered(ids)
	for name, id := range ids { // coordinators delete outdated records, and on a full disk they do so early
		trimmed[id] = trimmed[id] || strings.HasPrefix(name, "__")
	}
	r.compare(ends, trimmed)
	r.checkAlarms(r.cluster.Proxied())
	if old != nil {
		// The trash keeps only the latest bursts: these small disks are full before they reach the 85 % at which it is emptied.
		empty := func(ctx context.Context) error { return r.ctl(ctx, "topic delete --trash --all --yes") }
		if err := until(ctx, "empty the trash", empty); err != nil {
			t.Error(err)
		}
		l.remove(old.topic)
	}
}

// compare stops all nodes, compares the contents of their directories, and restarts them. Only trimmed topics may lack their first records.
func (r *run) compare(ends map[partition.ID]int64, trimmed map[uuid.UUID]bool) {
	t := r.t
	t.Helper()
	var wg sync.WaitGroup
	stopped := make([]error, len(r.cluster.Nodes))
	for i, s := range r.cluster.Nodes {
		wg.Go(func() { stopped[i] = r.tormentor.stop(s) })
	}
	wg.Wait()
	if err := errors.Join(stopped...); err != nil {
		t.Errorf("stop at rest: %v", err)
	}
	var stores []*partition.Store
	for i, s := range r.cluster.Nodes {
		store, err := partition.OpenStore(partition.StoreOptions{Dir: s.Dir, WAL: wal.Options{MaxBytes: maxWAL}, Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatalf("open the directory of node %d: %v", i+1, err)
		}
		stores = append(stores, store)
	}
	for id, end := range ends {
		start := int64(0)
		if trimmed[id.Topic] {
			start = localStart(id, stores)
		}
		r.note(compareLog(id, start, max(start, end), stores))
	}
	r.compareRest(ends, trimmed, stores)
	for i, s := range stores {
		if err := s.Close(); err != nil {
			t.Errorf("close the directory of node %d: %v", i+1, err)
		}
	}
	for i, s := range r.cluster.Nodes {
		wg.Go(func() { stopped[i] = s.TryRestart() })
	}
	wg.Wait()
	if err := errors.Join(stopped...); err != nil {
		t.Fatalf("start after rest: %v", err)
	}
}

// note counts and reports the result of a comparison.
func (r *run) note(batches int, differences []string) {
	r.compared += int64(batches)
	r.diverged += len(differences)
	for _, d := range differences {
		r.t.Errorf("replicas differ: %s", d)
	}
}

// localStart returns the offset from which on all replicas have a partition on disk.
func localStart(id partition.ID, stores []*partition.Store) (start int64) {
	for _, s := range stores {
		if log := s.Get(id); log != nil {
			start = max(start, log.Start())
		}
	}
	return start
}

// compareLog compares the replicas of one partition from start to end, where everything is committed. It returns the number of compared
// batches and the differences.
func compareLog(id partition.ID, start, end int64, stores []*partition.Store) (compared int, differences []string) {
	differ := func(format string, args ...any) { differences = append(differences, fmt.Sprintf(format, args...)) }
	first, sum, batches := -1, uint32(0), 0
	from, clean := verbatim(id, end, stores)
	digests := map[uint64]bool{}
	for i, s := range stores {
		log := s.Get(id)
		if log == nil {
			differ("node %d has no log of %s", i+1, id)
			continue
		}
		if log.Start() > start || log.End() < end {
			differ("node %d: log of %s is %d to %d, committed to %d", i+1, id, log.Start(), log.End(), end)
			continue
		}
		if clean && start == 0 { // the clean point of a tiered log follows its start
			digest, _, _, err := log.DigestSome(0, from, math.MaxInt64)
			if digests[digest] = true; err != nil || len(digests) > 1 {
				differ("node %d: the records of %s that compaction has left below %d have another digest: %v", i+1, id, from, err)
			}
		}
		crc, n, err := log.Checksum(max(start, from), end)
		switch {
		case err != nil:
			differ("node %d: %v", i+1, err)
			continue
		case first < 0:
			first, sum, batches = i, crc, n
		case crc != sum || n != batches:
			differ("node %d: log of %s below %d: checksum %08x of %d batches, %08x of %d on node %d", i+1, id, end, crc, n, sum, batches, first+1)
		}
		compared += n
	}
	return compared, differences
}

// verbatim returns the offset from which on all replicas have their batches as they were written. clean is set if all are compacted up to
// there.
func verbatim(id partition.ID, end int64, stores []*partition.Store) (from int64, clean bool) {
	var points []partition.CleanPoints
	for _, s := range stores {
		if log := s.Get(id); log != nil {
			points = append(points, log.CleanPoints())
			from = max(from, log.CleanPoints().Verbatim)
		}
	}
	clean = from > 0 && !slices.ContainsFunc(points, func(p partition.CleanPoints) bool { return p.Clean != from })
	return min(from, end), clean && from <= end
}

// compareRest compares logs whose committed end is unknown (groups), up to the end of the shortest one.
func (r *run) compareRest(ends map[partition.ID]int64, trimmed map[uuid.UUID]bool, stores []*partition.Store) {
	for _, log := range stores[0].All() {
		if _, known := ends[log.ID()]; known || log.End() == 0 {
			continue
		}
		end := log.End()
		for _, o := range stores[1:] {
			if other := o.Get(log.ID()); other != nil {
				end = min(end, other.End())
			}
		}
		start := int64(0)
		if trimmed[log.ID().Topic] {
			start = localStart(log.ID(), stores)
		}
		r.note(compareLog(log.ID(), start, max(start, end), stores))
	}
}

func (r *run) metadata(ctx context.Context, node int) (*kmsg.MetadataResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = nil // all topics
	return req.RequestWith(ctx, r.asks.SeedBrokers()[node])
}

func (r *run) topicIDs(ctx context.Context) (map[string]uuid.UUID, error) {
	var resp *kmsg.MetadataResponse
	err := until(ctx, "list the topics", func(ctx context.Context) (err error) { // the connection may be from before a restart
		resp, err = r.metadata(ctx, 0)
		return err
	})
	if err != nil {
		return nil, err
	}
	ids := map[string]uuid.UUID{}
	for _, t := range resp.Topics {
		ids[*t.Topic] = t.TopicID
	}
	return ids, nil
}

// short returns the partitions that lack a leader or an in-sync replica, as the nodes report them.
func (r *run) short(ctx context.Context) (lacking []string) {
	for node := range r.cluster.Nodes {
		resp, err := r.metadata(ctx, node)
		if err != nil {
			return append(lacking, fmt.Sprintf("node %d: %v", node+1, err))
		}
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				if p.Leader < 0 || len(p.ISR) != len(p.Replicas) {
					lacking = append(lacking, fmt.Sprintf("node %d: %s-%d leader %d epoch %d isr %v", node+1, *t.Topic, p.Partition, p.Leader, p.LeaderEpoch, p.ISR))
				}
			}
		}
	}
	return lacking
}

// awaitFull waits until all replicas are in sync and returns the time elapsed since the given time.
func (r *run) awaitFull(ctx context.Context, since time.Time) (time.Duration, error) {
	for deadline := time.Now().Add(fullWithin); ; pause.For(ctx, 50*time.Millisecond) {
		lacking := r.short(ctx)
		if len(lacking) == 0 {
			return time.Since(since), nil
		}
		if time.Now().After(deadline) || ctx.Err() != nil {
			return 0, fmt.Errorf("not all replicas are in sync %v after all is whole:\n%s", time.Since(since), strings.Join(lacking[:min(len(lacking), 40)], "\n"))
		}
	}
}

// state describes the cluster for the report of a failure.
func (r *run) state() string {
	var b strings.Builder
	for i, in := range r.observer.Infos(context.Background()) {
		if in == nil {
			fmt.Fprintf(&b, "node %d does not answer\n", i+1)
			continue
		}
		fmt.Fprintf(&b, "node %d: %s, leader %d, term %d, end %d, commit %d, image %d\n", i+1, in.Role, in.Leader, in.BallotTerm, in.End, in.Commit, in.ImageOffset)
	}
	lacking := r.short(context.Background())
	fmt.Fprintf(&b, "%d partitions lack something:\n%s\n", len(lacking), strings.Join(lacking[:min(len(lacking), 40)], "\n"))
	fmt.Fprintf(&b, "topics: %v", slices.Sorted(maps.Keys(r.load.topics())))
	return b.String()
}
