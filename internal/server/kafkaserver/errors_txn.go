package kafkaserver

import (
	"context"
	"errors"

	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/coordinator/txn"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/twmb/franz-go/pkg/kerr"
)

func init() {
	mapErrors(
		errorMapping{txn.ErrInvalidID, kerr.InvalidRequest},
		errorMapping{txn.ErrInvalidTimeout, kerr.InvalidTransactionTimeout},
		errorMapping{txn.ErrFenced, kerr.ProducerFenced},
		errorMapping{txn.ErrUnknownProducer, kerr.InvalidProducerIDMapping},
		errorMapping{txn.ErrConcurrent, kerr.ConcurrentTransactions},
		errorMapping{txn.ErrState, kerr.InvalidTxnState},
		errorMapping{txn.ErrNotAdded, kerr.TransactionAbortable},
		errorMapping{txn.ErrNotFound, kerr.TransactionalIDNotFound},
		errorMapping{partition.ErrPaused, kerr.NotEnoughReplicas}, // all producers retry after it
		errorMapping{partition.ErrUnverified, kerr.InvalidTxnState},
		errorMapping{partition.ErrTransactionState, kerr.InvalidTxnState},
	)
}

// fencedSince is the first version of the transactional requests whose clients support PRODUCER_FENCED.
const fencedSince = 2

// txnCode returns the error code for an error of the transaction coordinator in a request of some version (T6).
func txnCode(err error, version int16) int16 {
	if errors.Is(err, txn.ErrFenced) && version < fencedSince {
		return kerr.InvalidProducerEpoch.Code
	}
	return groupCode(err)
}

// produceTxnError converts an error about the transaction of a batch. Produce has codes of its own for some of them (T6, T14).
func produceTxnError(err error, version int16) error {
	for _, later := range []error{statelog.ErrNotCoordinator, statelog.ErrLoading, statelog.ErrNotAvailable, context.DeadlineExceeded} {
		if errors.Is(err, later) {
			return kerr.NotEnoughReplicas // all producers retry after it
		}
	}
	switch {
	case errors.Is(err, txn.ErrFenced):
		return kerr.InvalidProducerEpoch
	case errors.Is(err, txn.ErrNotAdded) && version < produceAbortable:
		return kerr.InvalidTxnState
	case errors.Is(err, txn.ErrConcurrent) && version < produceBegins:
		return kerr.NotEnoughReplicas
	}
	return err
}
