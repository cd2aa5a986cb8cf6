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
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/health"
)

// Transaction is the state of a transactional id, or an open transaction that was found only in partitions.
type Transaction struct {
	ID            string `json:"transactionalId"` // "" if the transaction was found only in partitions
	State         string `json:"state"`           // Kafka's word: Ongoing, CompleteCommit, ...; without an ID, Hanging or Unknown
	ProducerID    int64  `json:"producerId"`
	ProducerEpoch int16  `json:"producerEpoch"`
	Coordinator   int32  `json:"coordinator"` // -1 without an ID
	TimeoutMs     int64  `json:"timeoutMs"`   // -1 if it is unknown
	// OpenMs is how long the transaction has been open, -1 if none is.
	OpenMs     int64                  `json:"openMs"`
	Partitions []TransactionPartition `json:"partitions"`

	startMs int64 // when the transaction began, according to its coordinator
	// The rest is for transactions that were found only in partitions.
	coordinatorEpoch int32   // of the last marker
	leaders          []int32 // of its partitions
	doubt            error   // why its state is Unknown
}

// Hanging reports whether it is certain that no coordinator knows the transaction.
func (t *Transaction) Hanging() bool { return t.State == stateHanging }

// Open reports whether consumers wait for the end of the transaction.
func (t *Transaction) Open() bool { return t.OpenMs >= 0 }

// Same reports whether other is the same transaction, read at another time.
func (t *Transaction) Same(other *Transaction) bool {
	return t.ProducerID == other.ProducerID && t.ProducerEpoch == other.ProducerEpoch && t.startMs == other.startMs
}

// TransactionPartition is a partition that takes part in a transaction.
type TransactionPartition struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	// FirstOffset is that of the transaction's first record, -1 if it has none in the partition or was not read.
	FirstOffset int64 `json:"firstOffset"`
}

// The states in which a transaction is open.
var openStates = []string{"Ongoing", "PrepareCommit", "PrepareAbort"}

// unfinishedStates adds the state that Kafka has while it fences the producer of an open transaction.
var unfinishedStates = append(slices.Clone(openStates), "PrepareEpochFence")

// The states of a transaction that was found only in partitions.
const (
	stateHanging = "Hanging" // no coordinator knows it
	stateUnknown = "Unknown" // its coordinator may be down, or its transactional id hidden from this client
)

// Transactions returns transactional ids, sorted; all if none are given. If some nodes do not respond, those of the others are returned with an
// error. An id that does not exist is left out.
func (c *Client) Transactions(ctx context.Context, now time.Time, ids ...string) ([]Transaction, error) {
	found := []Transaction{}
	var described kadm.DescribedTransactions
	err := c.retryRead(ctx, func(admin *kadm.Client) (err error) {
		described, err = admin.DescribeTransactions(ctx, ids...)
		for _, d := range described {
			if Temporary(d.Err) {
				return d.Err
			}
		}
		return err
	})
	for _, d := range described.Sorted() {
		switch {
		case errors.Is(d.Err, kerr.TransactionalIDNotFound):
		case d.Err != nil:
			err = errors.Join(err, fmt.Errorf("%s: %w", d.TxnID, d.Err))
		default:
			found = append(found, describedTransaction(&d, now))
		}
	}
	if err == nil && len(ids) == 0 {
		_, err = c.coordinatorsOffline(ctx, transactionTopic)
	}
	return found, Explain("read transactions", err)
}

func describedTransaction(d *kadm.DescribedTransaction, now time.Time) Transaction {
	t := Transaction{ID: d.TxnID, State: d.State, ProducerID: d.ProducerID, ProducerEpoch: d.ProducerEpoch, Coordinator: d.Coordinator,
		TimeoutMs: int64(d.TimeoutMillis), OpenMs: -1, Partitions: []TransactionPartition{}}
	if slices.Contains(openStates, d.State) {
		t.startMs, t.OpenMs = d.StartTimestamp, max(0, now.UnixMilli()-d.StartTimestamp)
	}
	for _, topic := range d.Topics.Sorted() {
		for _, p := range topic.Partitions {
			t.Partitions = append(t.Partitions, TransactionPartition{topic.Topic, p, -1})
		}
	}
	return t
}

// LocateTransactions fills in where open transactions begin in their partitions.
func (c *Client) LocateTransactions(ctx context.Context, all []Transaction) error {
	where := kadm.TopicsSet{}
	for i := range all {
		for _, p := range all[i].Partitions {
			where.Add(p.Topic, p.Partition)
		}
	}
	if len(where) == 0 {
		return nil
	}
	described, err := c.describeProducers(ctx, where)
	locate(described.SortedProducers(), all)
	return Explain("read the producers of partitions", err)
}

// describeProducers returns the producers of the given partitions, or of all if where is nil. If some partitions cannot be read, those of the
// others are returned with an error.
func (c *Client) describeProducers(ctx context.Context, where kadm.TopicsSet) (described kadm.DescribedProducersTopics, err error) {
	err = c.retryRead(ctx, func(admin *kadm.Client) (err error) {
		if described, err = admin.DescribeProducers(ctx, where); onlyDeleted(err) {
			err = nil
		}
		for _, p := range described.SortedPartitions() {
			if err == nil && p.Err != nil && !Missing(p.Err) {
				err = p.Err
			}
		}
		return err
	})
	return described, err
}

// onlyDeleted reports whether an error only says that some topics were deleted meanwhile. The result is complete without them.
func onlyDeleted(err error) bool {
	var parts *kadm.ShardErrors
	return errors.As(err, &parts) && !slices.ContainsFunc(parts.Errs, func(e kadm.ShardError) bool { return !errors.Is(e.Err, kerr.UnknownTopicOrPartition) })
}

// locate fills in where the transactions begin in their partitions, and returns the producers that have any other open transaction.
func locate(producers []kadm.DescribedProducer, all []Transaction) (unknown []kadm.DescribedProducer) {
	places := map[int64]map[TransactionPartition]*TransactionPartition{}
	for i := range all {
		of := map[TransactionPartition]*TransactionPartition{}
		for k := range all[i].Partitions {
			of[all[i].Partitions[k]] = &all[i].Partitions[k]
		}
		places[all[i].ProducerID] = of
	}
	for _, d := range producers {
		if d.CurrentTxnStartOffset < 0 {
			continue
		}
		if p := places[d.ProducerID][TransactionPartition{d.Topic, d.Partition, -1}]; p != nil {
			p.FirstOffset = d.CurrentTxnStartOffset
		} else {
			unknown = append(unknown, d)
		}
	}
	return unknown
}

// AbortTransaction aborts an open transaction and fences its producer. It returns when the transaction has ended in all partitions.
func (c *Client) AbortTransaction(ctx context.Context, t *Transaction) error {
	if t.Coordinator < 0 {
		return c.abortHanging(ctx, t)
	}
	// A new producer of the id replaces the present one, whose transaction is aborted.
	return c.endTransaction(ctx, c.kafka, "abort", t, func() (kmsg.Request, func(kmsg.Response) int16) {
		req := kmsg.NewPtrInitProducerIDRequest()
		req.TransactionalID, req.TransactionTimeoutMillis = &t.ID, int32(t.TimeoutMs)
		return req, func(r kmsg.Response) int16 { return r.(*kmsg.InitProducerIDResponse).ErrorCode }
	})
}

// CommitTransaction commits an open transaction whose producer has stopped. The producer's id and epoch must be the current ones. They do not
// change, so that the producer can repeat the commit when it is back.
func (c *Client) CommitTransaction(ctx context.Context, t *Transaction) error {
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(int16(kmsg.EndTxn), 4) // later versions raise the epoch
	via, err := c.With(kgo.MaxVersions(versions))
	if err != nil {
		return err
	}
	defer via.Close()
	return c.endTransaction(ctx, via, "commit", t, func() (kmsg.Request, func(kmsg.Response) int16) {
		req := kmsg.NewPtrEndTxnRequest()
		req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Commit = t.ID, t.ProducerID, t.ProducerEpoch, true
		return req, func(r kmsg.Response) int16 { return r.(*kmsg.EndTxnResponse).ErrorCode }
	})
}

// endTransaction repeats a request until the coordinator has accepted it and the transaction has ended.
func (c *Client) endTransaction(ctx context.Context, via *kgo.Client, verb string, t *Transaction,
	request func() (kmsg.Request, func(kmsg.Response) int16)) error {
	err := Retry(ctx, func() error {
		for {
			req, code := request()
			resp, err := via.Request(ctx, req)
			if err != nil {
				return err
			}
			// The transaction is ending already, perhaps because of an earlier attempt. The library does not call this error retriable.
			if err = kerr.ErrorForCode(code(resp)); !errors.Is(err, kerr.ConcurrentTransactions) {
				return err
			}
			if pause.For(ctx, firstPause) != nil {
				return err
			}
		}
	})
	if err != nil {
		return Explain(verb+" the transaction of "+t.ID, err)
	}
	for {
		now, err := c.Transactions(ctx, time.Now(), t.ID)
		if err != nil || len(now) == 0 || !now[0].Open() || now[0].State == openStates[0] { // a new transaction
			return err
		}
		if pause.For(ctx, firstPause) != nil {
			return &cli.Error{Code: cli.ExitUnreachable, What: "the outcome is decided, but the transaction of " + t.ID + " has not ended in all partitions", Err: ctx.Err()}
		}
	}
}

// readTransactions finds transactions that make consumers wait for a long time.
func (c *Client) readTransactions(ctx context.Context, f *health.Facts) error {
	ctx, cancel := context.WithTimeout(ctx, NodeProbeTimeout)
	defer cancel()
	ids, unread := c.longTransactions(ctx)
	if len(ids) == 0 {
		return unread
	}
	type result struct {
		readable []Transaction
		err      error
	}
	described := make(chan result, 1)
	go func() { // the client library waits for a silent coordinator longer than ctx
		readable, err := c.Transactions(ctx, time.Now(), ids...)
		described <- result{readable, err}
	}()
	var found []Transaction
	select {
	case r := <-described:
		found, unread = r.readable, cmp.Or(unread, r.err)
	case <-ctx.Done():
		return ctx.Err()
	}
	for i := range found {
		t := &found[i]
		if t.OpenMs < health.LongTransaction.Milliseconds() {
			continue // nodes of earlier versions do not filter by duration
		}
		o := health.OpenTransaction{ID: t.ID, OpenMs: t.OpenMs}
		for _, p := range t.Partitions {
			o.Partitions = append(o.Partitions, fmt.Sprintf("%s-%d", p.Topic, p.Partition))
		}
		f.Transactions = append(f.Transactions, o)
	}
	return unread
}

// longTransactions returns the ids of transactions that have been open for a long time, from all nodes that respond within half of
// NodeProbeTimeout: the other half is reserved for reading their details. Nodes of earlier versions do not filter by duration.
func (c *Client) longTransactions(ctx context.Context) (all []string, unread error) {
	ctx, cancel := context.WithTimeout(ctx, NodeProbeTimeout/2)
	defer cancel()
	brokers := c.nodes.all(c)
	type answer struct {
		ids []string
		err error
	}
	answers := make(chan answer)
	for _, b := range brokers {
		go func() {
			req := kmsg.NewPtrListTransactionsRequest()
			req.StateFilters, req.DurationFilterMillis = openStates, health.LongTransaction.Milliseconds()
			var ids []string
			resp, err := b.Request(ctx, req)
			if err == nil {
				err = kerr.ErrorForCode(resp.(*kmsg.ListTransactionsResponse).ErrorCode)
				for _, t := range resp.(*kmsg.ListTransactionsResponse).TransactionStates {
					ids = append(ids, t.TransactionalID)
				}
			}
			answers <- answer{ids, err}
		}()
	}
	for range brokers {
		a := <-answers
		all, unread = append(all, a.ids...), cmp.Or(unread, a.err)
	}
	return all, unread
}
