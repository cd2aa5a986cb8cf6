//go:build kafka

package mirror

// This file compares two clusters without the product's code, so that a fault cannot hide in both the copy and `mirror verify`.

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Bits in the attributes of a batch.
const (
	codecBits        = 0x07
	appendTimeBit    = 0x08
	controlBit       = 0x20
	deleteHorizonBit = 0x40
)

// extent is the log start offset, last stable offset and high watermark of a partition.
type extent struct{ start, stable, end int64 }

// ends returns the extent of each partition of a topic.
func (s *side) ends(topic string) ([]extent, error) {
	starts, err1 := s.adm.ListStartOffsets(s.ctx(), topic)
	stable, err2 := s.adm.ListCommittedOffsets(s.ctx(), topic)
	ends, err3 := s.adm.ListEndOffsets(s.ctx(), topic)
	var all []extent
	for p := range int32(len(ends[topic])) {
		all = append(all, extent{starts[topic][p].Offset, stable[topic][p].Offset, ends[topic][p].Offset})
	}
	return all, errors.Join(err1, err2, err3, starts.Error(), stable.Error(), ends.Error())
}

// locate returns the leader of a partition, and the id of its topic.
func (s *side) locate(topic string, partition int32) (*kgo.Broker, [16]byte, error) {
	req := kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}
	resp, err := req.RequestWith(s.ctx(), s.cl)
	if err != nil {
		return nil, [16]byte{}, err
	}
	for _, p := range resp.Topics[0].Partitions {
		if p.Partition == partition && p.Leader >= 0 {
			return s.cl.Broker(int(p.Leader)), resp.Topics[0].TopicID, nil
		}
	}
	return nil, [16]byte{}, fmt.Errorf("partition %d of %s has no leader", partition, topic)
}

// fetch reads a partition from one offset to another. It passes each response to see, with the records that a consumer takes from it.
func (s *side) fetch(topic string, partition int32, from, to int64, committed bool, see func(batches []byte, records []*kgo.Record)) error {
	leader, id, err := s.locate(topic, partition)
	if err != nil {
		return err
	}
	for from < to {
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.FetchOffset, p.PartitionMaxBytes = partition, from, 8<<20
		req, options := kmsg.NewPtrFetchRequest(), kgo.ProcessFetchPartitionOpts{Topic: topic, Partition: partition, Offset: from}
		req.Topics = []kmsg.FetchRequestTopic{{Topic: topic, TopicID: id, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
		if committed {
			req.IsolationLevel, options.IsolationLevel = 1, kgo.ReadCommitted()
		}
		resp, err := req.RequestWith(s.ctx(), leader)
		if err != nil {
			return err
		}
		if len(resp.Topics) != 1 {
			return fmt.Errorf("the response is %+v", resp)
		}
		raw := &resp.Topics[0].Partitions[0]
		fetched, next := kgo.ProcessFetchPartition(options, raw, kgo.DefaultDecompressor(), nil)
		if fetched.Err != nil || next <= from {
			return errors.Join(fetched.Err, fmt.Errorf("a consumer of partition %d of %s stays at offset %d of %d", partition, topic, from, to))
		}
		see(raw.RecordBatches, fetched.Records)
		from = next
	}
	return nil
}

// batches returns the batches of a partition.
func (s *side) batches(topic string, partition int32, e extent) (all []kmsg.RecordBatch, err error) {
	err = s.fetch(topic, partition, e.start, e.end, false, func(rest []byte, _ []*kgo.Record) {
		for len(rest) > 0 {
			var b kmsg.RecordBatch
			if b.ReadFrom(rest) != nil { // a partial batch ends the response
				return
			}
			all, rest = append(all, b), rest[12+b.Length:]
		}
	})
	return all, err
}

// writtenByMirror reports whether a batch is an ABORT marker with the coordinator epoch -2.
func writtenByMirror(b *kmsg.RecordBatch) bool {
	var r kmsg.Record
	return b.Attributes&controlBit != 0 && r.ReadFrom(b.Records) == nil && bytes.Equal(r.Key, make([]byte, 4)) &&
		len(r.Value) == 6 && int32(binary.BigEndian.Uint32(r.Value[2:])) == -2
}

// contents describes a topic in lines that a copy must share: its offsets, every byte but the leader epoch of the batches that have
// records (X2, X4), and the records that read_committed consumers get.
func (s *side) contents(topic string) (lines []string, err error) {
	ends, err := s.ends(topic)
	if err != nil {
		return nil, err
	}
	for p, e := range ends {
		lines = append(lines, fmt.Sprintf("partition %d: %+v", p, e))
		batches, err := s.batches(topic, int32(p), e)
		if err != nil {
			return nil, err
		}
		for _, b := range batches {
			if b.PartitionLeaderEpoch = 0; b.NumRecords > 0 && !writtenByMirror(&b) {
				lines = append(lines, fmt.Sprintf("partition %d: batch %d+%d %x", p, b.FirstOffset, b.LastOffsetDelta, sha256.Sum256(b.AppendTo(nil))))
			}
		}
		if err = s.fetch(topic, int32(p), e.start, e.stable, true, func(_ []byte, records []*kgo.Record) {
			for _, r := range records {
				lines = append(lines, fmt.Sprintf("partition %d: record %d %q %x (null: %t) %q at %d (type %d)", p, r.Offset, r.Key, sha256.Sum256(r.Value),
					r.Value == nil, r.Headers, r.Timestamp.UnixMilli(), r.Attrs.TimestampType()))
			}
		}); err != nil {
			return nil, err
		}
	}
	return lines, nil
}

func (s *side) mustContents(topic string) (lines []string) {
	s.t.Helper()
	s.eventually("read "+topic, func() (err error) { lines, err = s.contents(topic); return err })
	return lines
}

// firstDifference returns an error that shows where two lists begin to differ.
func firstDifference(got, want []string) error {
	for i := range max(len(got), len(want)) {
		if i >= len(got) || i >= len(want) || got[i] != want[i] {
			return fmt.Errorf("line %d: got %q, want %q", i, got[i:min(i+2, len(got))], want[i:min(i+2, len(want))])
		}
	}
	return nil
}

// awaitCopy waits until topics have the same offsets as on an idle source. Their contents must then be equal.
func (s *side) awaitCopy(source *side, topics ...string) {
	s.t.Helper()
	for _, topic := range topics {
		s.eventually("the offsets of "+topic, func() error {
			got, err1 := s.ends(topic)
			want, err2 := source.ends(topic)
			return errors.Join(err1, err2, differ(got, want))
		})
		s.check("the copy of "+topic, firstDifference(s.mustContents(topic), source.mustContents(topic)))
	}
}

// offsets describes the offsets of a group, without their leader epochs, which are returned separately.
func (s *side) offsets(group string) (lines []string, epochs []int32, err error) {
	all, err := s.adm.FetchOffsets(s.ctx(), group)
	for _, o := range all.Sorted() {
		lines, epochs = append(lines, fmt.Sprintf("group %s: %s-%d at %d %q", group, o.Topic, o.Partition, o.At, o.Metadata)), append(epochs, o.LeaderEpoch)
	}
	return lines, epochs, errors.Join(err, all.Error())
}

// hasOffsets returns an error unless groups have the source's offsets, and none of its leader epochs (X10).
func (s *side) hasOffsets(source *side, groups ...string) (err error) {
	for _, group := range groups {
		want, _, err1 := source.offsets(group)
		got, epochs, err2 := s.offsets(group)
		err = errors.Join(err, err1, err2, firstDifference(got, want), differ(slices.Compact(epochs), []int32{-1}))
	}
	return err
}

func (s *side) awaitOffsets(source *side, groups ...string) {
	s.t.Helper()
	s.eventually("group offsets", func() error { return s.hasOffsets(source, groups...) })
}

// acls describes all ACLs; none if there is no authorizer.
func (s *side) acls() (lines []string) {
	s.t.Helper()
	req := kmsg.DescribeACLsRequest{ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny}
	resp, err := req.RequestWith(s.ctx(), s.cl)
	s.must(err)
	if resp.ErrorCode != kerr.SecurityDisabled.Code {
		s.must(kerr.ErrorForCode(resp.ErrorCode))
	}
	for _, r := range resp.Resources {
		for _, a := range r.ACLs {
			lines = append(lines, fmt.Sprintln(r.ResourceType, r.ResourcePatternType, r.ResourceName, a.PermissionType, a.Principal, a.Host, a.Operation))
		}
	}
	slices.Sort(lines)
	return lines
}

// awaitACLs waits until this cluster has the source's ACLs, except those on the cluster (X11).
func (s *side) awaitACLs(source *side) {
	s.t.Helper()
	want := slices.DeleteFunc(source.acls(), func(line string) bool { return strings.HasPrefix(line, "CLUSTER") })
	s.eventually("ACLs", func() error { return firstDifference(s.acls(), want) })
}

// state describes all that clients can change: topics, internal ones too, their offsets and settings, groups, and ACLs.
func (s *side) state() []string {
	s.t.Helper()
	lines := s.acls()
	topics, err := s.adm.ListTopicsWithInternal(s.ctx())
	s.must(err)
	for _, topic := range topics.Names() {
		if topic == "__chronik_metadata" {
			continue
		}
		ends, err := s.ends(topic)
		s.must(err)
		lines = append(lines, fmt.Sprintf("topic %s %s: %+v", topic, topics[topic].ID, ends))
		settings, err := s.adm.DescribeTopicConfigs(s.ctx(), topic)
		s.must(err)
		for _, c := range settings[0].Configs {
			lines = append(lines, fmt.Sprintf("topic %s: %s=%s", topic, c.Key, c.MaybeValue()))
		}
	}
	groups, err := s.adm.ListGroups(s.ctx())
	s.must(err)
	for name, g := range groups {
		lines = append(lines, "group "+name+" is "+g.State)
		if g.ProtocolType != "share" {
			offsets, _, err := s.offsets(name)
			s.must(err)
			lines = append(lines, offsets...)
		}
	}
	slices.Sort(lines)
	return lines
}

// watch notes the state of a cluster. The result checks that it is still the same.
func (s *side) watch() (unchanged func()) {
	s.t.Helper()
	before := s.state()
	return func() {
		s.t.Helper()
		s.check("the cluster has changed", firstDifference(connect(s.t, s.seeds, s.opts...).state(), before)) // a client caches metadata
	}
}

// checkSettings compares the effective settings that both clusters know, except those that stay local (X11).
func (s *side) checkSettings(source *side, topic string) {
	s.t.Helper()
	values := func(of *side) map[string]string {
		described, err := of.adm.DescribeTopicConfigs(s.ctx(), topic)
		s.must(err)
		return settingsOf(described[0])
	}
	here, compared := values(s), 0
	for name, want := range values(source) {
		local := slices.ContainsFunc([]string{"min.insync.", "unclean.", "remote.", "local.", "leader.", "follower.", "message.format."},
			func(prefix string) bool { return strings.HasPrefix(name, prefix) })
		if got, known := here[name]; known && !local {
			s.check(name+" of "+topic, differ(got, want))
			compared++
		}
	}
	if compared < 10 {
		s.t.Errorf("only %d settings of %s were compared", compared, topic)
	}
}

func settingsOf(r kadm.ResourceConfig) map[string]string {
	values := map[string]string{}
	for _, c := range r.Configs {
		values[c.Key] = c.MaybeValue()
	}
	return values
}
