//go:build !old

package clients

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/IBM/sarama"
	librdkafka "github.com/confluentinc/confluent-kafka-go/v2/kafka"
	kafkago "github.com/segmentio/kafka-go"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Where a reader begins.
const (
	fromBeginning = "beginning"
	fromOffset    = "offset"
	fromTime      = "time"
)

// failed is the event for an error that a library shows to the application, which then tries again.
const failed = "failed"

// position says where to read. values has an offset or a time in milliseconds for each partition.
type position struct {
	servers, topic, how string
	values              []int64
}

func (p position) seeds() []string { return strings.Split(p.servers, ",") }

// seekingReader reads committed records without a group until ctx ends. It reports assigned when it is about to seek, and then delivered and failed.
// Where the library allows it, an offset out of range ends it.
type seekingReader func(ctx context.Context, at position, report func(event)) error

func readers(t *testing.T) map[string]seekingReader {
	all := map[string]seekingReader{"franz-go": readWithFranz, "librdkafka": readWithConfluent, "sarama": perPartition(readWithSarama), "kafka-go": perPartition(readWithKafkaGo)}
	for _, name := range []string{"java", "kafka-python"} {
		all[name] = func(ctx context.Context, at position, report func(event)) error {
			command := program(t, name, at.servers, at.topic, at.how)
			for _, value := range at.values {
				command = append(command, strconv.FormatInt(value, 10))
			}
			return runProgram(ctx, command, report)
		}
	}
	return all
}

// insist repeats a call until it succeeds or ctx ends.
func insist(ctx context.Context, report func(event), call func() error) {
	for call() != nil && ctx.Err() == nil {
		report(event{what: failed})
		time.Sleep(500 * time.Millisecond)
	}
}

func perPartition(read func(ctx context.Context, at position, partition int, report func(event)) error) seekingReader {
	return func(ctx context.Context, at position, report func(event)) error {
		report(event{what: assigned})
		errs := make([]error, len(at.values))
		var running sync.WaitGroup
		for p := range errs {
			running.Go(func() { errs[p] = read(ctx, at, p, report) })
		}
		running.Wait()
		return errors.Join(errs...)
	}
}

func readWithFranz(ctx context.Context, at position, report func(event)) error {
	starts := map[int32]kgo.Offset{}
	for p, value := range at.values {
		starts[int32(p)] = map[string]kgo.Offset{fromBeginning: kgo.NewOffset().AtStart(), fromOffset: kgo.NewOffset().At(value), fromTime: kgo.NewOffset().AfterMilli(value)}[at.how]
	}
	c, err := kgo.NewClient(kgo.SeedBrokers(at.seeds()...), kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{at.topic: starts}),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.ConsumeResetOffset(kgo.NoResetOffset()))
	if err != nil {
		return err
	}
	defer c.Close()
	report(event{what: assigned})
	for {
		fetches := c.PollFetches(ctx)
		if ctx.Err() != nil {
			return nil
		}
		if err := fetches.Err(); err != nil {
			return err
		}
		fetches.EachRecord(func(r *kgo.Record) { report(delivery(r.Value)) })
	}
}

func readWithConfluent(ctx context.Context, at position, report func(event)) error {
	c, err := librdkafka.NewConsumer(&librdkafka.ConfigMap{"bootstrap.servers": at.servers, "group.id": "unused", "enable.auto.commit": false, "auto.offset.reset": "error"})
	if err != nil {
		return err
	}
	defer c.Close()
	var starts []librdkafka.TopicPartition
	for p, value := range at.values {
		if at.how == fromBeginning {
			value = int64(librdkafka.OffsetBeginning)
		}
		starts = append(starts, librdkafka.TopicPartition{Topic: &at.topic, Partition: int32(p), Offset: librdkafka.Offset(value)})
	}
	if report(event{what: assigned}); at.how == fromTime {
		insist(ctx, report, func() error {
			found, err := c.OffsetsForTimes(starts, int(patience.Milliseconds()))
			for _, p := range found {
				err = errors.Join(err, p.Error)
			}
			if err == nil {
				starts = found
			}
			return err
		})
	}
	if err := c.Assign(starts); err != nil {
		return err
	}
	for ctx.Err() == nil {
		switch e := c.Poll(100).(type) {
		case *librdkafka.Message:
			report(delivery(e.Value))
		case librdkafka.Error:
			return e
		}
	}
	return nil
}

func readWithSarama(ctx context.Context, at position, partition int, report func(event)) error {
	config := sarama.NewConfig()
	config.Consumer.IsolationLevel, config.Consumer.Return.Errors = sarama.ReadCommitted, true
	client, err := sarama.NewClient(at.seeds(), config)
	if err != nil {
		return err
	}
	defer client.Close()
	offset := at.values[partition]
	switch at.how {
	case fromBeginning:
		offset = sarama.OffsetOldest
	case fromTime:
		insist(ctx, report, func() (err error) {
			offset, err = client.GetOffset(at.topic, int32(partition), at.values[partition])
			return err
		})
	}
	consumer, err := sarama.NewConsumerFromClient(client)
	if err != nil {
		return err
	}
	c, err := consumer.ConsumePartition(at.topic, int32(partition), offset)
	if err != nil {
		return err
	}
	defer c.Close()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-c.Errors():
			report(event{what: failed})
		case m, ok := <-c.Messages():
			if !ok {
				return errors.New("sarama has given the partition up")
			}
			report(delivery(m.Value))
		}
	}
}

func readWithKafkaGo(ctx context.Context, at position, partition int, report func(event)) error {
	r := kafkago.NewReader(kafkago.ReaderConfig{Brokers: at.seeds(), Topic: at.topic, Partition: partition, IsolationLevel: kafkago.ReadCommitted, MaxWait: time.Second})
	defer r.Close()
	switch at.how {
	case fromOffset:
		if err := r.SetOffset(at.values[partition]); err != nil {
			return err
		}
	case fromTime:
		insist(ctx, report, func() error { return r.SetOffsetAt(ctx, time.UnixMilli(at.values[partition])) })
	}
	for {
		switch m, err := r.FetchMessage(ctx); {
		case ctx.Err() != nil:
			return nil
		case errors.Is(err, kafkago.KafkaStorageError):
			report(event{what: failed})
		case err != nil:
			return fmt.Errorf("partition %d: %w", partition, err)
		case delivery(m.Value).number >= 0: // it also delivers markers and aborted records
			report(delivery(m.Value))
		}
	}
}
