package bench

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
	"github.com/chronik-io/chronik/internal/uuid"
)

// Operations of mode metadata.
const (
	opCreate   = "create"   // create a topic
	opVisible  = "visible"  // until every broker shows the topic with leaders
	opMetadata = "metadata" // one Metadata request for the topic
	opAlter    = "alter"    // change a setting of the topic
	opCommit   = "commit"   // commit an offset of a group
	opDelete   = "delete"   // delete the topic
)

var allOps = []string{opCreate, opVisible, opMetadata, opAlter, opCommit, opDelete}

// opTimeout is the timeout of one operation.
const opTimeout = 30 * time.Second

// deleteBatch is the number of leftover topics to delete with one request.
const deleteBatch = 500

// operations is the load of mode metadata: --concurrency workers that repeat the operations of --ops.
type operations struct {
	run     *run
	clients []*kadm.Client
	raw     []*kgo.Client
	brokers []int32
	workers []*opWorker
	wg      sync.WaitGroup

	forwarder int32        // with --forwarded: the node that gets the requests
	further   []string     // with --alter-topics: the topics that are changed with the run's topic
	saved     *string      // with --topic: its own value of harmlessSetting, if it has one
	changes   atomic.Int64 // requests of the operation alter so far
}

// opWorker is used by its own goroutine only until the load has ended.
type opWorker struct {
	ops      *operations
	id       int
	admin    *kadm.Client
	raw      *kgo.Client
	recorder *recorder
	byOp     map[string]*hdrhistogram.Histogram
	errors   errorCounts
	leftover []string // topics that were created but not deleted
	left     int64
	created  string // the topic of this round, from its creation until its deletion
	repeated int64  // creations and deletions that were answered as repetitions
}

func (r *run) openOperations(ctx context.Context) (*operations, error) {
	o := &operations{run: r}
	tctx, cancel := r.app.WithTimeout(ctx)
	defer cancel()
	brokers, err := r.meta.Admin().ListBrokers(tctx)
	if err != nil {
		return nil, metaclient.Explain("list brokers", err)
	}
	for _, b := range brokers {
		o.brokers = append(o.brokers, b.NodeID)
	}
	for range r.o.Clients {
		kc, err := r.meta.With(kgo.WithHooks(r.contact))
		if err != nil {
			return nil, err
		}
		if err := kc.Ping(tctx); err != nil {
			return nil, metaclient.Explain("connect", err)
		}
		o.raw = append(o.raw, kc)
		o.clients = append(o.clients, kadm.NewClient(kc))
	}
	if err := o.prepareAlter(tctx); err != nil {
		o.finish()
		return nil, err
	}
	quota := share(r.o.Messages, r.o.Concurrency)
	for i := range r.o.Concurrency {
		w := &opWorker{ops: o, id: i, admin: o.clients[i%len(o.clients)], raw: o.raw[i%len(o.raw)], recorder: newRecorder(&r.window, false), left: quota(i),
			byOp: map[string]*hdrhistogram.Histogram{}}
		for _, op := range r.o.Ops {
			w.byOp[op] = newHistogram()
		}
		o.workers = append(o.workers, w)
		r.recorders = append(r.recorders, w.recorder)
	}
	return o, nil
}

func (o *operations) start(ctx context.Context) {
	for _, w := range o.workers {
		o.wg.Go(func() { w.rounds(ctx) })
	}
}

func (w *opWorker) rounds(ctx context.Context) {
	run := w.ops.run
	own := slices.Contains(run.o.Ops, opCreate)
	for i := 0; w.left != 0; i++ {
		topic := run.topic
		if own {
			topic = fmt.Sprintf("%s-%d-%d", run.ownName(), w.id, i)
		}
		for _, op := range run.o.Ops {
			begin := run.clock.now()
			if ctx.Err() != nil || begin >= run.window.end.Load() {
				return
			}
			err := w.do(ctx, op, topic)
			end := run.clock.now()
			switch {
			case ctx.Err() != nil:
				return
			case err != nil:
				w.errors.add(op + ": " + metaclient.Cause(err))
				w.recorder.fail()
				time.Sleep(retryPause)
			default:
				w.recorder.ok(begin, begin, end, 0)
				if begin >= run.window.start.Load() {
					_ = w.byOp[op].RecordValue(min(max(end-begin, histogramMin), histogramMax))
				}
			}
		}
		if w.left > 0 {
			w.left--
		}
	}
}

func (w *opWorker) do(ctx context.Context, op, topic string) error {
	ctx, cancel := context.WithTimeout(ctx, opTimeout)
	defer cancel()
	switch op {
	case opCreate:
		return w.create(ctx, topic)
	case opVisible:
		return w.visible(ctx, topic)
	case opMetadata:
		topics, err := w.admin.ListTopics(ctx, topic)
		return errors.Join(err, topics[topic].Err)
	case opAlter:
		return w.alter(ctx, topic)
	case opCommit:
		offsets := kadm.Offsets{}
		offsets.AddOffset(topic, 0, time.Now().UnixMilli(), -1)
		return w.admin.CommitAllOffsets(ctx, fmt.Sprintf("chronik-bench-%08x-%d", uint32(w.ops.run.id), w.id), offsets)
	case opDelete:
		return w.delete(ctx, topic)
	}
	return fmt.Errorf("unknown operation %q", op)
}

// create creates the topic of a round. It fails if the round has created it already.
func (w *opWorker) create(ctx context.Context, topic string) error {
	r := w.ops.run
	w.leftover = append(w.leftover, topic)
	resp, err := w.admin.CreateTopic(ctx, r.topicPartitions(), r.o.Replication, nil, topic)
	err = errors.Join(err, resp.Err)
	if w.created != topic && r.createdEarlier(topic, err) {
		w.repeated++
	} else if err != nil {
		return err
	}
	w.created = topic
	return nil
}

// delete deletes a topic. If the round has created it, only a repeated request can find it missing.
func (w *opWorker) delete(ctx context.Context, topic string) error {
	_, err := w.admin.DeleteTopic(ctx, topic)
	if w.created == topic && errors.Is(err, kerr.UnknownTopicOrPartition) {
		w.repeated++
	} else if err != nil {
		return err
	}
	w.created = ""
	if len(w.leftover) > 0 {
		w.leftover = w.leftover[:len(w.leftover)-1]
	}
	return nil
}

// visible queries every broker until it returns the topic with a leader for each partition.
func (w *opWorker) visible(ctx context.Context, topic string) error {
	for _, id := range w.ops.brokers {
		for {
			req := kmsg.NewPtrMetadataRequest()
			t := kmsg.NewMetadataRequestTopic()
			t.Topic = &topic
			req.Topics = append(req.Topics, t)
			req.AllowAutoTopicCreation = false
			resp, err := w.raw.Broker(int(id)).Request(ctx, req)
			if err != nil {
				return err
			}
			if hasLeaders(resp.(*kmsg.MetadataResponse)) {
				break
			}
			if pause.For(ctx, time.Millisecond) != nil {
				return ctx.Err()
			}
		}
	}
	return nil
}

func hasLeaders(m *kmsg.MetadataResponse) bool {
	if len(m.Topics) != 1 || m.Topics[0].ErrorCode != 0 || len(m.Topics[0].Partitions) == 0 {
		return false
	}
	for _, p := range m.Topics[0].Partitions {
		if p.Leader < 0 || p.ErrorCode != 0 {
			return false
		}
	}
	return true
}

// topicPartitions returns the number of partitions of the topics in mode metadata: --partitions if set, else 1.
func (r *run) topicPartitions() int32 {
	if r.o.given["partitions"] {
		return r.o.Partitions
	}
	return 1
}

// finish deletes leftover topics and groups, closes the clients, and returns the latencies by operation.
func (o *operations) finish() map[string]*hdrhistogram.Histogram {
	sum := map[string]*hdrhistogram.Histogram{}
	leftover := slices.Clone(o.further)
	var repeated int64
	for _, w := range o.workers {
		for op, h := range w.byOp {
			if sum[op] == nil {
				sum[op] = newHistogram()
			}
			sum[op].Merge(h)
		}
		o.run.errors.merge(w.errors)
		leftover = append(leftover, w.leftover...)
		repeated += w.repeated
	}
	if repeated > 0 {
		o.run.app.Hintf("%d of the creations and deletions had already taken effect, as after a repeated request; "+
			"they count as successes", repeated)
	}
	o.restoreSetting()
	if !o.run.o.KeepTopic {
		o.clean(leftover)
	}
	metaclient.CloseWithin(func() {
		for _, kc := range o.raw {
			kc.Close()
		}
	})
	return sum
}

func (o *operations) clean(leftover []string) {
	if e := o.run.ended(); e != nil {
		o.run.app.Hintf("the run's topics were not removed   (chronikctl topic list 'chronik-bench-*')")
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	for chunk := range slices.Chunk(leftover, deleteBatch) {
		resps, err := o.run.meta.Admin().DeleteTopics(ctx, chunk...)
		if err != nil {
			o.run.app.Hintf("could not remove the run's topics: %s   (chronikctl topic list 'chronik-bench-*')", metaclient.Cause(err))
			return
		}
		for _, r := range resps {
			if r.Err != nil && !errors.Is(r.Err, kerr.UnknownTopicOrPartition) {
				o.run.app.Hintf("could not remove %s: %s", r.Topic, metaclient.Cause(r.Err))
			}
		}
	}
	own := o.run.ownName() + "-"
	if err := o.run.meta.PurgeDeleted(ctx, func(name string, _ uuid.UUID) bool { return strings.HasPrefix(name, own) }); err != nil {
		o.run.app.Hintf("could not permanently delete the run's topics: %s   (chronikctl topic list --trash 'chronik-bench-*')",
			metaclient.Cause(err))
	}
	if slices.Contains(o.run.o.Ops, opCommit) {
		var groups []string
		for _, w := range o.workers {
			groups = append(groups, fmt.Sprintf("chronik-bench-%08x-%d", uint32(o.run.id), w.id))
		}
		_, _ = o.run.meta.Admin().DeleteGroups(ctx, groups...) // if this fails, the empty groups expire
	}
}
