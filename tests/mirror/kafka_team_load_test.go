//go:build kafka

package mirror

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const teamPartitions = 2

// team is an application with a user, a topic, a producer and a group. Any error of its clients fails the test.
type team struct {
	name         string
	transactions bool // it aborts every third
	share        bool // it reads in a share group

	at                         *side // where its clients run, with its login
	stopProducer, stopConsumer func()
	sent                       int // belongs to the running producer

	mu       sync.Mutex
	written  [teamPartitions][]string // acknowledged and committed
	received map[string]int
}

func (m *team) topic() string { return m.name + ".orders" }
func (m *team) group() string { return m.name + ".app" }

// start starts the clients. The group begins late, so that it skips records unless it has a position.
func (m *team) start(at *side) {
	m.at = at
	m.produce()
	m.awaitWrites()
	m.consume()
}

// stop stops the clients, and leaves records that the group has not read.
func (m *team) stop() {
	m.stopConsumer()
	m.awaitWrites()
	m.stopProducer()
}

// drain stops the clients after the group has read everything.
func (m *team) drain() {
	m.at.t.Helper()
	m.stopProducer()
	m.awaitReads()
	m.stopConsumer()
}

func (m *team) produce() {
	var opts []kgo.Opt
	if m.transactions {
		opts = append(opts, kgo.TransactionalID(m.name+".writer"))
	}
	cl := m.at.client(opts...)
	stop := m.at.background(func(ctx context.Context, _ int) {
		ctx, cancel := context.WithTimeout(ctx, patience)
		defer cancel()
		m.at.check("the producer of "+m.name, m.send(ctx, cl))
	})
	m.stopProducer = func() { stop(); cl.Close() }
}

// send writes a record to each partition.
func (m *team) send(ctx context.Context, cl *kgo.Client) error {
	m.sent++
	commit := !m.transactions || m.sent%3 > 0
	var records []*kgo.Record
	for p := range int32(teamPartitions) {
		records = append(records, &kgo.Record{Topic: m.topic(), Partition: p, Value: fmt.Appendf(nil, "%d-%d-%t", p, m.sent, commit)})
	}
	if m.transactions {
		if err := cl.BeginTransaction(); err != nil {
			return err
		}
	}
	err := cl.ProduceSync(ctx, records...).FirstErr()
	if m.transactions {
		err = errors.Join(err, cl.EndTransaction(ctx, kgo.TransactionEndTry(commit && err == nil)))
	}
	if err == nil && commit {
		m.mu.Lock()
		defer m.mu.Unlock()
		for p, r := range records {
			m.written[p] = append(m.written[p], string(r.Value))
		}
	}
	return err
}

func (m *team) consume() {
	at, what := m.at, "the consumer of "+m.name
	opts := []kgo.Opt{kgo.ConsumerGroup(m.group()), kgo.DisableAutoCommit(), kgo.FetchIsolationLevel(kgo.ReadCommitted())}
	if m.share {
		opts = []kgo.Opt{kgo.ShareGroup(m.group()), kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
			for _, r := range results {
				at.check(what, r.Err)
			}
		})}
	}
	cl := at.client(append(opts, kgo.ConsumeTopics(m.topic()), kgo.FetchMaxWait(100*time.Millisecond))...)
	stop := at.background(func(ctx context.Context, _ int) {
		poll, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
		defer cancel()
		fetches := cl.PollFetches(poll)
		fetches.EachError(func(_ string, _ int32, err error) {
			if !errors.Is(err, poll.Err()) {
				at.check(what, err)
			}
		})
		records := fetches.Records()
		if len(records) == 0 {
			return
		}
		m.mu.Lock()
		for _, r := range records {
			m.received[string(r.Value)]++
		}
		m.mu.Unlock()
		if m.share {
			cl.MarkAcks(kgo.AckAccept, records...)
			at.check(what, cl.FlushAcks(ctx))
		} else {
			at.check(what, cl.CommitRecords(ctx, records...))
		}
	})
	m.stopConsumer = func() { stop(); cl.Close() }
}

// values returns what has been written so far.
func (m *team) values() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Concat(m.written[:]...)
}

// awaitWrites waits for enough new records that an aborted transaction is among them.
func (m *team) awaitWrites() {
	m.at.t.Helper()
	want := len(m.values()) + 4*teamPartitions
	m.at.eventually("new records of "+m.name, func() error { return differ(min(len(m.values()), want), want) })
}

// awaitReads waits until the group has received what has been written so far.
func (m *team) awaitReads() {
	m.at.t.Helper()
	missing := m.values()
	m.at.eventually("the group of "+m.name, func() error {
		m.mu.Lock()
		defer m.mu.Unlock()
		missing = slices.DeleteFunc(missing, func(v string) bool { return m.received[v] > 0 })
		return differ(missing, nil)
	})
}

// verify checks a drained team: its topic has exactly the committed records, in order, and its group has received nothing else. Only a
// share group may repeat records (X24), but not from the start.
func (m *team) verify() {
	m.at.t.Helper()
	repeated := 0
	for p, want := range m.written {
		var got []string
		for _, record := range m.at.read(m.topic(), int32(p)) {
			_, value, _ := strings.Cut(record, "=")
			got = append(got, value)
		}
		m.at.check("the records of "+m.name, firstDifference(got, want))
		m.at.check("deliveries of the first record of "+m.name, differ(m.received[want[0]], 1))
		for _, value := range want {
			repeated += m.received[value] - 1
		}
	}
	m.at.check("records that "+m.name+" has received", differ(len(m.received), len(m.values())))
	if !m.share {
		m.at.check("records that "+m.name+" has repeated", differ(repeated, 0))
	}
	m.at.t.Logf("%s: %d records sent, %d committed, %d repeated", m.name, m.sent*teamPartitions, len(m.values()), repeated)
}
