//go:build !old

package clients

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

// application works on a cluster until ctx ends.
type application func(ctx context.Context, c *cluster) error

// move runs an application on Kafka, stops it, promotes its topics and runs it on Chronik. On the way, pause is called while input flows. It
// pauses the mirror, which is resumed after the application has gone further.
func (m *migration) move(app application, pause func()) {
	m.write(m.kafka)
	stop := m.start(func(ctx context.Context) error { return app(ctx, m.kafka) })
	m.awaitOutput(m.kafka)
	m.mirror()
	stopWriting := m.keepWriting(m.kafka)
	pause()
	stopWriting()
	m.write(m.kafka)
	m.awaitOutput(m.kafka)
	m.do("resume", "--all")
	m.write(m.kafka)
	m.awaitOutput(m.kafka)
	stop()
	m.write(m.kafka) // so the application's position is not the end
	m.do("promote", "--all")
	m.finish(m.start(func(ctx context.Context) error { return app(ctx, m.chronik) }))
}

func (m *migration) pause() { m.do("pause", "--all") }

// program returns the command of an application in the file CHRONIK_APPLICATIONS.
func program(t *testing.T, name string, args ...string) []string {
	return slices.Concat(programsIn(t, "CHRONIK_APPLICATIONS")[name], args)
}

// Clients that copy a topic in transactions, and abort some, continue with the same group and transactional id.
func TestMigrationOfCopiers(t *testing.T) {
	source := startKafka(t)
	all := maps.Clone(goCopiers)
	maps.Copy(all, copiersOf(t))
	for name, copyWith := range all {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m, roll := newMigration(t, source, franz), dice(t)
			writeAborted(t, m.kafka.seeds(), m.input)
			m.move(func(ctx context.Context, c *cluster) error {
				copyWith(ctx, t, copying{servers: c.servers, input: m.input, output: m.output, group: m.group, id: m.name, aborts: 5, roll: roll})
				return nil
			}, m.pause)
		})
	}
}

func TestMigrationOfFrameworks(t *testing.T) {
	source := startKafka(t)
	for name, test := range map[string]func(*migration){
		"streams with its state":       func(m *migration) { moveStreams(m, "classic", true) },
		"streams without its state":    func(m *migration) { moveStreams(m, "classic", false) },
		"streams from a streams group": func(m *migration) { moveStreams(m, "streams", true) },
		"connect":                      moveConnect,
		"flink":                        moveFlink,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := newMigration(t, source, franz)
			writeAborted(t, m.kafka.seeds(), m.input)
			test(m)
		})
	}
}

func moveConnect(m *migration) {
	dir := m.t.TempDir()
	m.move(func(ctx context.Context, c *cluster) error {
		return runProgram(ctx, program(m.t, "connect", c.servers, m.input, m.output, m.group, dir), func(event) {})
	}, m.pause)
}

// moveFlink gives the sink another uid on Chronik, which does not know the transactions in the savepoint (X6).
func moveFlink(m *migration) {
	dir := m.t.TempDir()
	m.move(func(ctx context.Context, c *cluster) error {
		return runProgram(ctx, program(m.t, "flink", c.servers, m.input, m.output, m.name, dir, "sink-"+c.servers), func(event) {})
	}, m.pause)
}

// counter is StreamsCounter.java.
type counter struct {
	*migration
	restored atomic.Int64 // records of the changelog
}

const remainders = 12 // as in StreamsCounter.java

func (s *counter) repartitionTopic() string { return s.group + "-remainders-repartition" }

func (s *counter) run(ctx context.Context, c *cluster, stateDir, protocol string) error {
	return runProgram(ctx, program(s.t, "streams", c.servers, s.input, s.output, s.group, stateDir, protocol), func(e event) { s.restored.Add(int64(e.number)) })
}

// moveStreams uses a group protocol on Kafka, and the classic one on Chronik.
func moveStreams(m *migration, protocol string, keepState bool) {
	s, dir := &counter{migration: m}, m.t.TempDir()
	m.move(func(ctx context.Context, c *cluster) error {
		if c == m.kafka {
			return s.run(ctx, c, dir, protocol)
		}
		if !keepState {
			if err := os.RemoveAll(dir); err != nil {
				return err
			}
		}
		return s.run(ctx, c, dir, "classic")
	}, s.pauseUntilPurged)
	if n := s.restored.Load(); (n == 0) != keepState {
		m.t.Errorf("it has restored %d records of its changelog", n)
	}
	s.checkCounts()
}

// checkCounts checks the state: each remainder must have been counted 1, 2, 3 and so on.
func (s *counter) checkCounts() {
	records, err := committedRecords(s.t, s.chronik, s.output)
	s.must(err)
	var numbers []string // the one that each count stands for
	for _, r := range records {
		var remainder, count int
		_, err := fmt.Sscanf(string(r.Key), "%d:%d", &remainder, &count)
		s.must(err)
		numbers = append(numbers, strconv.Itoa((count-1)*remainders+remainder))
	}
	if err := compareNumbers(numbers, s.written).err(); err != nil {
		s.t.Errorf("the counts are wrong: %v", err)
	}
}

// pauseUntilPurged pauses the mirror in a transaction of the repartition topic, and waits until Streams has deleted records on Kafka that were
// never copied, including that transaction's marker (X5).
func (s *counter) pauseUntilPurged() {
	topic := s.repartitionTopic()
	var ends []int64
	s.await("a pause in a transaction", func() (err error) {
		s.pause()
		time.Sleep(time.Second) // leaders learn of the pause, and commit what they have
		var stable []int64
		stable, err = offsetsOf(s.t, s.chronik.admin.ListCommittedOffsets, topic)
		s.must(err)
		ends, err = offsetsOf(s.t, s.chronik.admin.ListEndOffsets, topic)
		s.must(err)
		if slices.Equal(stable, ends) {
			s.do("resume", "--all")
			time.Sleep(time.Second)
			return errors.New("none was open")
		}
		return nil
	})
	s.await("the purge", func() error {
		starts, err := offsetsOf(s.t, s.kafka.admin.ListStartOffsets, topic)
		for p, start := range starts {
			if start <= ends[p]+migrationBatch {
				return fmt.Errorf("it starts at %v on Kafka, and the copy ends at %v", starts, ends)
			}
		}
		return err
	})
}

// The mirror falls behind while Streams goes on, commits its offsets and purges its repartition topic. Then Kafka is lost. After the failover,
// Streams must process the input again whose output was not copied (X5, X10). It may repeat some.
func TestMigrationByFailover(t *testing.T) {
	source := startKafka(t)
	m := newMigration(t, source, franz)
	s := &counter{migration: m}
	runOn := func(c *cluster) func() {
		dir := t.TempDir()
		return m.start(func(ctx context.Context) error { return s.run(ctx, c, dir, "classic") })
	}
	m.write(m.kafka)
	stop := runOn(m.kafka)
	m.awaitOutput(m.kafka)
	m.mirror()
	m.awaitEqualOffsets()
	stop()
	for range 200 {
		m.write(m.kafka)
	}
	m.awaitCopy(m.input)
	throttleMirrors(m)
	stop = runOn(m.kafka)
	m.awaitOutput(m.kafka)
	time.Sleep(11 * time.Second) // two rounds could copy the offsets
	stop()
	source.kill()
	m.do("failover", "--all", "--yes")
	lost, err := m.judge(m.chronik)
	if m.must(err); len(lost.missing) == 0 {
		t.Fatal("the mirror was not behind")
	}
	t.Logf("the output of %d records was not copied", len(lost.missing))
	m.mayRepeat = true
	m.finish(runOn(m.chronik))
}

// throttleMirrors gives mirrors a small quota for fetches from Kafka. Their other requests remain fast.
func throttleMirrors(m *migration) {
	id := "chronik-mirror"
	results, err := m.kafka.admin.AlterClientQuotas(within(m.t, patience), []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "client-id", Name: &id}}, Ops: []kadm.AlterClientQuotaOp{{Key: "consumer_byte_rate", Value: 4096}}}})
	m.must(err)
	m.must(results[0].Err)
}
