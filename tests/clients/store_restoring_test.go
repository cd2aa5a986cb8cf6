//go:build !old

package clients

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/segmentio/kafka-go"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// waiter is a client that is started during a restore.
type waiter struct {
	name    string
	run     func(ctx context.Context, servers string) error
	results func() ([]string, error) // the numbers that it has processed; nil for a producer
}

// restoring is a cluster whose groups are all at the same offsets, in the stored part of a tiered topic.
type restoring struct {
	*site
	offsets []int64
	first   int // the number at these offsets
	waiters []waiter
	acked   atomic.Int64 // records of the producers
}

// A hidden object holds a restore up. Clients that start meanwhile must wait, and then begin exactly at the restored offsets (S17).
func TestStoreLetsClientsWaitForRestore(t *testing.T) {
	r := &restoring{site: newSite(t, `backup_interval = "0"`)}
	r.create(r.chronik, r.input, tiered("1"))
	r.write(r.chronik)
	var err error
	r.offsets, err = offsetsOf(t, r.chronik.admin.ListEndOffsets, r.input)
	r.must(err)
	r.first = r.written
	r.write(r.chronik)
	r.offload()
	r.write(r.chronik)
	r.addMembers()
	r.addReaders()
	consumers := r.waiters
	r.addCopiers()
	saved := r.written
	r.addProducers()
	r.mustBackup("now")

	release := r.holdRestore()
	stop := r.startWaiters()
	r.expectImpatience()
	time.Sleep(3 * idle)
	for _, w := range consumers {
		if got, _ := w.results(); len(got) > 0 { // their results have no error
			t.Errorf("%s has worked during the restore: %q", w.name, got)
		}
	}
	if n := r.acked.Load(); n > 0 {
		t.Errorf("%d records were acknowledged during the restore", n)
	}
	release()

	r.await("the producers", func() error {
		if n := int(r.acked.Load()); n != r.written-saved {
			return fmt.Errorf("%d of %d records are acknowledged", n, r.written-saved)
		}
		return nil
	})
	r.awaitNumbers("the input", 0, func() ([]string, error) { return committedValues(t, r.chronik, r.input) })
	for _, w := range r.waiters {
		if w.results != nil {
			r.awaitNumbers(w.name, r.first, w.results)
		}
	}
	stop()
}

// holdRestore starts a restore into a new cluster while a chunk is missing. release puts it back, and waits for the end of the restore.
func (r *restoring) holdRestore() (release func()) {
	id := r.clusterID()
	r.startEmpty()
	chunks, err := filepath.Glob(filepath.Join(r.store, id, "topics", "*", "*", "*.chunk"))
	if err != nil || len(chunks) == 0 {
		r.t.Fatalf("no chunks: %v", err)
	}
	hidden := filepath.Join(r.dir, "hidden")
	r.must(os.Rename(chunks[0], hidden))
	if _, err := r.backup("restore", "--yes"); err == nil || !strings.Contains(err.Error(), filepath.Base(chunks[0])) {
		r.t.Fatalf("a restore without %s: %v", chunks[0], err)
	}
	return func() {
		r.must(os.Rename(hidden, chunks[0]))
		r.mustBackup("restore", "--yes")
	}
}

// startWaiters returns when each has connected. For that, each gets a bootstrap address of its own.
func (r *restoring) startWaiters() (stop func()) {
	var stops []func()
	var aliases []*alias
	for _, w := range r.waiters {
		a := newAlias(r.t, r.chronik.seeds()[0])
		aliases = append(aliases, a)
		stops = append(stops, r.start(func(ctx context.Context) error {
			if err := w.run(ctx, a.address); err != nil {
				return fmt.Errorf("%s: %w", w.name, err)
			}
			return nil
		}))
	}
	for i, a := range aliases {
		r.await(r.waiters[i].name, func() error {
			if !a.used.Load() {
				return errors.New("it has not connected")
			}
			return nil
		})
	}
	return func() {
		for _, stop := range stops {
			stop()
		}
	}
}

func (r *restoring) commit(group string) {
	var offsets kadm.Offsets
	for p, offset := range r.offsets {
		offsets.AddOffset(r.input, int32(p), offset, 0)
	}
	r.await("the offsets of "+group, func() error { return r.chronik.admin.CommitAllOffsets(within(r.t, patience), group, offsets) })
}

func (r *restoring) setShareStart(group string) {
	client, err := kgo.NewClient(kgo.SeedBrokers(r.chronik.seeds()...))
	r.must(err)
	defer client.Close()
	topic := kmsg.AlterShareGroupOffsetsRequestTopic{Topic: r.input}
	for p, offset := range r.offsets {
		topic.Partitions = append(topic.Partitions, kmsg.AlterShareGroupOffsetsRequestTopicPartition{Partition: int32(p), StartOffset: offset})
	}
	r.await("the offsets of "+group, func() error {
		resp, err := (&kmsg.AlterShareGroupOffsetsRequest{GroupID: group, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{topic}}).RequestWith(within(r.t, patience), client)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.ErrorCode)
	})
}

func (r *restoring) addMembers() {
	for name, m := range membersOf(r.t) {
		for _, kind := range []string{classicKind, consumerKind, shareKind} {
			r.addMember(name, kind, m)
		}
	}
	patient := segmentio
	patient.newConsumer = func(t *testing.T, bootstrap []string, group, topic string) consumer {
		return patientReader{segmentio.newConsumer(t, bootstrap, group, topic)}
	}
	r.addMember("kafka-go", classicKind, workWithLibrary(r.t, patient))
	r.addMember("sarama", classicKind, workWithLibrary(r.t, saramaLibrary))
}

// patientReader calls kafka-go again, which shows the application that the coordinator is loading.
type patientReader struct{ consumer }

func (p patientReader) poll(ctx context.Context) ([]message, error) {
	for {
		if messages, err := p.consumer.poll(ctx); !errors.Is(err, kafka.GroupLoadInProgress) {
			return messages, err
		}
	}
}

func (r *restoring) addMember(library, kind string, m member) {
	group, got, counts := library+"-"+kind, &collector{}, delivered
	if kind == shareKind {
		counts = processed // it releases some records, and gets them again
		r.setShareStart(group)
	} else {
		r.commit(group)
	}
	r.waiters = append(r.waiters, waiter{group, func(ctx context.Context, servers string) error {
		return m(ctx, joining{servers, kind, group, r.input}, got.report)
	}, got.numbers(counts)})
}

// addReaders adds consumers without a group.
func (r *restoring) addReaders() {
	for _, library := range []string{"java", "librdkafka", "franz-go"} {
		read, got := readers(r.t)[library], &collector{}
		r.waiters = append(r.waiters, waiter{library + "-reader", func(ctx context.Context, servers string) error {
			return read(ctx, position{servers, r.input, fromOffset, r.offsets}, got.report)
		}, got.numbers(delivered)})
	}
}

func (r *restoring) addCopiers() {
	all := maps.Clone(goCopiers)
	maps.Copy(all, copiersOf(r.t))
	for library, copyWith := range all {
		name, roll := library+"-transactions", dice(r.t)
		r.create(r.chronik, name, nil)
		r.commit(name)
		r.waiters = append(r.waiters, waiter{name, func(ctx context.Context, servers string) error {
			copyWith(ctx, r.t, copying{servers: servers, input: r.input, output: name, group: name, id: name, aborts: 5, roll: roll})
			return nil
		}, func() ([]string, error) { return committedValues(r.t, r.chronik, name) }})
	}
}

// addProducers gives each of them the next numbers of the input.
func (r *restoring) addProducers() {
	add := func(library string, write func(ctx context.Context, servers string, first, end int) error) {
		first := r.written
		r.written += migrationBatch
		r.waiters = append(r.waiters, waiter{name: library + "-producer", run: func(ctx context.Context, servers string) error {
			return write(ctx, servers, first, first+migrationBatch)
		}})
	}
	add("java", func(ctx context.Context, servers string, first, end int) error {
		return runProgram(ctx, program(r.t, "writer", servers, r.input, strconv.Itoa(first), strconv.Itoa(end)), func(event) { r.acked.Add(1) })
	})
	for _, l := range []library{franz, confluent} {
		add(l.name, func(ctx context.Context, servers string, first, end int) error {
			p := l.newProducer(r.t, []string{servers}, producerOptions{codec: "none", idempotent: true})
			defer p.close()
			var all []message
			for n := first; n < end; n++ {
				all = append(all, message{key: strconv.Itoa(n), value: strconv.Itoa(n)})
			}
			err := p.send(ctx, r.input, all)
			if err == nil {
				r.acked.Add(int64(len(all)))
			}
			return err
		})
	}
}

// expectImpatience checks the producers that give up after a few attempts. What they send must never appear.
func (r *restoring) expectImpatience() {
	for _, l := range []library{saramaLibrary, segmentio} {
		p, began := l.newProducer(r.t, r.chronik.seeds(), producerOptions{codec: "none"}), time.Now()
		err := p.send(within(r.t, patience), r.input, []message{{key: "refused", value: "refused"}})
		if p.close(); err == nil {
			r.t.Errorf("%s has produced during the restore", l.name)
		}
		r.t.Logf("%s gives up after %v: %v", l.name, time.Since(began).Round(time.Millisecond), err)
	}
}
