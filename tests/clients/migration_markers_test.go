//go:build !old

package clients

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/segmentio/kafka-go"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// ownAbort is how kafka-go shows an ABORT marker that a mirror has written. Its value has the coordinator epoch -2.
const ownAbort = "00000000=0000fffffffe"

// kafka-go's Reader knows no transactions: it delivers aborted records and markers, on Kafka too. These tests compare what it gets from both
// clusters, offset by offset, in partition 0. In each, a transaction is open when the mirror is paused.
func TestMigrationShowsKafkaGoTheSameRecords(t *testing.T) {
	source := startKafka(t)
	for name, test := range map[string]func(*markers){
		"promote": func(m *markers) {
			m.end(kgo.TryCommit)
			m.do("resume", "--all")
			m.do("promote", "--all")
			m.expect(0, m.read(m.kafka, 0))
		},
		// The marker that the mirror writes for the open transaction (X5) is below the log start.
		"promote after a purge": func(m *markers) {
			start := m.purge()
			m.do("resume", "--all")
			m.do("promote", "--all")
			m.expect(kafka.FirstOffset, m.read(m.kafka, start))
		},
		// A reader that waits at the end gets that marker, unless the log start has moved before its next fetch.
		"waiting during a purge": func(m *markers) {
			waiting := m.reader(m.chronik, 0)
			end := len(m.readToEnd(m.chronik, waiting))
			start := m.purge()
			m.do("resume", "--all")
			m.awaitCopy(m.input)
			got, want := m.readToEnd(m.chronik, waiting), m.read(m.kafka, start)
			if !slices.Equal(got, want) && !slices.Equal(got, slices.Concat([]string{fmt.Sprint(end, " ", ownAbort)}, want)) {
				m.t.Errorf("it got %q, and from Kafka %q", got, want)
			}
			m.t.Logf("extra records: %d", len(got)-len(want))
		},
		"failover": func(m *markers) {
			want := m.read(m.kafka, 0)
			m.do("failover", "--all", "--yes")
			m.expect(0, append(want, fmt.Sprint(len(want), " ", ownAbort)))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := newMarkers(t, source)
			m.begin()
			m.end(kgo.TryCommit)
			m.begin()
			m.end(kgo.TryAbort)
			m.begin()
			m.mirror()
			m.awaitCopy(m.input)
			m.pause()
			time.Sleep(time.Second) // leaders learn of the pause
			test(m)
		})
	}
}

// markers is a migration with a transactional producer on Kafka.
type markers struct {
	*migration
	producer *kgo.Client
}

func newMarkers(t *testing.T, source *kafkaNode) *markers {
	m := newMigration(t, source, franz)
	p, err := kgo.NewClient(kgo.SeedBrokers(source.address), kgo.DefaultProduceTopic(m.input), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.TransactionalID(m.name), kgo.TransactionTimeout(5*patience))
	m.must(err)
	t.Cleanup(p.Close)
	return &markers{m, p}
}

// begin opens a transaction with one record.
func (m *markers) begin() {
	m.must(m.producer.BeginTransaction())
	m.must(m.producer.ProduceSync(within(m.t, patience), kgo.StringRecord("record")).FirstErr())
}

// end ends the transaction, and waits for its marker.
func (m *markers) end(how kgo.TransactionEndTry) {
	end := m.endOffset(m.kafka)
	m.must(m.producer.EndTransaction(within(m.t, patience), how))
	m.await("the marker", func() error {
		if m.endOffset(m.kafka) == end {
			return fmt.Errorf("the log still ends at %d", end)
		}
		return nil
	})
}

func (m *markers) endOffset(c *cluster) int64 {
	ends, err := offsetsOf(m.t, c.admin.ListEndOffsets, m.input)
	m.must(err)
	return ends[0]
}

// purge commits the open transaction and two more, and deletes all but the last one. It returns Kafka's new log start.
func (m *markers) purge() (start int64) {
	for range 2 {
		m.end(kgo.TryCommit)
		start = m.endOffset(m.kafka)
		m.begin()
	}
	m.end(kgo.TryCommit)
	var below kadm.Offsets
	below.AddOffset(m.input, 0, start, -1)
	deleted, err := m.kafka.admin.DeleteRecords(within(m.t, patience), below)
	m.must(err)
	m.must(deleted.Error())
	return start
}

func (m *markers) reader(c *cluster, from int64) *kafka.Reader {
	r := kafka.NewReader(kafka.ReaderConfig{Brokers: c.seeds(), Topic: m.input, MaxWait: 500 * time.Millisecond})
	m.t.Cleanup(func() { r.Close() })
	m.must(r.SetOffset(from))
	return r
}

func (m *markers) read(c *cluster, from int64) []string { return m.readToEnd(c, m.reader(c, from)) }

// readToEnd returns "OFFSET KEY=VALUE" for each record, in hexadecimal.
func (m *markers) readToEnd(c *cluster, r *kafka.Reader) (all []string) {
	for ctx, end := within(m.t, patience), m.endOffset(c); r.Offset() < end; {
		record, err := r.FetchMessage(ctx)
		m.must(err)
		all = append(all, fmt.Sprintf("%d %x=%x", record.Offset, record.Key, record.Value))
	}
	return all
}

func (m *markers) expect(from int64, want []string) {
	if got := m.read(m.chronik, from); !slices.Equal(got, want) {
		m.t.Errorf("it got %q, want %q", got, want)
	}
}
