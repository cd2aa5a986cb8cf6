package kafkaserver

import (
	"bytes"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

func TestCompressionTypeOfATopic(t *testing.T) {
	s := newStack(t, Limits{})
	c := s.dial(t)
	create := func(name string, settings ...string) {
		topic := controller.NewTopic{Name: name, Partitions: 1, ReplicationFactor: 1}
		for i := 0; i < len(settings); i += 2 {
			topic.Configs = append(topic.Configs, controller.ConfigValue{Name: settings[i], Value: &settings[i+1]})
		}
		if res, err := s.deps.Controller.CreateTopics(t.Context(), []controller.NewTopic{topic}, false); err != nil || res[0].Err != nil {
			t.Fatalf("create %s: %v %+v", name, err, res)
		}
	}
	value := bytes.Repeat([]byte("a line\n"), 1000)
	produce := func(topic string, codec recordbatch.Codec, sequence int32) kmsg.ProduceResponseTopicPartition {
		b := recordbatch.NewBuilder()
		b.SetProducer(5, 0, sequence)
		b.Append(time.Now().UnixMilli()-1000, []byte("k"), value)
		batch, err := b.Build(codec)
		if err != nil {
			t.Fatal(err)
		}
		return c.ask(3, produceRequest(topic, -1, map[int32][]byte{0: batch})).(*kmsg.ProduceResponse).Topics[0].Partitions[0]
	}
	// As in Kafka 4, versions from before zstd get it too.
	stored := func(topic string, offset int64, want recordbatch.Codec) recordbatch.Info {
		t.Helper()
		got := c.ask(4, fetchRequest(topic, 0, map[int32]int64{0: offset})).(*kmsg.FetchResponse).Topics[0].Partitions[0].RecordBatches
		info, err := recordbatch.Validate(got, recordbatch.Limits{Internal: true, Deep: true, DeepCompressed: true})
		if err != nil || info.BaseOffset != offset || info.Codec() != want {
			t.Fatalf("%s at %d has %+v, expected %s: %v", topic, offset, info, want, err)
		}
		for r, err := range recordbatch.Records(got, 0) {
			if err != nil || !bytes.Equal(r.Value, value) {
				t.Fatalf("%s at %d has another value: %v", topic, offset, err)
			}
		}
		return info
	}

	create("zstd", "compression.type", "zstd", "compression.zstd.level", "7", "message.timestamp.type", "LogAppendTime")
	produce("zstd", recordbatch.None, 0)
	stored("zstd", 0, recordbatch.None)
	if err := s.deps.Controller.FinalizeVersion(t.Context(), metadata.EffectiveSettingsVersion, false); err != nil {
		t.Fatal(err)
	}
	if got := s.replica("zstd", 0).Log().Config().Compression.Level; got != 7 {
		t.Errorf("level %d, expected 7", got)
	}
	first, again := produce("zstd", recordbatch.Gzip, 1), produce("zstd", recordbatch.Gzip, 1)
	if first.ErrorCode != 0 || again.ErrorCode != 0 || first.BaseOffset != 1 || again.BaseOffset != 1 {
		t.Errorf("a batch and its retry: %+v, %+v", first, again)
	}
	if info := stored("zstd", 1, recordbatch.Zstd); !info.LogAppendTime() || info.MaxTimestamp != first.LogAppendTime {
		t.Errorf("the batch has the time %d, the response %d", info.MaxTimestamp, first.LogAppendTime)
	}

	create("kept", "compression.type", "producer", "compression.lz4.level", "3")
	produce("kept", recordbatch.Snappy, 0)
	stored("kept", 0, recordbatch.Snappy)

	create("plain", "compression.type", "uncompressed")
	produce("plain", recordbatch.LZ4, 0)
	stored("plain", 0, recordbatch.None)

	create("grows", "compression.type", "uncompressed", "max.message.bytes", "2000")
	create("shrinks", "compression.type", "gzip", "max.message.bytes", "2000")
	for topic, codec := range map[string]recordbatch.Codec{"grows": recordbatch.Gzip, "shrinks": recordbatch.None} {
		if got := produce(topic, codec, 0); got.ErrorCode != kerr.MessageTooLarge.Code || s.replica(topic, 0).Log().End() != 0 {
			t.Errorf("a batch that %s: %+v", topic, got)
		}
	}
	if turns, bytes := s.recompressor.turns.inUse(), s.recompressor.results.inUse(); turns != 0 || bytes != 0 {
		t.Errorf("%d turns and %d bytes were not given back", turns, bytes)
	}
}
