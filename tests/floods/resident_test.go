//go:build deploy

package floods

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	residentTopic = "orders"
	// roundWithin is generous: the test is about being served at all.
	roundWithin = 90 * time.Second
)

// residentRound is one life of an application that was there before the flood: it starts, writes a record
// in a transaction, reads it in its group, commits, and ends.
func residentRound(address string, round int) error {
	ctx, cancel := context.WithTimeout(context.Background(), roundWithin)
	defer cancel()
	client, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.ClientID("billing"),
		kgo.TransactionalID("billing"), kgo.DefaultProduceTopic(residentTopic),
		kgo.ConsumerGroup("billing"), kgo.ConsumeTopics(residentTopic), kgo.DisableAutoCommit(),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(200*time.Millisecond))
	if err != nil {
		return err
	}
	defer client.Close()
	value := fmt.Sprint(round)
	if err := client.BeginTransaction(); err != nil {
		return fmt.Errorf("begin a transaction: %w", err)
	}
	if err := client.ProduceSync(ctx, kgo.StringRecord(value)).FirstErr(); err != nil {
		return fmt.Errorf("produce: %w", err)
	}
	if err := client.EndTransaction(ctx, kgo.TryCommit); err != nil {
		return fmt.Errorf("commit the transaction: %w", err)
	}
	for {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return fmt.Errorf("consume: %w", err)
		}
		records := fetches.Records()
		if len(records) == 0 {
			continue
		}
		if len(records) > 1 || string(records[0].Value) != value {
			return errors.New("the group has lost its offset")
		}
		return client.CommitRecords(ctx, records...)
	}
}
