//go:build !old

package clients

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// writeTransactions writes rounds of an aborted and a committed transaction with one producer. A client that gets a wrong list of aborted
// transactions therefore shows aborted records, or drops committed ones (S4).
func (s *site) writeTransactions(rounds int) {
	c, err := kgo.NewClient(kgo.SeedBrokers(s.chronik.seeds()...), kgo.DefaultProduceTopic(s.input), kgo.TransactionalID(s.name),
		kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
	s.must(err)
	defer c.Close()
	padding := []kgo.RecordHeader{{Key: "h", Value: make([]byte, 20_000)}} // so that a partition needs several fetches
	for i := range 2 * rounds {
		commit := i%2 == 1
		var records []*kgo.Record
		for range migrationBatch {
			value := "aborted"
			if commit {
				value = strconv.Itoa(s.written)
				s.written++
			}
			records = append(records, &kgo.Record{Value: []byte(value), Headers: padding})
		}
		s.must(c.BeginTransaction())
		s.must(c.ProduceSync(within(s.t, patience), records...).FirstErr())
		s.must(c.EndTransaction(within(s.t, patience), kgo.TransactionEndTry(commit)))
	}
	s.await("the last markers", func() error {
		stable, err := offsetsOf(s.t, s.chronik.admin.ListCommittedOffsets, s.input)
		ends, err2 := offsetsOf(s.t, s.chronik.admin.ListEndOffsets, s.input)
		if err = errors.Join(err, err2); err == nil && !slices.Equal(stable, ends) {
			err = fmt.Errorf("it is stable to %v of %v", stable, ends)
		}
		return err
	})
}

// startReaders starts each library at a position, and returns when all are about to seek.
func (s *site) startReaders(how string, values []int64) (all map[string]*collector, stop func()) {
	all = map[string]*collector{}
	var stops []func()
	for library, read := range readers(s.t) {
		name, got := library+" from "+how, &collector{}
		all[name] = got
		stops = append(stops, s.start(func(ctx context.Context) error {
			if err := read(ctx, position{s.chronik.servers, s.input, how, values}, got.report); err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
			return nil
		}))
	}
	for name, got := range all {
		s.await(name, func() error {
			if len(got.all(assigned)) == 0 {
				return errors.New("it has not started")
			}
			return nil
		})
	}
	return all, func() {
		for _, stop := range stops {
			stop()
		}
	}
}

// Each library reads a topic whose older records are only in the store. Those that begin in the middle do so while the store is away, where a
// reset to either end would show (S13).
func TestStoreServesTieredTopics(t *testing.T) {
	s := newSite(t, `backup_interval = "0"`)
	s.create(s.chronik, s.input, tiered("1"))
	s.writeTransactions(3)
	offsets, err := offsetsOf(t, s.chronik.admin.ListEndOffsets, s.input)
	s.must(err)
	middle, times := s.written, slices.Repeat([]int64{time.Now().UnixMilli()}, migrationPartitions)
	s.writeTransactions(6)
	s.offload()
	s.writeTransactions(1)

	s.must(os.Rename(s.store, s.store+"-away"))
	byOffset, stopByOffset := s.startReaders(fromOffset, offsets)
	byTime, stopByTime := s.startReaders(fromTime, times)
	s.awaitLog("cannot read from the store")
	s.write(s.chronik)
	time.Sleep(5 * idle) // longer than a search waits for the store
	s.must(os.Rename(s.store+"-away", s.store))
	for _, all := range []map[string]*collector{byOffset, byTime} {
		for name, got := range all {
			s.awaitNumbers(name, middle, got.numbers(delivered))
			t.Logf("%s: the application saw %d errors", name, len(got.all(failed)))
		}
	}
	stopByOffset()
	stopByTime()

	all, stop := s.startReaders(fromBeginning, make([]int64, migrationPartitions))
	for name, got := range all {
		s.awaitNumbers(name, 0, got.numbers(delivered))
	}
	stop()
}

// tool runs one of Kafka's tools, and returns all that it printed.
func (s *site) tool(class string, args ...string) (string, error) {
	command := program(s.t, "tools", slices.Concat([]string{"org.apache.kafka.tools." + class, "--bootstrap-server", s.chronik.servers}, args)...)
	out, err := exec.CommandContext(within(s.t, 3*patience), command[0], command[1:]...).CombinedOutput()
	return string(out), err
}

// configure runs kafka-configs, which must succeed, or else be refused with a text.
func (s *site) configure(settings, refusal string) {
	s.t.Helper()
	out, err := s.tool("ConfigCommand", "--alter", "--entity-type", "topics", "--entity-name", s.input, "--add-config", settings)
	if (err == nil) != (refusal == "") || !strings.Contains(out, refusal) {
		s.t.Fatalf("kafka-configs %s: %v\n%s", settings, err, out)
	}
}

// expectOffsets runs kafka-get-offsets, which must print the offsets plus a number.
func (s *site) expectOffsets(which string, offsets []int64, plus int64) {
	s.t.Helper()
	want := ""
	for p, offset := range offsets {
		want += fmt.Sprintf("%s:%d:%d\n", s.input, p, offset+plus)
	}
	if out, err := s.tool("GetOffsetShell", "--topic", s.input, "--time", which); err != nil || out != want {
		s.t.Errorf("kafka-get-offsets --time %s: %v\n%swant\n%s", which, err, out, want)
	}
}

func TestStoreWorksWithKafkasTools(t *testing.T) {
	s := newSite(t, `backup_interval = "0"`)
	s.create(s.chronik, s.input, nil)
	s.configure("remote.storage.enable=true,local.retention.ms=1", "")
	s.write(s.chronik)
	s.write(s.chronik)
	local := s.offload()
	s.write(s.chronik)
	s.mustBackup("now") // now the stored end is above the local start
	stored, err := offsetsOf(t, s.chronik.admin.ListEndOffsets, s.input)
	s.must(err)
	s.write(s.chronik)
	s.expectOffsets("earliest-local", local, 0)
	s.expectOffsets("latest-tiered", stored, -1)
	s.expectOffsets("earliest-pending-upload", stored, 0)

	plan := filepath.Join(s.dir, "delete.json")
	s.must(os.WriteFile(plan, fmt.Appendf(nil, `{"version":1,"partitions":[{"topic":%q,"partition":0,"offset":3}]}`, s.input), 0o600))
	if out, err := s.tool("DeleteRecordsCommand", "--offset-json-file", plan); err != nil || !strings.Contains(out, "low_watermark: 3") {
		t.Errorf("kafka-delete-records: %v\n%s", err, out)
	}
	s.expectOffsets("earliest", []int64{3, 0, 0}, 0)

	// KIP-950: a topic stops uploading and stays readable, or gives up what only the store has.
	s.configure("remote.log.copy.disable=true", "local.retention")
	s.configure("remote.log.copy.disable=true,local.retention.ms=-2", "")
	if values, err := committedValues(t, s.chronik, s.input); err != nil || len(values) != s.written-3 {
		t.Errorf("a frozen topic has %d of %d records: %v", len(values), s.written-3, err)
	}
	s.configure("remote.storage.enable=false", "remote.log.delete.on.disable")
	s.configure("remote.storage.enable=false,remote.log.delete.on.disable=true", "")
	s.await("the log start", func() error {
		starts, err := offsetsOf(t, s.chronik.admin.ListStartOffsets, s.input)
		if err == nil && !slices.Equal(starts, local) {
			err = fmt.Errorf("it is %v, and the disks begin at %v", starts, local)
		}
		return err
	})
}
