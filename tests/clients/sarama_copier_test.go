//go:build !old

package clients

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/IBM/sarama"
)

// Old releases of sarama cannot commit offsets of a group's member in a transaction, so run.sh builds the tests of old releases without this file.
func init() { goCopiers["sarama"] = copyWithSarama }

func copyWithSarama(ctx context.Context, t *testing.T, x copying) {
	for ctx.Err() == nil {
		if err := saramaSession(ctx, x); err != nil && ctx.Err() == nil {
			t.Logf("at %s: %s begins again: %v", time.Now().Format(time.TimeOnly), x.id, err)
		}
	}
}

// saramaSession copies until ctx ends, or until an error after which the library wants a new producer.
func saramaSession(ctx context.Context, x copying) error {
	servers := strings.Split(x.servers, ",")
	c := sarama.NewConfig()
	c.Version = sarama.MaxVersion
	c.Producer.Return.Successes, c.Producer.Idempotent, c.Producer.RequiredAcks, c.Net.MaxOpenRequests = true, true, sarama.WaitForAll, 1
	c.Producer.Transaction.ID, c.Producer.Transaction.Timeout = x.id, 10*time.Second
	c.Consumer.IsolationLevel, c.Consumer.Offsets.Initial, c.Consumer.Offsets.AutoCommit.Enable = sarama.ReadCommitted, sarama.OffsetOldest, false
	p, err := sarama.NewSyncProducer(servers, c)
	if err != nil {
		return err
	}
	defer p.Close()
	g, err := sarama.NewConsumerGroup(servers, x.group, c)
	if err != nil {
		return err
	}
	defer g.Close()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	for ctx.Err() == nil {
		if err := g.Consume(ctx, []string{x.input}, &saramaCopier{copying: x, p: p, fail: cancel}); err != nil {
			return err
		}
	}
	return context.Cause(ctx)
}

// saramaCopier copies the claims of one session, one batch at a time, as they share the producer.
type saramaCopier struct {
	copying
	mu   sync.Mutex
	p    sarama.SyncProducer
	fail context.CancelCauseFunc
}

func (x *saramaCopier) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (x *saramaCopier) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (x *saramaCopier) ConsumeClaim(s sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for m := range claim.Messages() {
		batch := []*sarama.ConsumerMessage{m}
		for len(batch) < 50 && len(claim.Messages()) > 0 {
			if m, ok := <-claim.Messages(); ok {
				batch = append(batch, m)
			}
		}
		if err := x.copy(s, batch); err != nil {
			x.fail(err)
			return err
		}
	}
	return nil
}

// copy writes a batch in a transaction, and in another one after an abort.
func (x *saramaCopier) copy(s sarama.ConsumerGroupSession, batch []*sarama.ConsumerMessage) error {
	x.mu.Lock()
	defer x.mu.Unlock()
	for {
		if err := x.p.BeginTxn(); err != nil {
			return err
		}
		var copies []*sarama.ProducerMessage
		for _, m := range batch {
			copies = append(copies, &sarama.ProducerMessage{Topic: x.output, Key: sarama.ByteEncoder(m.Key), Value: sarama.ByteEncoder(m.Value)})
		}
		if err := x.p.SendMessages(copies); err != nil {
			return err
		}
		if x.roll(x.aborts) == 0 {
			if err := x.p.AbortTxn(); err != nil {
				return err
			}
			continue
		}
		member := &sarama.ConsumerGroupMetadata{GroupID: x.group, MemberID: s.MemberID(), GenerationID: s.GenerationID()}
		return errors.Join(x.p.AddMessageToTxnWithGroupMetadata(batch[len(batch)-1], member, nil), x.p.CommitTxn())
	}
}
