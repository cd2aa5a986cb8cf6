package kafkaserver

import (
	"testing"

	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/coordinator/txn"
	"github.com/twmb/franz-go/pkg/kerr"
)

// Clients continue, abort or end depending on the code, and old ones know fewer codes (T6, T14).
func TestTransactionErrorsDependOnTheRequest(t *testing.T) {
	coordinator := txnCode
	produce := func(err error, version int16) int16 { return errorCode(produceTxnError(err, version)) }
	commit := txnCommitCode
	for _, c := range []struct {
		request string
		code    func(error, int16) int16
		version int16
		err     error
		want    *kerr.Error
	}{
		{"EndTxn", coordinator, 1, txn.ErrFenced, kerr.InvalidProducerEpoch},
		{"EndTxn", coordinator, 2, txn.ErrFenced, kerr.ProducerFenced},
		{"EndTxn", coordinator, 5, txn.ErrConcurrent, kerr.ConcurrentTransactions},
		{"Produce", produce, 12, txn.ErrFenced, kerr.InvalidProducerEpoch},
		{"Produce", produce, 10, txn.ErrNotAdded, kerr.InvalidTxnState},
		{"Produce", produce, 11, txn.ErrNotAdded, kerr.TransactionAbortable},
		{"Produce", produce, 11, txn.ErrConcurrent, kerr.NotEnoughReplicas},
		{"Produce", produce, 12, txn.ErrConcurrent, kerr.ConcurrentTransactions},
		{"Produce", produce, 12, statelog.ErrLoading, kerr.NotEnoughReplicas},
		{"TxnOffsetCommit", commit, 5, txn.ErrFenced, kerr.InvalidProducerEpoch},
		{"TxnOffsetCommit", commit, 3, txn.ErrNotAdded, kerr.InvalidTxnState},
		{"TxnOffsetCommit", commit, 4, txn.ErrNotAdded, kerr.TransactionAbortable},
	} {
		if got := c.code(c.err, c.version); got != c.want.Code {
			t.Errorf("%s v%d, %v: code %d, want %s", c.request, c.version, c.err, got, c.want.Message)
		}
	}
}
