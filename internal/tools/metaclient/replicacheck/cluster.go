package replicacheck

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/tools/health"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
	"github.com/chronik-io/chronik/internal/uuid"
)

// Verdict is the result of comparing replicas.
type Verdict string

// The verdicts, from best to worst.
const (
	Equal     Verdict = "equal"     // the same batches at the same offsets, all of them read and their CRCs verified
	Unchecked Verdict = "unchecked" // the replica could not be read, or not be compared
	Short     Verdict = "short"     // in sync, but lacks committed records
	Damaged   Verdict = "damaged"   // the replica's log is unreadable
	Differs   Verdict = "differs"   // batches differ from those of the first replica
)

var verdictRanks = map[Verdict]int{Equal: 0, Unchecked: 1, Short: 2, Damaged: 3, Differs: 4}

func worse(a, b Verdict) Verdict {
	if verdictRanks[b] > verdictRanks[a] {
		return b
	}
	return a
}

// Replica is the result for one replica. Unknown offsets are -1.
type Replica struct {
	Node          int32  `json:"node"`
	Directory     string `json:"directory,omitempty"`
	InSync        bool   `json:"inSync"`
	LeaderEpoch   int32  `json:"leaderEpoch"`
	StartOffset   int64  `json:"startOffset"`
	EndOffset     int64  `json:"endOffset"`
	HighWatermark int64  `json:"highWatermark"`
	// ComparedTo is the end of the batches that were compared with other replicas.
	ComparedTo int64 `json:"comparedTo"`
	Batches    int64 `json:"batches"`
	// Checksum is the CRC-32C of {batch CRC, base offset, leader epoch} of the compared batches.
	Checksum string  `json:"checksum"`
	Verdict  Verdict `json:"verdict"`
	// DiffersAt is the last offset of the first batch that differs, or -1.
	DiffersAt int64  `json:"differsAt"`
	Detail    string `json:"detail,omitempty"`

	crc         uint32
	unsupported bool // the node does not know the request

	clean, verbatim int64 // points of compaction
}

// Partition is the result for one partition.
type Partition struct {
	Topic     string    `json:"topic"`
	TopicID   string    `json:"topicId"`
	Partition int32     `json:"partition"`
	Leader    int32     `json:"leader"`
	From      int64     `json:"comparedFrom"`
	To        int64     `json:"comparedTo"` // end of the comparison of in-sync replicas
	Verdict   Verdict   `json:"verdict"`
	Replicas  []Replica `json:"replicas"`
}

// Uncompared returns how many offsets before From all readable replicas have. They may differ without a fault: see gaps.go.
func (p *Partition) Uncompared() int64 {
	start := int64(-1)
	for i := range p.Replicas {
		start = max(start, p.Replicas[i].StartOffset)
	}
	return max(p.From-start, 0)
}

// Report is the result of comparing replicas.
type Report struct {
	Source     string      `json:"source"`
	Verdict    Verdict     `json:"verdict"`
	Batches    int64       `json:"batches"` // number of batches; each partition counts once
	Partitions []Partition `json:"partitions"`
	Notes      []string    `json:"notes"`
}

const (
	checkWorkers  = 8
	checkAttempts = 5
	checkPause    = 300 * time.Millisecond
	checkTimeout  = time.Minute // of one request, which reads about 32 MiB and may wait for other requests
)

// Cluster compares the replicas of the given topics, or of all, below the high watermark. It asks each node for a checksum of its own
// log. An in-sync replica must have all committed records. Another one is compared up to the high watermark that it has received.
func Cluster(ctx context.Context, c *metaclient.Client, topics ...string) (*Report, error) {
	if len(topics) == 0 {
		names, err := c.TopicNames(ctx)
		if err != nil {
			return nil, metaclient.Explain("list topics", err)
		}
		topics = slices.DeleteFunc(names, func(n string) bool { return n == metaclient.MetadataTopic }) // metadata verify checks that topic
	}
	r := &Report{Source: strings.Join(c.Target.Bootstrap, ", "), Verdict: Equal, Partitions: []Partition{}, Notes: []string{}}
	if len(topics) == 0 {
		return r, nil
	}
	found, err := c.RequireTopics(ctx, topics...)
	if err != nil {
		return nil, err
	}
	status, err := c.Status(ctx) // also records the addresses of the nodes
	if err != nil {
		return nil, err
	}
	away := map[int32]health.NodeState{}
	for _, n := range status.Nodes {
		if n.State != health.Up {
			away[n.ID] = n.State
		}
	}
	var parts []kadm.PartitionDetail
	for _, name := range topics {
		parts = append(parts, found[name].Partitions.Sorted()...)
	}
	r.Partitions = make([]Partition, len(parts))
	var wg sync.WaitGroup
	next := make(chan int)
	for range checkWorkers {
		wg.Go(func() {
			for i := range next {
				r.Partitions[i] = checkPartition(ctx, c, away, found[parts[i].Topic].ID, parts[i])
			}
		})
	}
	for i := range parts {
		next <- i
	}
	close(next)
	wg.Wait()
	if err := ctx.Err(); err != nil {
		return nil, metaclient.Explain("compare replicas", err)
	}
	if r.unsupported() {
		return nil, metaclient.NotSupported("compare replicas")
	}
	r.sum()
	return r, nil
}

// unsupported reports whether no replica was read because the cluster does not support that.
func (r *Report) unsupported() bool {
	found := false
	for _, p := range r.Partitions {
		for _, x := range p.Replicas {
			if x.Verdict != Unchecked {
				return false
			}
			found = found || x.unsupported
		}
	}
	return found
}

// sum sorts the partitions and sets the verdicts of the partitions and of the report.
func (r *Report) sum() {
	slices.SortStableFunc(r.Partitions, func(a, b Partition) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	for i := range r.Partitions {
		p := &r.Partitions[i]
		p.Verdict = Equal
		for j := range p.Replicas {
			x := &p.Replicas[j]
			x.Checksum = fmt.Sprintf("%08x", x.crc)
			p.Verdict = worse(p.Verdict, x.Verdict)
		}
		if len(p.Replicas) > 0 {
			r.Batches += p.Replicas[0].Batches
		}
		if n := p.Uncompared(); n > 0 && len(p.Replicas) > 1 && p.Verdict != Equal {
			r.Notes = append(r.Notes, fmt.Sprintf("%s-%d: offsets %d to %d were checked for damage, but a difference there proves nothing: "+
				"they have gaps, or the replicas have compacted them unequally", p.Topic, p.Partition, p.From-n, p.From-1))
		}
		r.Verdict = worse(r.Verdict, p.Verdict)
	}
}

// checkPartition compares the replicas of one partition. If the leader or the ISR changes or records are deleted meanwhile, it retries with
// the new state.
func checkPartition(ctx context.Context, c *metaclient.Client, away map[int32]health.NodeState, topic kadm.TopicID, d kadm.PartitionDetail) Partition {
	ask := func(ctx context.Context, node int32, req *chronikapi.PartitionChecksumRequest) (*chronikapi.PartitionChecksumResponse, error) {
		ctx, cancel := context.WithTimeout(ctx, checkTimeout)
		defer cancel()
		return c.PartitionChecksum(ctx, node, req)
	}
	for attempt := 1; ; attempt++ {
		x := comparison{ask: ask, away: away, topic: uuid.UUID(topic), d: d}
		again := x.run(ctx)
		if !again || attempt == checkAttempts || ctx.Err() != nil {
			return x.out
		}
		_ = pause.For(ctx, checkPause) // the next round sees that ctx is done
		if now, err := c.Admin().ListTopicsWithInternal(ctx, d.Topic); err == nil {
			if p, ok := now[d.Topic].Partitions[d.Partition]; ok {
				d = p
			}
		}
	}
}

type checksumFunc func(ctx context.Context, node int32, req *chronikapi.PartitionChecksumRequest) (*chronikapi.PartitionChecksumResponse, error)

// comparison is one attempt to compare the replicas of a partition.
type comparison struct {
	ask   checksumFunc
	away  map[int32]health.NodeState
	topic uuid.UUID
	d     kadm.PartitionDetail
	out   Partition
	clean int64 // below it, the digests of records are compared, because compaction changes batches
}

func (x *comparison) run(ctx context.Context) (again bool) {
	x.out = Partition{Topic: x.d.Topic, TopicID: x.topic.String(), Partition: x.d.Partition, Leader: x.d.Leader, From: -1, To: -1}
	ids := slices.Clone(x.d.Replicas)
	if i := slices.Index(ids, x.d.Leader); i > 0 { // the leader first, because replicas in sync must have what it knows to be committed
		ids[0], ids[i] = ids[i], ids[0]
	}
	for _, id := range ids {
		x.out.Replicas = append(x.out.Replicas, x.bounds(ctx, id))
	}
	again = x.limits()
	inGaps, deleted := x.readGaps(ctx)
	if x.compare(ctx) || deleted {
		again = true
	}
	for _, u := range inGaps {
		u.replica.leaveUnchecked(u.reference, x.out.From-x.out.Uncompared(), u.to)
		again = again || x.compactedMeanwhile(ctx, u.replica) || x.compactedMeanwhile(ctx, u.reference)
	}
	x.out.To = -1
	for i := range x.out.Replicas {
		x.out.To = max(x.out.To, x.out.Replicas[i].ComparedTo)
	}
	return again
}

func (x *comparison) bounds(ctx context.Context, id int32) Replica {
	r := Replica{Node: id, InSync: slices.Contains(x.d.ISR, id), LeaderEpoch: -1, StartOffset: -1, EndOffset: -1, HighWatermark: -1, ComparedTo: -1, DiffersAt: -1, Verdict: Unchecked}
	if state, ok := x.away[id]; ok {
		r.Detail = "the node is " + string(state)
		return r
	}
	ctx, cancel := context.WithTimeout(ctx, metaclient.NodeProbeTimeout)
	defer cancel()
	resp, err := x.request(ctx, id, chronikapi.None, chronikapi.None, 0)
	if err != nil {
		r.Verdict, r.Detail, r.unsupported = verdictOf(err), why(err), metaclient.Unsupported(err)
		return r
	}
	r.LeaderEpoch, r.StartOffset, r.EndOffset, r.HighWatermark = resp.LeaderEpoch, resp.Start, min(resp.End, resp.Durable), resp.HighWatermark
	r.clean, r.verbatim = resp.Clean, resp.Verbatim
	r.Verdict = Equal
	return r
}

// verdictOf returns the verdict on a replica for a failed request.
func verdictOf(err error) Verdict {
	if errors.Is(err, kerr.KafkaStorageError) {
		return Damaged
	}
	return Unchecked
}

// limits sets the range to compare for each replica. again is set if the comparison should be retried.
func (x *comparison) limits() (again bool) {
	hw := int64(-1)
	for i := range x.out.Replicas {
		r := &x.out.Replicas[i]
		if r.Verdict != Equal {
			continue
		}
		x.out.From = max(x.out.From, r.StartOffset)
		if i == 0 || x.out.Replicas[0].Verdict != Equal {
			hw = max(hw, r.HighWatermark)
		}
	}
	x.out.From, x.clean = comparedFrom(x.out.Replicas, x.out.From)
	for i := range x.out.Replicas {
		r := &x.out.Replicas[i]
		switch {
		case r.Verdict != Equal:
			continue
		case r.InSync && r.EndOffset < hw:
			r.Verdict, again = Short, true
			r.Detail = fmt.Sprintf("it is in sync but ends at %d, although records below %d are committed", r.EndOffset, hw)
			r.ComparedTo = r.EndOffset
		case r.InSync:
			r.ComparedTo = hw
		default:
			r.ComparedTo = min(hw, r.HighWatermark)
		}
		r.ComparedTo = max(r.ComparedTo, x.out.From)
		x.out.To = max(x.out.To, r.ComparedTo)
	}
	return again
}

// comparedFrom returns where a comparison of replicas that have the offsets from start on can begin, and up to where their records are to be
// compared instead of their batches (K13). Replicas of a compacted topic that have not reached the same clean point yet have different
// records below it. Only the rest must then be equal.
func comparedFrom(all []Replica, start int64) (from, clean int64) {
	from, clean = start, -1
	same := true
	for i := range all {
		if r := &all[i]; r.Verdict == Equal {
			same = same && r.clean == r.verbatim && (clean < 0 || r.clean == clean)
			from, clean = max(from, r.verbatim), r.clean
		}
	}
	if same && clean > start {
		return start, clean
	}
	return from, -1
}

// compare compares the replicas in parts whose size the first replica chooses.
func (x *comparison) compare(ctx context.Context) (again bool) {
	for at := x.out.From; ; {
		var reading []*Replica
		to := x.out.To
		for i := range x.out.Replicas {
			if r := &x.out.Replicas[i]; (r.Verdict == Equal || r.Verdict == Short) && r.ComparedTo > at {
				reading = append(reading, r)
				to = min(to, r.ComparedTo)
			}
		}
		if len(reading) == 0 || ctx.Err() != nil {
			return again
		}
		if at < x.clean {
			to = min(to, x.clean)
		}
		first := reading[0]
		resp, err := x.request(ctx, first.Node, at, to, first.crc)
		if err != nil || resp.Next <= at {
			again = x.failed(first, at, err) || again
			continue
		}
		to, first.crc, first.Batches = resp.Next, uint32(resp.CRC), first.Batches+resp.Batches
		for _, r := range reading[1:] {
			n, err := x.until(ctx, r, at, to)
			if err != nil {
				again = x.failed(r, at, err) || again
				continue
			}
			if r.crc != first.crc || n != resp.Batches {
				r.Verdict, r.DiffersAt = Differs, x.firstDifference(ctx, first.Node, r.Node, at, to)
				r.Detail = fmt.Sprintf("first difference from node %d in the batch that ends at offset %d", first.Node, r.DiffersAt)
			}
		}
		at = to
	}
}

// failed records why the comparison of a replica ended at an offset. again is set if records were deleted meanwhile.
func (x *comparison) failed(r *Replica, at int64, err error) (again bool) {
	if err == nil {
		err = errors.New("no progress")
	}
	r.Verdict, r.Detail, r.ComparedTo = verdictOf(err), why(err), at
	return errors.Is(err, kerr.OffsetOutOfRange) || errors.Is(err, kerr.UnknownTopicID)
}

// until extends a replica's checksum up to an offset and returns the number of batches that it added.
func (x *comparison) until(ctx context.Context, r *Replica, at, to int64) (batches int64, err error) {
	for at < to {
		resp, err := x.request(ctx, r.Node, at, to, r.crc)
		if err != nil {
			return batches, err
		}
		if resp.Next <= at {
			return batches, errors.New("no progress")
		}
		r.crc, at = uint32(resp.CRC), resp.Next
		r.Batches += resp.Batches
		batches += resp.Batches
	}
	return batches, nil
}

// firstDifference returns the last offset of the first batch in [from, to) that differs between two nodes, or to-1 if it cannot be found.
func (x *comparison) firstDifference(ctx context.Context, a, b int32, from, to int64) int64 {
	lo, hi := from, to // [from, lo) is equal, [from, hi) is not
	for hi-lo > 1 {
		mid := lo + (hi-lo)/2
		one, other := Replica{Node: a}, Replica{Node: b}
		n, err := x.until(ctx, &one, from, mid)
		m, err2 := x.until(ctx, &other, from, mid)
		if err != nil || err2 != nil {
			break
		}
		if one.crc == other.crc && n == m {
			lo = mid
		} else {
			hi = mid
		}
	}
	return hi - 1
}

// why returns the cause of a failed request: the node's error message if there is one.
func why(err error) string {
	var own *metaclient.NodeError
	if errors.As(err, &own) {
		return own.Message
	}
	if metaclient.Unsupported(err) {
		return "the node does not support this request"
	}
	return metaclient.Cause(err)
}

func (x *comparison) request(ctx context.Context, node int32, from, to int64, crc uint32) (*chronikapi.PartitionChecksumResponse, error) {
	req := chronikapi.NewPartitionChecksumRequest()
	req.TopicID, req.Partition, req.From, req.To, req.CRC, req.Digest = x.topic, x.d.Partition, from, to, int32(crc), from < x.clean
	return x.ask(ctx, node, req)
}
