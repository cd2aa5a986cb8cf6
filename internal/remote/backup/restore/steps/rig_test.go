package steps

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/uuid"
)

// A log is written as one word per offset, with "|" between chunks. "." is a plain record, "x" or "y" one in a transaction of that
// producer, "x+" its COMMIT, "x-" its ABORT, and "_" a gap. "@7" after a word is its timestamp, which is otherwise 1.

var (
	oldTopic, newTopic = uuid.UUID{1}, uuid.UUID{2}
	errDeposed         = errors.New("the leader is deposed")
)

// fillCase is the restore of one log.
type fillCase struct {
	name, saved      string
	lost, lostPages  []int // indexes; a page has two chunks
	damaged          []int // chunks whose last block is damaged
	flipped          []flip
	untilMs          int64
	compact, tiered  bool
	download, oldest bool   // the plan lists the log in Downloads; the cluster is at StoreVersion
	want             string // from the log start on
	start            int64
	head             bool
}

// flip changes a byte of the batch with an offset. With flips, each chunk is one block.
type flip struct{ offset, position int }

// rig is a store, the metadata, and the log of one partition.
type rig struct {
	t     *testing.T
	store *objstore.Mem
	image *metadata.Image
	head  metadata.HeadChange
	log   [][]byte // by offset; nil in a gap
	start int64
	// steps counts changes of the log and reports. The leader is deposed just after number deposeAt.
	steps, deposeAt int
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func encode(word string, offset int) []byte {
	word, at, _ := strings.Cut(word, "@")
	ms := int64(1)
	if at != "" {
		ms = must(strconv.ParseInt(at, 10, 64))
	}
	var data []byte
	if len(word) == 2 {
		data = must(recordbatch.BuildMarker(int64(word[0]), 0, recordbatch.Marker{Commit: word[1] == '+', Started: -1}, ms))
	} else {
		b := recordbatch.NewBuilder()
		if word != "." {
			b.SetTransactional()
			b.SetProducer(int64(word[0]), 0, int32(offset))
		}
		b.Append(ms, nil, nil)
		data = bytes.Clone(must(b.Build(recordbatch.None)))
	}
	recordbatch.PatchBaseOffset(data, int64(offset))
	return data
}

// save stores the chunks that end before "||". What follows only decides the transactions that span the end.
func (r *rig) save(c *fillCase) {
	ctx, folder := r.t.Context(), object.Folder{Cluster: "old", Topic: oldTopic}
	words, open := strings.Fields(strings.ReplaceAll(c.saved, "|", "")), map[byte]int64{}
	stored, _, _ := strings.Cut(c.saved, "||")
	s := object.State{End: int64(len(strings.Fields(strings.ReplaceAll(stored, "|", "")))), Compact: c.compact, Delete: !c.compact}
	var aborted []object.Aborted
	for i, w := range words {
		first, isOpen := open[w[0]]
		if commit := strings.Contains(w, "+"); commit || strings.Contains(w, "-") {
			if delete(open, w[0]); !commit {
				aborted = append(aborted, object.Aborted{ProducerID: int64(w[0]), First: first, Marker: int64(i)})
			}
			if first < s.End && int64(i) >= s.End {
				s.Transactions = append(s.Transactions, object.Transaction{ProducerID: int64(w[0]), First: first, Commit: commit})
			}
		} else if !isOpen {
			open[w[0]] = int64(i)
		}
	}
	slices.SortFunc(aborted, func(a, b object.Aborted) int { return int(a.First - b.First) })
	var random uint64
	b := object.Builder{Store: r.store, Folder: folder, PageEntries: 2, NewID: func() object.ID { random++; return object.ID{Sequence: 1, Random: random} }}
	offset := 0
	for n, chunk := range strings.Split(stored, "|") {
		base := int64(offset)
		var data []byte
		var flipped []int
		blockBytes := 160 // two batches
		for _, w := range strings.Fields(chunk) {
			for _, f := range c.flipped {
				blockBytes = object.BlockBytes
				if f.offset == offset {
					flipped = append(flipped, len(data)+f.position)
				}
			}
			data, offset = append(data, encode(w, offset)...), offset+1
		}
		sealed, e, err := object.Seal(data, base, (&object.Footer{Aborted: aborted}).AbortedIn(base, int64(offset)), blockBytes)
		r.check(err)
		for _, position := range flipped {
			sealed[position] ^= 4
		}
		if e.ID = b.NewID(); slices.Contains(c.damaged, n) {
			sealed[e.DataBytes-1]++
		}
		if !slices.Contains(c.lost, n) {
			r.check(r.store.Put(ctx, folder.Name(e.ID, object.KindChunk), sealed))
		}
		r.check(b.Add(ctx, e))
	}
	m := must(b.Finish(ctx, s))
	for _, n := range c.lostPages {
		r.check(r.store.Delete(ctx, folder.Name(m.Pages[n].ID, object.KindPage)))
	}
	r.head = metadata.HeadChange{TopicID: oldTopic, Sequence: 1, End: s.End, Tiered: c.tiered, Bytes: m.ChunkBytes(), Spanning: int32(len(s.Transactions)),
		Manifest: metadata.ManifestRef{Sequence: 1, Random: m.Random, Checksum: m.Checksum}}
}

func newRig(t *testing.T, c *fillCase) *rig {
	r := &rig{t: t, store: objstore.NewMem(), image: metadata.Empty()}
	r.save(c)
	version, one := metadata.LatestVersion, []int32{1}
	restore := metadata.Restore{From: "/store", Cluster: "old", Backup: 1, Random: 1, FirstProducerID: metadata.RestoreProducerGap, UntilMs: c.untilMs,
		SkipMissing: len(c.lost)+len(c.lostPages)+len(c.damaged)+len(c.flipped) > 0}
	if c.oldest {
		version = metadata.StoreVersion
	}
	if c.untilMs != 0 {
		restore.Only = []metadata.RestoredTopic{{ID: oldTopic, Name: "t"}}
	}
	if c.download {
		restore.Downloads = []metadata.SavedPartition{{TopicID: oldTopic}}
	}
	for _, ev := range []metadata.Event{
		&metadata.BrokerRegistered{BrokerID: 1, BrokerEpoch: 1, Incarnation: uuid.UUID{3}, DiskID: uuid.UUID{4}},
		&metadata.ClusterFounded{ClusterID: "new", MetadataVersion: version, Founders: []metadata.Voter{{NodeID: 1, DiskID: uuid.UUID{4}}}},
		&metadata.StoreCreated{URL: "/store", TimestampMs: 1},
		&metadata.BackupCommitted{Backup: metadata.Backup{Number: 1, TimestampMs: 1, Complete: true, Random: 1}},
		&metadata.BackupRestoreStarted{Restore: restore},
		&metadata.TopicFromBackup{FirstEpochs: []int32{metadata.MirrorEpochGap}, Heads: []metadata.HeadChange{r.head},
			Topic: metadata.TopicCreated{Name: "t", TopicID: newTopic, TimestampMs: 1, Partitions: []metadata.PartitionState{{Replicas: one, ISR: one, Leader: 1}}}},
	} {
		r.commit(ev)
	}
	return r
}

func (r *rig) check(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) commit(ev metadata.Event) {
	r.t.Helper()
	next, _, err := metadata.Apply(r.image, metadata.Entry{Offset: r.image.Offset() + 1, Event: ev})
	r.check(err)
	r.image = next
}

func (r *rig) partition() *metadata.Partition { return r.image.TopicByID(newTopic).Partitions[0] }

// fill runs leaders until the partition is filled or has failed. The successor of a deposed one lacks the last offsets of its log.
func (r *rig) fill(lacks int) {
	for r.partition().NeedsFilling() {
		if h := r.image.Head(newTopic, 0); h.IsTiered() && r.End() < h.End { // S11
			r.log, r.start = make([][]byte, h.End), h.End
		}
		var random uint64
		f := Filling{Image: r.image, TopicID: newTopic, Log: r, From: r.store, To: r.store, Parallel: inTurn, Requests: 2, Blocks: 2,
			NowMs: func() int64 { return 1000 }, Random: func() uint64 { random++; return random },
			Report: func(_ context.Context, report metadata.FillReport) error {
				r.commit(&metadata.FillReported{Name: "t", Report: report})
				return r.step()
			}}
		if err := f.Run(r.t.Context()); !errors.Is(err, errDeposed) {
			r.check(err)
		} else if r.partition().NeedsFilling() {
			r.log = r.log[:max(len(r.log)-lacks, 0)]
		}
	}
}

func inTurn(n int, task func(int)) {
	for i := range n {
		task(i)
	}
}

func (r *rig) step() error {
	if r.steps++; r.steps > 1000 {
		r.t.Fatal("the filling does not end")
	} else if r.steps == r.deposeAt {
		return errDeposed
	}
	return nil
}

func (r *rig) End() int64                         { return int64(len(r.log)) }
func (r *rig) EpochAt(int64) (int32, bool)        { return metadata.MirrorEpochGap, true }
func (r *rig) CleanPoints() partition.CleanPoints { return partition.CleanPoints{} }

func (r *rig) Append(_ context.Context, data []byte) error {
	for b, err := range recordbatch.Batches(data) {
		if r.check(err); b.BaseOffset < r.End() {
			r.t.Fatalf("batch %d is appended at %d", b.BaseOffset, r.End())
		}
		r.log = append(append(r.log, make([][]byte, b.BaseOffset-r.End())...), bytes.Clone(b.Bytes))
	}
	return r.step()
}

func (r *rig) AppendGap(_ context.Context, to int64) error {
	r.log = append(r.log, make([][]byte, to-r.End())...)
	return r.step()
}

func (r *rig) Commit(_ context.Context, start int64) error {
	r.start = max(r.start, start)
	return r.step()
}

func (r *rig) OpenTransactions() (open []partition.OpenTransaction) {
	for offset, data := range r.log {
		if data == nil {
			continue
		}
		h := must(recordbatch.ParseHeader(data))
		same := func(t partition.OpenTransaction) bool { return t.ProducerID == h.ProducerID }
		if h.Control() {
			open = slices.DeleteFunc(open, same)
		} else if h.HasProducer() && !slices.ContainsFunc(open, same) {
			open = append(open, partition.OpenTransaction{ProducerID: h.ProducerID, FirstOffset: int64(offset)})
		}
	}
	return open
}

// String returns the words of the local log, without timestamps.
func (r *rig) String() string {
	var words []string
	for _, data := range r.log[r.start:] {
		word := "_"
		if data != nil {
			switch h := must(recordbatch.ParseHeader(data)); {
			case !h.HasProducer():
				word = "."
			case !h.Control():
				word = fmt.Sprintf("%c", h.ProducerID)
			case must(recordbatch.ParseMarker(data)).Commit:
				word = fmt.Sprintf("%c+", h.ProducerID)
			default:
				word = fmt.Sprintf("%c-", h.ProducerID)
			}
		}
		words = append(words, word)
	}
	return strings.Join(words, " ")
}
