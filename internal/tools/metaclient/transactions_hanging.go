package metaclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/health"
)

// HangingTransactions returns the transactions that have been open for longer than a duration, oldest first. It includes those that were found
// only in partitions. They are Hanging if all coordinators have answered and hide nothing, and otherwise Unknown. If some partitions or
// coordinators cannot be read, or a transaction is Unknown, the result comes with an error.
func (c *Client) HangingTransactions(ctx context.Context, now time.Time, longer time.Duration) ([]Transaction, error) {
	// Partitions are read first: a transaction that begins afterwards is not mistaken for an unknown one.
	producers, partial := c.describeProducers(ctx, nil)
	partial = Explain("read the producers of partitions", partial)
	if partial != nil && Code(partial) != cli.ExitUnreachable {
		return nil, partial
	}
	all, doubt := c.unfinishedTransactions(ctx, now)
	unknown := locate(producers.SortedProducers(), all)
	if len(unknown) > 0 && doubt == nil { // a coordinator that was moving has been missed
		all, doubt = c.unfinishedTransactions(ctx, now)
		unknown = locate(producers.SortedProducers(), all)
	}
	partial = cmp.Or(doubt, partial)
	if len(unknown) > 0 {
		var err error
		unknown, err = c.withoutCopied(ctx, unknown)
		doubt = cmp.Or(doubt, err)
	}
	if len(unknown) > 0 {
		if doubt == nil {
			doubt = c.doubtHanging(ctx)
		}
		var err error
		unknown, err = c.stillOpen(ctx, unknown)
		partial = cmp.Or(partial, err)
	}
	all = append(all, unknownTransactions(unknown, now, doubt)...)
	all = slices.DeleteFunc(all, func(t Transaction) bool { return !t.Open() || t.OpenMs < longer.Milliseconds() })
	slices.SortStableFunc(all, func(a, b Transaction) int { return cmp.Compare(b.OpenMs, a.OpenMs) })
	for i := range all {
		partial = cmp.Or(partial, all[i].doubt)
	}
	return all, partial
}

// unfinishedTransactions is Transactions for the ids that have a transaction. The coordinators
// filter by state, so idle ids cost nothing.
func (c *Client) unfinishedTransactions(ctx context.Context, now time.Time) ([]Transaction, error) {
	var listed kadm.ListedTransactions
	err := c.retryRead(ctx, func(admin *kadm.Client) (err error) {
		listed, err = admin.ListTransactions(ctx, nil, unfinishedStates)
		return err
	})
	found := []Transaction{}
	if len(listed) > 0 {
		var describeErr error
		found, describeErr = c.Transactions(ctx, now, listed.TransactionalIDs()...)
		err = cmp.Or(err, describeErr)
	}
	if err == nil {
		_, err = c.coordinatorsOffline(ctx, transactionTopic)
	}
	return found, Explain("read transactions", err)
}

// withoutCopied leaves out the transactions in read-only mirror topics. Their coordinators are on the source (X6).
func (c *Client) withoutCopied(ctx context.Context, producers []kadm.DescribedProducer) ([]kadm.DescribedProducer, error) {
	where := kadm.TopicsSet{}
	for _, d := range producers {
		where.Add(d.Topic, d.Partition)
	}
	topics, err := c.admin.ListTopicsWithInternal(ctx, where.Topics()...)
	var readOnly map[string]*health.MirrorTopic
	if err == nil {
		readOnly, err = c.ReadOnlyTopics(ctx, topics)
	}
	if err != nil {
		return producers, &cli.Error{Code: Code(err), What: "cannot tell whether a transaction is hanging or copied by a mirror", Err: err}
	}
	return slices.DeleteFunc(producers, func(d kadm.DescribedProducer) bool { return readOnly[d.Topic] != nil }), nil
}

// doubtHanging returns nil if it is certain that the lists of the coordinators are complete.
func (c *Client) doubtHanging(ctx context.Context) error {
	const what = "cannot tell whether a transaction is hanging: "
	if !c.seesAllTransactions(ctx) {
		return &cli.Error{Code: cli.ExitDenied, What: what + "it takes a user who may describe all transactional ids"}
	}
	known, err := c.coordinatorsOffline(ctx, transactionTopic)
	if !known {
		return &cli.Error{Code: cli.ExitDenied, What: what + "it takes a user who may describe the topic " + transactionTopic}
	}
	return err
}

// stillOpen reads producers again and returns those whose transaction is the same. The others have ended while they were looked up, or cannot be
// read any more.
func (c *Client) stillOpen(ctx context.Context, producers []kadm.DescribedProducer) ([]kadm.DescribedProducer, error) {
	where := kadm.TopicsSet{}
	for _, d := range producers {
		where.Add(d.Topic, d.Partition)
	}
	again, err := c.describeProducers(ctx, where)
	return slices.DeleteFunc(producers, func(d kadm.DescribedProducer) bool {
		now, ok := again[d.Topic].Partitions[d.Partition].ActiveProducers[d.ProducerID]
		return !ok || now.CurrentTxnStartOffset != d.CurrentTxnStartOffset
	}), Explain("read the producers of partitions", err)
}

// unknownTransactions returns a transaction for each producer. doubt is why they may not be hanging, or nil.
func unknownTransactions(producers []kadm.DescribedProducer, now time.Time, doubt error) []Transaction {
	state := stateHanging
	if doubt != nil {
		state = stateUnknown
	}
	var all []Transaction
	for _, d := range producers {
		i := slices.IndexFunc(all, func(t Transaction) bool { return t.ProducerID == d.ProducerID })
		if i < 0 {
			i = len(all)
			all = append(all, Transaction{State: state, ProducerID: d.ProducerID, ProducerEpoch: d.ProducerEpoch, Coordinator: -1, TimeoutMs: -1, doubt: doubt})
		}
		t := &all[i]
		t.OpenMs, t.coordinatorEpoch = max(t.OpenMs, now.UnixMilli()-d.LastTimestamp), max(t.coordinatorEpoch, d.CoordinatorEpoch)
		t.Partitions = append(t.Partitions, TransactionPartition{d.Topic, d.Partition, d.CurrentTxnStartOffset})
		if !slices.Contains(t.leaders, d.Leader) {
			t.leaders = append(t.leaders, d.Leader)
		}
	}
	return all
}

// CheckAbort returns an error if aborting a transaction that was found only in partitions might discard records that its producer will commit.
// One whose transactional id may be hidden is left to its leaders if they ask the coordinators themselves (T20), as do all that report a
// Visibility. Kafka and earlier releases append any marker.
func (c *Client) CheckAbort(ctx context.Context, t *Transaction) error {
	if Code(t.doubt) != cli.ExitDenied {
		return t.doubt
	}
	for _, leader := range t.leaders {
		if _, known := visibilityIn(c.broker(leader).Request(ctx, chronikapi.NewVisibilityRequest())); !known {
			return t.doubt
		}
	}
	return nil
}

// abortHanging ends a transaction that no coordinator knows by writing markers to its partitions.
func (c *Client) abortHanging(ctx context.Context, t *Transaction) error {
	if err := c.CheckAbort(ctx, t); err != nil {
		return err
	}
	m := kadm.TxnMarkers{ProducerID: t.ProducerID, ProducerEpoch: t.ProducerEpoch, CoordinatorEpoch: t.coordinatorEpoch, Topics: kadm.TopicsSet{}}
	for _, p := range t.Partitions {
		m.Topics.Add(p.Topic, p.Partition)
	}
	what := fmt.Sprintf("abort the transaction of producer %d", t.ProducerID)
	responses, err := c.admin.WriteTxnMarkers(ctx, m)
	if err != nil {
		return Explain(what, err)
	}
	for _, p := range responses.SortedPartitions() {
		where := fmt.Sprintf("%s in %s-%d", what, p.Topic, p.Partition)
		switch {
		case errors.Is(p.Err, kerr.ConcurrentTransactions):
			return cli.Failf("%s: it is not hanging: its coordinator has it open, and aborts it after its timeout", where)
		case errors.Is(p.Err, kerr.CoordinatorNotAvailable):
			return &cli.Error{Code: cli.ExitUnreachable, What: where + ": cannot tell whether it is hanging: a coordinator is down, or runs an earlier release"}
		case p.Err != nil:
			return Explain(where, p.Err)
		}
	}
	return nil
}
