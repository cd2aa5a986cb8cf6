//go:build !old

package clients

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/confluentinc/confluent-kafka-go/v2/kafka"
	"github.com/twmb/franz-go/pkg/kadm"
)

// idle is how long a consumer is left alone where it must wait. A reset would take a fraction of that.
const idle = 3 * time.Second

// reading is a migration whose output is what a consumer delivers.
type reading struct {
	*migration
	mu        sync.Mutex // guards the fields below
	delivered []string
	assigned  int // partitions, in all
}

func newReading(t *testing.T, source *kafkaNode, l library) *reading {
	r := &reading{migration: newMigration(t, source, l)}
	r.results = func(*cluster) ([]string, error) {
		r.mu.Lock()
		defer r.mu.Unlock()
		return slices.Clone(r.delivered), nil
	}
	return r
}

func (r *reading) report(e event) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch e.what {
	case delivered:
		r.delivered = append(r.delivered, strconv.Itoa(e.number))
	case assigned:
		r.assigned++
	}
}

// groupClient is a library in a kind of group, and the library that writes its input.
type groupClient struct {
	member member
	kind   string
	writer library
}

func groupClients(t *testing.T) map[string]groupClient {
	all := map[string]groupClient{"kafka-go classic": {workWithLibrary(t, segmentio), classicKind, segmentio}}
	for name, m := range membersOf(t) {
		writer := franz
		if name == "librdkafka" {
			writer = confluent
		}
		for _, kind := range []string{classicKind, consumerKind} {
			all[name+" "+kind] = groupClient{m, kind, writer}
		}
	}
	return all
}

// workWithLibrary is a member of a classic group that commits after each poll.
func workWithLibrary(t *testing.T, l library) member {
	return func(ctx context.Context, x joining, report func(event)) error {
		c := l.newConsumer(t, (&cluster{servers: x.servers}).seeds(), x.group, x.topic)
		defer c.close()
		for {
			messages, err := c.poll(ctx)
			if err != nil && ctx.Err() != nil {
				return nil
			}
			for _, m := range messages {
				report(delivery([]byte(m.value)))
			}
			if err = errors.Join(err, c.commit(context.WithoutCancel(ctx))); err != nil {
				return err
			}
		}
	}
}

func delivery(value []byte) event {
	n, err := strconv.Atoi(string(value))
	if err != nil {
		n = -1 // nobody wrote that
	}
	return event{what: delivered, number: n}
}

func (r *reading) work(ctx context.Context, g groupClient, servers string) error {
	return g.member(ctx, joining{servers, g.kind, r.group, r.input}, r.report)
}

func (r *reading) join(g groupClient, servers string) (leave func()) {
	return r.start(func(ctx context.Context) error { return r.work(ctx, g, servers) })
}

// awaitMember waits until the group has a member on Chronik, and has had the time to fetch.
func (r *reading) awaitMember() {
	r.await("a member", func() error {
		groups, err := r.chronik.admin.ListGroups(within(r.t, patience))
		if state := groups[r.group].State; err == nil && state != "Stable" {
			err = fmt.Errorf("the group is %q", state)
		}
		return err
	})
	time.Sleep(idle)
}

// catchUpAndPromote lets a consumer on Chronik follow the producers on Kafka, and then moves these. The mirror is paused at first.
func (r *reading) catchUpAndPromote(stop func()) {
	r.write(r.kafka)
	r.do("resume", "--all")
	r.awaitOutput(r.chronik)
	r.write(r.kafka)
	r.do("promote", "--all")
	r.finish(stop)
}

func TestMigrationOfGroups(t *testing.T) {
	source := startKafka(t)
	for order, test := range map[string]func(*reading, groupClient){"after promote": moveGroupLast, "before producers": moveGroupFirst, "ahead": moveGroupAhead} {
		for name, g := range groupClients(t) {
			t.Run(order+"/"+name, func(t *testing.T) {
				t.Parallel()
				test(newReading(t, source, g.writer), g)
			})
		}
	}
}

func moveGroupLast(r *reading, g groupClient) {
	r.move(func(ctx context.Context, c *cluster) error { return r.work(ctx, g, c.servers) }, r.pause)
}

// moveGroupFirst moves the group when its offsets are equal (X9). It waits at the end of the mirror, and keeps running during the cut-over.
func moveGroupFirst(r *reading, g groupClient) {
	r.write(r.kafka)
	leave := r.join(g, r.kafka.servers)
	r.mirror()
	r.write(r.kafka)
	r.awaitOutput(r.kafka)
	leave()
	r.awaitEqualOffsets()
	r.pause()
	leave = r.join(g, r.chronik.servers)
	r.awaitMember()
	r.catchUpAndPromote(leave)
}

// moveGroupAhead gives the group the offsets and leader epochs that it has on Kafka, which are beyond the end of the paused mirror (X3).
func moveGroupAhead(r *reading, g groupClient) {
	r.write(r.kafka)
	leave := r.join(g, r.kafka.servers)
	r.mirror()
	r.getAhead()
	r.awaitOutput(r.kafka)
	leave()
	offsets, err := r.kafka.admin.FetchOffsets(within(r.t, patience), r.group)
	r.must(errors.Join(err, offsets.Error()))
	var byName kadm.Offsets // without Kafka's topic id
	offsets.Each(func(o kadm.OffsetResponse) { byName.AddOffset(o.Topic, o.Partition, o.At, o.LeaderEpoch) })
	r.must(r.chronik.admin.CommitAllOffsets(within(r.t, patience), r.group, byName))
	leave = r.join(g, r.chronik.servers)
	r.awaitMember()
	r.catchUpAndPromote(leave)
}

// getAhead pauses the mirror, and writes to each partition on Kafka.
func (m *migration) getAhead() {
	m.awaitCopy(m.input)
	m.pause()
	time.Sleep(time.Second) // leaders learn of the pause
	m.write(m.kafka)
	there, err := offsetsOf(m.t, m.kafka.admin.ListEndOffsets, m.input)
	m.must(err)
	here, err := offsetsOf(m.t, m.chronik.admin.ListEndOffsets, m.input)
	m.must(err)
	for p := range here {
		if here[p] >= there[p] {
			m.t.Fatalf("the paused copy ends at %v, and Kafka at %v", here, there)
		}
	}
}

// seeker reads without a group until ctx ends. It starts at an offset for each partition, and passes sourceEpoch with each.
type seeker func(ctx context.Context, servers, topic string, offsets []int64, report func(event)) error

// sourceEpoch is the leader epoch of all partitions on a node of Kafka that was never restarted.
const sourceEpoch = 0

func seekers(t *testing.T) map[string]seeker {
	java := func(ctx context.Context, servers, topic string, offsets []int64, report func(event)) error {
		command := program(t, "seeker", servers, topic)
		for p, offset := range offsets {
			command = append(command, fmt.Sprintf("%d:%d:%d", p, offset, sourceEpoch))
		}
		return runProgram(ctx, command, report)
	}
	return map[string]seeker{"java": java, "librdkafka": seekWithConfluent}
}

func seekWithConfluent(ctx context.Context, servers, topic string, offsets []int64, report func(event)) error {
	c, err := kafka.NewConsumer(&kafka.ConfigMap{"bootstrap.servers": servers, "group.id": "unused", "enable.auto.commit": false, "auto.offset.reset": "earliest"})
	if err != nil {
		return err
	}
	defer c.Close()
	var positions []kafka.TopicPartition
	for p, offset := range offsets {
		positions = append(positions, kafka.TopicPartition{Topic: &topic, Partition: int32(p), Offset: kafka.Offset(offset), LeaderEpoch: new(int32(sourceEpoch))})
	}
	if err := c.Assign(positions); err != nil {
		return err
	}
	for p := range offsets {
		report(event{what: assigned, number: p})
	}
	for ctx.Err() == nil {
		switch e := c.Poll(100).(type) {
		case *kafka.Message:
			report(delivery(e.Value))
		case kafka.Error:
			if e.IsFatal() {
				return e
			}
		}
	}
	return nil
}

// seekToSourceEnd starts a consumer on Chronik as if it had read all that Kafka has, and had saved its positions itself. Before
// that, it writes some batches on Chronik.
func (r *reading) seekToSourceEnd(s seeker, batches int) (stop func()) {
	ends, err := offsetsOf(r.t, r.kafka.admin.ListEndOffsets, r.input)
	r.must(err)
	for n := range r.written {
		r.report(event{what: delivered, number: n})
	}
	for range batches {
		r.write(r.chronik)
	}
	stop = r.start(func(ctx context.Context) error { return s(ctx, r.chronik.servers, r.input, ends, r.report) })
	r.await("the consumer", func() error {
		r.mu.Lock()
		defer r.mu.Unlock()
		if r.assigned < migrationPartitions {
			return errors.New("it has not started")
		}
		return nil
	})
	time.Sleep(idle)
	return stop
}

// Consumers seek to positions of Kafka, with its leader epoch (X9).
func TestMigrationOfPositions(t *testing.T) {
	source := startKafka(t)
	for when, test := range map[string]func(*reading, seeker){
		"ahead of the mirror": func(r *reading, s seeker) {
			r.getAhead()
			r.catchUpAndPromote(r.seekToSourceEnd(s, 0))
		},
		"after promote": func(r *reading, s seeker) {
			r.do("promote", "--all")
			r.finish(r.seekToSourceEnd(s, 1))
		},
		// The positions are beyond the cut-over, where Chronik has other records. The consumer must go back to the first of these.
		"after failover": func(r *reading, s seeker) {
			r.getAhead()
			r.do("failover", "--all", "--yes")
			r.finish(r.seekToSourceEnd(s, 3))
		},
	} {
		for name, s := range seekers(t) {
			t.Run(when+"/"+name, func(t *testing.T) {
				t.Parallel()
				r := newReading(t, source, franz)
				r.write(r.kafka)
				r.mirror()
				test(r, s)
			})
		}
	}
}
