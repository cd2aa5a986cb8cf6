package clients

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/confluentinc/confluent-kafka-go/v2/kafka"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// copying is a job that copies the records of one topic to another, each exactly once: it reads as a member of a group, and writes the records and its
// offsets in the same transaction.
type copying struct {
	servers              string // separated by commas
	input, output, group string
	id                   string // transactional id
	aborts               int    // it aborts one of so many transactions, and reads those records again

	roll func(n int) int // decides which
}

// copier copies with one library until ctx ends.
type copier func(ctx context.Context, t *testing.T, x copying)

// Records that are copied in transactions are there exactly once, although some transactions are aborted.
func TestTransactionsCopyExactlyOnce(t *testing.T) {
	bootstrap(t)
	for name, c := range copiersOf(t) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			copyExactlyOnce(t, c, func(write func()) {
				for range 20 {
					write()
				}
			})
		})
	}
}

// The same while three nodes are killed one after the other (kills.sh). All libraries work at the same time.
func TestNodesKilledInTransactions(t *testing.T) {
	if os.Getenv("CHRONIK_NODES") == "" {
		t.Skip("CHRONIK_NODES is not set: run tests/clients/run.sh 3")
	}
	var starting sync.WaitGroup
	killed := make(chan struct{})
	for name, c := range copiersOf(t) {
		t.Run(name, func(t *testing.T) {
			works := sync.OnceFunc(starting.Done)
			starting.Add(1)
			defer works()
			t.Parallel()
			copyExactlyOnce(t, c, func(write func()) {
				for works(); ; time.Sleep(20 * time.Millisecond) {
					select {
					case <-killed:
						return
					default:
						write()
					}
				}
			})
		})
	}
	t.Cleanup(func() { <-killed })
	go func() {
		defer close(killed)
		starting.Wait()
		out, err := exec.Command("./kills.sh").CombinedOutput()
		if t.Logf("%s", out); err != nil {
			t.Errorf("kills.sh: %v", err)
		}
	}()
}

// copyExactlyOnce calls work when records are being copied, and checks all that it has written.
func copyExactlyOnce(t *testing.T, c copier, work func(write func())) {
	input, output := createTopic(t, 3), createTopic(t, 3)
	x := copying{servers: os.Getenv("CHRONIK_BOOTSTRAP"), input: input, output: output, group: input + "-group", aborts: 5, roll: dice(t)}
	p := newFranzProducer(t, bootstrap(t), producerOptions{codec: "none", idempotent: true})
	defer p.close()
	w := &writer{p: p, topic: input}
	writeAborted(t, bootstrap(t), input)
	w.batch(t)
	writeAborted(t, bootstrap(t), input)
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	var running sync.WaitGroup
	members := 2
	if os.Getenv("CHRONIK_COPIERS") != "" && os.Getenv("CHRONIK_COPIERS_FENCE") == "" {
		members = 1 // aiokafka and kafkajs do not fence members that a rebalance has replaced (KIP-447)
	}
	for i := range members {
		x := x
		x.id = fmt.Sprintf("%s-%d", input, i)
		running.Go(func() { c(ctx, t, x) })
	}
	readCommitted(t, output, w.next)
	work(func() { w.batch(t) })
	found := readCommitted(t, output, w.next)
	stop()
	running.Wait()
	if t.Failed() {
		return
	}
	for n, times := range found {
		if times != 1 {
			t.Errorf("record %d is there %d times", n, times)
		}
	}
	t.Logf("%d records", w.next)
}

// writeAborted writes what nobody may copy.
func writeAborted(t *testing.T, servers []string, topic string) {
	t.Helper()
	c, err := kgo.NewClient(kgo.SeedBrokers(servers...), kgo.DefaultProduceTopic(topic), kgo.TransactionalID(topic+"-aborted"), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	ctx := within(t, patience)
	if err := c.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	for range 10 {
		if err := c.ProduceSync(ctx, kgo.StringRecord("aborted")).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	if err := c.EndTransaction(ctx, kgo.TryAbort); err != nil {
		t.Fatal(err)
	}
}

// readCommitted reads a topic until it has found the numbers 0 to n-1 and nothing more arrives, and returns how often each is there.
func readCommitted(t *testing.T, topic string, n int) []int {
	t.Helper()
	c, err := kgo.NewClient(kgo.SeedBrokers(bootstrap(t)...), kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	found, different := make([]int, n), 0
	for deadline := time.Now().Add(2 * patience); ; {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		fetches := c.PollFetches(ctx)
		cancel()
		fetches.EachRecord(func(r *kgo.Record) {
			i, err := strconv.Atoi(string(r.Value))
			if err != nil || i >= n {
				t.Fatalf("read %q, which nobody wrote", r.Value)
			}
			if found[i]++; found[i] == 1 {
				different++
			}
		})
		if different == n && fetches.NumRecords() == 0 {
			return found
		}
		if time.Now().After(deadline) {
			t.Errorf("%d of %d records were copied in %v; %s", different, n, 2*patience, stableOffsets(t, topic))
			return found
		}
	}
}

// stableOffsets describes up to where readers of committed records get.
func stableOffsets(t *testing.T, topic string) string {
	a := admin(t)
	stable, err := a.ListCommittedOffsets(within(t, patience), topic)
	ends, err2 := a.ListEndOffsets(within(t, patience), topic)
	text := fmt.Sprint(err, err2)
	stable.Each(func(o kadm.ListedOffset) {
		end, _ := ends.Lookup(topic, o.Partition)
		text += fmt.Sprintf("; partition %d: stable to %d of %d", o.Partition, o.Offset, end.Offset)
	})
	return text
}

func copyWithFranz(ctx context.Context, t *testing.T, x copying) {
	for ctx.Err() == nil && !t.Failed() {
		franzSession(ctx, t, x)
	}
}

// franzSession copies until ctx ends or End fails, after which the session cannot be used.
func franzSession(ctx context.Context, t *testing.T, x copying) {
	s, err := kgo.NewGroupTransactSession(kgo.SeedBrokers(strings.Split(x.servers, ",")...), kgo.TransactionalID(x.id), kgo.ConsumerGroup(x.group), kgo.ConsumeTopics(x.input),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.RequireStableFetchOffsets(), kgo.DefaultProduceTopic(x.output), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	if err != nil {
		t.Error(err)
		return
	}
	defer s.Close()
	for ctx.Err() == nil {
		fetches := s.PollFetches(ctx)
		if fetches.NumRecords() == 0 {
			continue
		}
		if err := s.Begin(); err != nil {
			t.Errorf("begin: %v", err)
			return
		}
		failed := kgo.AbortingFirstErrPromise(s.Client())
		fetches.EachRecord(func(r *kgo.Record) {
			s.Produce(context.Background(), &kgo.Record{Key: r.Key, Value: r.Value}, failed.Promise())
		})
		err := failed.Err()
		_, endErr := s.End(context.Background(), kgo.TransactionEndTry(err == nil && x.roll(x.aborts) > 0))
		if err != nil || endErr != nil {
			t.Logf("at %s: %v, %v", time.Now().Format(time.TimeOnly), err, endErr)
		}
		if endErr != nil {
			return
		}
	}
}

func copyWithConfluent(ctx context.Context, t *testing.T, x copying) {
	for ctx.Err() == nil {
		if err := copySession(ctx, t, x); err != nil {
			t.Logf("at %s: %s begins again: %v", time.Now().Format(time.TimeOnly), x.id, err)
		}
	}
}

// copySession copies until ctx ends, or until an error after which the library wants a new producer or the consumer's position is lost.
func copySession(ctx context.Context, t *testing.T, x copying) (err error) {
	p, err := kafka.NewProducer(&kafka.ConfigMap{"bootstrap.servers": x.servers, "transactional.id": x.id, "linger.ms": 1})
	if err != nil {
		return err
	}
	defer func() {
		if !errors.Is(err, errBlocked) {
			p.Close()
		}
	}()
	c, err := kafka.NewConsumer(&kafka.ConfigMap{"bootstrap.servers": x.servers, "group.id": x.group, "auto.offset.reset": "earliest", "enable.auto.commit": false,
		"isolation.level": "read_committed"})
	if err != nil {
		return err
	}
	defer c.Close()
	if err := p.InitTransactions(ctx); err != nil {
		return err
	}
	if err := c.Subscribe(x.input, nil); err != nil {
		return err
	}
	go func() {
		for range p.Events() {
		}
	}()
	for ctx.Err() == nil {
		var batch []*kafka.Message
		for wait := 100 * time.Millisecond; len(batch) < 50; wait = time.Millisecond {
			m, err := c.ReadMessage(wait)
			if err != nil {
				break // a timeout, or what the library retries
			}
			batch = append(batch, m)
		}
		if len(batch) == 0 {
			continue
		}
		if err := p.BeginTransaction(); err != nil {
			return err
		}
		for _, m := range batch {
			if err := p.Produce(&kafka.Message{TopicPartition: kafka.TopicPartition{Topic: &x.output, Partition: kafka.PartitionAny}, Key: m.Key, Value: m.Value}, nil); err != nil {
				return err
			}
		}
		if err := endCopy(ctx, p, c, x.roll(x.aborts) == 0); err != nil {
			return err
		}
	}
	return nil
}

// endCopy commits the transaction with the consumer's positions, or aborts it and puts the consumer back.
func endCopy(ctx context.Context, p *kafka.Producer, c *kafka.Consumer, abort bool) error {
	err := errAborted
	if !abort {
		err = commitCopy(p, c)
	}
	if err == nil || errors.Is(err, errBlocked) {
		return err
	}
	if abortErr := retried(func() error { return p.AbortTransaction(context.Background()) }); abortErr != nil {
		return fmt.Errorf("%w, then %w", err, abortErr)
	}
	assigned, assignedErr := c.Assignment()
	if assignedErr != nil {
		return assignedErr
	}
	committed, committedErr := c.Committed(assigned, int(patience.Milliseconds()))
	if committedErr != nil {
		return committedErr
	}
	for _, at := range committed {
		if at.Offset < 0 {
			at.Offset = kafka.OffsetBeginning
		}
		if err := c.Seek(at, 0); err != nil {
			return err
		}
	}
	return nil
}

var errAborted = errors.New("aborted on purpose")

// errBlocked is returned if the library does not return from a call, which it does whatever the timeout if the group's coordinator has left the cluster
// (librdkafka issues 5456 and 5511). The producer is then abandoned: closing it would block too. Its successor fences it.
var errBlocked = errors.New("SendOffsetsToTransaction does not return")

const blockedAfter = 15 * time.Second

func commitCopy(p *kafka.Producer, c *kafka.Consumer) error {
	assigned, err := c.Assignment()
	if err != nil {
		return err
	}
	positions, err := c.Position(assigned)
	if err != nil {
		return err
	}
	positions = slices.DeleteFunc(positions, func(at kafka.TopicPartition) bool { return at.Offset < 0 })
	member, err := c.GetConsumerGroupMetadata()
	if err != nil {
		return err
	}
	sent := make(chan error, 1)
	go func() {
		sent <- retried(func() error { return p.SendOffsetsToTransaction(context.Background(), positions, member) })
	}()
	select {
	case err := <-sent:
		if err != nil {
			return err
		}
	case <-time.After(blockedAfter):
		return errBlocked
	}
	return retried(func() error { return p.CommitTransaction(context.Background()) })
}

// retried repeats a call as long as the library says so.
func retried(call func() error) error {
	for {
		err := call()
		var known kafka.Error
		if !errors.As(err, &known) || !known.IsRetriable() {
			return err
		}
	}
}
