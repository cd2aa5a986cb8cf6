package kafkaserver

import (
	"errors"
	"fmt"

	"github.com/chronik-io/chronik/internal/cluster/replica"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/shellword"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/twmb/franz-go/pkg/kerr"
)

// This file refuses clients' changes to the partitions of a mirror (X3). Once a cut-over has begun, the refusals are ones that clients retry:
// it cannot be cancelled, and a client may have heard of its end before this node has.

func init() {
	mapErrors(
		errorMapping{replica.ErrClosing, kerr.NotLeaderForPartition},
		errorMapping{replica.ErrRestoring, kerr.NotLeaderForPartition}, // S17; clients retry it
		errorMapping{replica.ErrBusy, kerr.UnknownServerError},         // only mirrors get this
	)
}

// checkWritable returns nil if clients may produce to a partition that this node leads. The error says what to do.
func checkWritable(t *metadata.Topic, r *replica.Replica) error {
	err := r.CheckWritable()
	if err == nil || t.Mirror == nil || !errors.Is(err, partition.ErrReadOnly) {
		return err
	}
	return fmt.Errorf("%w: mirror %s copies this topic from another cluster; write there, or run: chronikctl mirror promote %s",
		err, t.Mirror.MirrorName, shellword.Quote(t.Name))
}

// refuseInTransaction returns the error for adding a partition to a transaction, or nil.
func refuseInTransaction(t *metadata.Topic, n int32) *kerr.Error {
	switch {
	case t == nil || t.Partition(n) == nil:
		return kerr.UnknownTopicOrPartition
	case t.Closes(n), t.Partition(n).Restoring():
		return kerr.ConcurrentTransactions
	case t.Partition(n).ReadOnly():
		return kerr.PolicyViolation
	}
	return nil
}
