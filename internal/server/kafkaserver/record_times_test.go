package kafkaserver

import (
	"slices"
	"testing"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/twmb/franz-go/pkg/kerr"
)

func (c *client) recordTimes(topic string, offsets ...int64) *chronikapi.RecordTimesResponse {
	var p chronikapi.RecordTimesPartition
	for _, o := range offsets {
		p.Offsets = append(p.Offsets, chronikapi.RecordTimesOffset{Offset: o})
	}
	asked := chronikapi.RecordTimesTopic{Topic: topic, Partitions: []chronikapi.RecordTimesPartition{p}}
	return c.ask(0, &chronikapi.RecordTimesRequest{Topics: []chronikapi.RecordTimesTopic{asked}}).(*chronikapi.RecordTimesResponse)
}

func (c *client) timesOf(topic string, offsets ...int64) []chronikapi.RecordTime {
	return c.recordTimes(topic, offsets...).Topics[0].Partitions[0].Times
}

// appendTimed commits one compressed batch to partition 0 of the topic t, with a record for each timestamp.
func (s *stack) appendTimed(t *testing.T, size int, timestamps ...int64) {
	t.Helper()
	b := recordbatch.NewBuilder()
	for _, ms := range timestamps {
		b.Append(ms, nil, make([]byte, size))
	}
	batch, err := b.Build(recordbatch.Snappy)
	if err != nil {
		t.Fatal(err)
	}
	r, done := s.replica("t", 0), make(chan error, 1)
	if err := r.AppendInternal(batch, r.LeaderEpoch(), func(err error) { done <- err }); err != nil || <-done != nil {
		t.Fatal("cannot append: ", err)
	}
}

func TestRecordTimes(t *testing.T) {
	s := newStack(t, Limits{})
	s.topic(t, "t", 1)
	s.appendTimed(t, 1, 100, 300, 200)
	s.appendTimed(t, 1, 400)
	if err := s.replica("t", 0).Log().AdvanceStart(1); err != nil {
		t.Fatal(err)
	}
	c := s.dial(t)
	c.introduce("chronik-test")
	at := func(offset, ms int64) chronikapi.RecordTime {
		return chronikapi.RecordTime{Done: true, Offset: offset, TimestampMs: ms}
	}
	none := at(chronikapi.None, 0)
	want := []chronikapi.RecordTime{at(1, 300), at(1, 300), at(2, 200), at(2, 200), at(3, 400), none, none}
	if got := c.timesOf("t", -7, 0, 2, 2, 3, 4, 99); !slices.Equal(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
	wantCode(t, "descending offsets", c.timesOf("t", 2, 1)[0].ErrorCode, kerr.InvalidRequest)
	wantCode(t, "an unknown topic", c.timesOf("never", 0)[0].ErrorCode, kerr.UnknownTopicOrPartition)
	wantCode(t, "too many offsets", c.recordTimes("t", make([]int64, chronikapi.MaxRecordTimes+1)...).ErrorCode, kerr.InvalidRequest)
}

func TestRecordTimesLimitsItsWork(t *testing.T) {
	const size, batches = 4 << 20, 20 // decompressed
	s := newStack(t, Limits{})
	s.topic(t, "t", 1)
	var offsets []int64
	for i := range int64(batches) {
		s.appendTimed(t, size, i)
		offsets = append(offsets, i)
	}
	c := s.dial(t)
	c.introduce("chronik-test")
	times := c.timesOf("t", offsets...)
	done := slices.IndexFunc(times, func(r chronikapi.RecordTime) bool { return !r.Done })
	if done < 1 || done > timesBytes/size {
		t.Fatalf("%d searches are done: %+v", done, times)
	}
	if got := c.timesOf("t", times[done].Offset)[0]; !got.Done || got.TimestampMs != int64(done) {
		t.Errorf("the next request returned %+v", got)
	}
}

func TestRecordTimesNeedsThePermissionToRead(t *testing.T) {
	s := newStackWith(t, Limits{}, secured("User:root"))
	s.fiveRecords(t)
	s.allow(t, metadata.Anonymous, metadata.OpDescribe, metadata.ACLTopic, "t")
	c := s.dial(t)
	c.introduce("chronik-test")
	wantCode(t, "with describe", c.recordTimes("t", 0).Topics[0].ErrorCode, kerr.TopicAuthorizationFailed)
	s.allow(t, metadata.Anonymous, metadata.OpRead, metadata.ACLTopic, "t")
	if got := c.timesOf("t", 0)[0]; !got.Done || got.TimestampMs != 1 {
		t.Errorf("with read: %+v", got)
	}
}

func TestRecordTimesWithoutStoreSkipsNoStoredRecords(t *testing.T) {
	s := newStack(t, Limits{})
	s.offload(t, s.fiveRecords(t))
	c := s.dial(t)
	c.introduce("chronik-test")
	times := c.timesOf("t", 1, 3)
	wantCode(t, "in the store", times[0].ErrorCode, kerr.KafkaStorageError)
	if times[1].ErrorCode != 0 || times[1].Offset != 3 {
		t.Errorf("on disk: %+v", times[1])
	}
}
