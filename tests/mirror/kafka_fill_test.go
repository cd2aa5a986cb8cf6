//go:build kafka

package mirror

// This file makes Kafka write the logs that the tests copy, and checks that they have the intended shape.

import (
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/testkit/realkafka"
)

// codecs are in the order of their numbers.
var codecs = []kgo.CompressionCodec{kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression()}

func noise(n int) []byte {
	b := make([]byte, n)
	rand.Read(b)
	return b
}

// firstBatches returns the batches of a topic's first partition.
func (s *side) firstBatches(topic string) ([]kmsg.RecordBatch, error) {
	ends, err := s.ends(topic)
	if err != nil {
		return nil, err
	}
	return s.batches(topic, 0, ends[0])
}

// attributes returns the distinct values that some bits of the attributes have in a topic's first partition.
func (s *side) attributes(topic string, bits int16) (values []int16) {
	s.t.Helper()
	batches, err := s.firstBatches(topic)
	s.must(err)
	for _, b := range batches {
		values = append(values, b.Attributes&bits)
	}
	slices.Sort(values)
	return slices.Compact(values)
}

// fillCodecs writes a batch in each codec, with headers, and with null and empty keys and values.
func (s *side) fillCodecs(topic string, settings ...string) {
	s.t.Helper()
	s.createReady(topic, 1, settings...)
	for _, codec := range codecs {
		cl := s.client(kgo.ProducerBatchCompression(codec), kgo.DefaultProduceTopic(topic), kgo.ManualFlushing())
		text, done := []byte(strings.Repeat("compressible ", 100)), kgo.AbortingFirstErrPromise(cl)
		for _, r := range []*kgo.Record{
			{Key: []byte("k"), Value: text, Headers: []kgo.RecordHeader{{Key: "h", Value: []byte{0xff}}, {Key: "h"}}},
			{Key: []byte{}, Value: []byte{}, Timestamp: time.Now().Add(-time.Hour)},
			{},
		} {
			cl.Produce(s.ctx(), r, done.Promise())
		}
		s.must(errors.Join(cl.Flush(s.ctx()), done.Err()))
		cl.Close()
	}
}

// fillTransactions interleaves committed and aborted transactions and plain records in two partitions.
func (s *side) fillTransactions(topic string) {
	s.t.Helper()
	s.createReady(topic, 2)
	aborted := s.begin(topic+"-aborts", topic, 0, "aborted-1")
	committed := s.begin(topic+"-commits", topic, 0, "committed-1")
	s.must(errors.Join(s.write(s.cl, topic, 0, "plain"), s.write(aborted, topic, 1, "aborted-2"), s.write(committed, topic, 1, "committed-2")))
	s.must(aborted.EndTransaction(s.ctx(), kgo.TryAbort))
	s.finish(committed, kgo.TryCommit, topic)
	s.must(aborted.BeginTransaction()) // its commit must not revive what it has aborted
	s.must(s.write(aborted, topic, 0, "committed-3"))
	s.finish(aborted, kgo.TryCommit, topic)
}

// cleanAtOnce are the settings under which Kafka's cleaner removes all that it can.
var cleanAtOnce = []string{"cleanup.policy=compact", "segment.ms=1", "min.cleanable.dirty.ratio=0", "delete.retention.ms=0"}

func (s *side) tombstone(cl *kgo.Client, topic, key string) {
	s.t.Helper()
	s.must(cl.ProduceSync(s.ctx(), &kgo.Record{Topic: topic, Key: []byte(key)}).FirstErr())
}

// clean lets the cleaner pass over a whole partition until its batches pass a check. writer must have written to it.
func (s *side) clean(k *realkafka.Cluster, writer *kgo.Client, topic string, check func([]kmsg.RecordBatch) error) {
	s.t.Helper()
	// The cleaner spares the last segment. Kafka begins a new one before it checks a batch's sequence, so this leaves an empty one.
	s.must(differ[error](s.writeBatch(topic, s.producerID(writer), 1<<20, time.Now().Add(time.Minute), "refused"), kerr.OutOfOrderSequenceNumber))
	s.eventually("clean "+topic, func() error {
		k.Brokers[0].CleanAgain()
		time.Sleep(300 * time.Millisecond)
		batches, err := s.firstBatches(topic)
		return errors.Join(err, check(batches))
	})
}

// shape describes batches: "2/3" has two of its three records left, "marker" is one, and "!" follows a batch with a delete horizon.
func shape(batches []kmsg.RecordBatch) string {
	var words []string
	for _, b := range batches {
		word := fmt.Sprintf("%d/%d", b.NumRecords, b.LastOffsetDelta+1)
		if b.Attributes&controlBit != 0 && b.NumRecords > 0 {
			word = "marker"
		}
		if b.Attributes&deleteHorizonBit != 0 && b.NumRecords > 0 {
			word += "!"
		}
		words = append(words, fmt.Sprintf("%d:%s", b.FirstOffset, word))
	}
	return strings.Join(words, " ")
}

func hasShape(want string) func([]kmsg.RecordBatch) error {
	return func(batches []kmsg.RecordBatch) error { return differ(shape(batches), want) }
}

// stopCleaning keeps both clusters from cleaning a topic, so that its batches can be compared.
func (s *side) stopCleaning(topic string) {
	s.t.Helper()
	s.alter(topic, "min.compaction.lag.ms=86400000", "delete.retention.ms=86400000", "segment.ms=86400000")
}

// fillCleaned leaves a log with missing offsets, a thinned batch, empty batches, a removed and a kept marker, and a kept tombstone.
func (s *side) fillCleaned(k *realkafka.Cluster, topic string) {
	s.t.Helper()
	s.createReady(topic, 1, cleanAtOnce...)
	writer := s.client()
	s.must(s.write(writer, topic, 0, "a"))                          // 0, replaced
	s.must(s.writeBatch(topic, -1, -1, time.Now(), "b", "c", "d"))  // 1 to 3, of which the middle stays
	s.transact(kgo.TryAbort, topic, 0, "aborted")                   // 4 and 5
	s.transact(kgo.TryCommit, topic, 0, "e")                        // 6 and 7
	s.transact(kgo.TryCommit, topic, 0, "f")                        // 8, replaced, and 9
	s.must(s.write(s.client(), topic, 0, "b"))                      // 10, replaced, but the last of its producer
	s.must(s.writeBatch(topic, -1, -1, time.Now(), "a", "b", "f"))  // 11 to 13
	s.tombstone(writer, topic, "d")                                 // 14, removed
	s.must(s.write(writer, topic, 0, "g"))                          // 15
	const middle = "1:1/3 5:0/1 6:1/1 7:marker 9:0/1 10:0/1 11:3/3" // an empty marker stays as the last batch of its producer
	s.clean(k, writer, topic, hasShape(middle+" 15:1/1"))
	s.alter(topic, "delete.retention.ms=86400000")
	s.tombstone(writer, topic, "g")
	s.clean(k, writer, topic, hasShape(middle+" 16:1/1!"))
	s.stopCleaning(topic)
}

// fillCompacted leaves what one pass of the cleaner does: missing offsets, a thinned batch and a tombstone.
func (s *side) fillCompacted(k *realkafka.Cluster, topic string) {
	s.t.Helper()
	s.createReady(topic, 1, cleanAtOnce...)
	s.alter(topic, "delete.retention.ms=86400000")
	writer := s.client()
	s.must(s.writeBatch(topic, -1, -1, time.Now(), "a"))
	s.must(s.writeBatch(topic, -1, -1, time.Now(), "b", "c", "d"))
	s.must(s.writeBatch(topic, -1, -1, time.Now(), "a", "b"))
	s.tombstone(writer, topic, "d")
	s.clean(k, writer, topic, hasShape("1:1/3 4:2/2 6:1/1"))
	s.stopCleaning(topic)
}

// fillEmptyEnd leaves a log that ends in an empty batch.
func (s *side) fillEmptyEnd(k *realkafka.Cluster, topic string) {
	s.t.Helper()
	s.createReady(topic, 1, cleanAtOnce...)
	writer := s.client()
	s.must(s.writeBatch(topic, -1, -1, time.Now(), "a", "b"))
	s.tombstone(writer, topic, "b")
	s.clean(k, writer, topic, hasShape("0:1/2 2:0/1"))
	s.stopCleaning(topic)
}

// consume lets a member of a group read n records and commit. The member stays.
func (s *side) consume(group, topic string, n int, opts ...kgo.Opt) (member *kgo.Client, records []*kgo.Record) {
	s.t.Helper()
	member = s.client(append(opts, kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.DisableAutoCommit(), kgo.FetchIsolationLevel(kgo.ReadCommitted()))...)
	for ctx := s.ctx(); len(records) < n; {
		fetches := member.PollRecords(ctx, n-len(records))
		s.must(fetches.Err())
		records = append(records, fetches.Records()...)
	}
	s.must(member.CommitRecords(s.ctx(), records...))
	return member, records
}

// fillACLs creates ACLs of all kinds.
func (s *side) fillACLs(topic string) {
	s.t.Helper()
	s.grant(allow("User:shop", kadm.OpWrite, kadm.OpDescribe).Topics(topic).TransactionalIDs("shop"))
	s.grant(allow("User:billing", kadm.OpRead).Topics(topic[:3]).Groups("bill").ResourcePatternType(kadm.ACLPatternPrefixed))
	s.grant(kadm.NewACLs().Deny("User:CN=intern,O=Shop").DenyHosts("127.0.0.9").Operations(kadm.OpAll).Topics("*").ResourcePatternType(kadm.ACLPatternLiteral))
	s.grant(allow("User:admin", kadm.OpAlter).Clusters())
}

// newGroupProtocol makes a member join a consumer group (KIP-848) instead of a classic one.
var newGroupProtocol = kgo.ServerSideBalancer()

func (s *side) groupTypes(groups ...string) (types []string) {
	s.t.Helper()
	resp, err := kmsg.NewPtrListGroupsRequest().RequestWith(s.ctx(), s.cl)
	s.must(err)
	for _, name := range groups {
		for _, g := range resp.Groups {
			if g.Group == name {
				types = append(types, strings.ToLower(g.GroupType))
			}
		}
	}
	return types
}
