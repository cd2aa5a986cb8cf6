package txn

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// TopicName is the internal topic that holds the state of all transactional ids.
const TopicName = metadata.TransactionsTopic

// MetadataVersion is the first metadata.version of clusters with transactions.
const MetadataVersion = 2

// Version is the transaction.version of those clusters: clients may use protocol version 2, in which each transaction has its own epoch.
const Version = 2

// The records have Kafka's format, so that its tools can print them.
const (
	keyVersion   = 0
	valueVersion = 1
	clientV2     = Version // kmsg.TxnMetadataValue.ClientTransactionVersion from which on status.v2 is set

	// tagPreviousEpoch is a tagged field that Kafka does not have: status.previousEpoch, 2 bytes. Kafka forgets it when the coordinator changes,
	// and a producer that repeats its request is then fenced.
	tagPreviousEpoch = 1000
	// tagOwed is another one: status.owed, see owedBytes.
	tagOwed = 1001
)

func recordKey(id string) []byte {
	k := kmsg.TxnMetadataKey{Version: keyVersion, TransactionalID: id}
	return k.AppendTo(nil)
}

func (s *status) encode() []byte {
	v := kmsg.NewTxnMetadataValue()
	v.Version, v.ProducerID, v.ProducerEpoch, v.TimeoutMillis = valueVersion, s.producer, s.epoch, s.timeoutMs
	v.State, v.LastUpdateTimestamp, v.StartTimestamp = kmsg.TransactionState(s.state), s.updatedMs, s.startedMs
	v.PreviousProducerID, v.NextProducerID = s.previous, s.next
	if s.previousEpoch != noEpoch {
		v.UnknownTags.Set(tagPreviousEpoch, binary.BigEndian.AppendUint16(nil, uint16(s.previousEpoch)))
	}
	if len(s.owed) > 0 {
		v.UnknownTags.Set(tagOwed, encodeOwed(s.owed))
	}
	if s.v2 {
		v.ClientTransactionVersion = clientV2
	}
	for _, p := range s.partitions {
		if n := len(v.Topics); n == 0 || v.Topics[n-1].Topic != p.Topic {
			v.Topics = append(v.Topics, kmsg.TxnMetadataValueTopic{Topic: p.Topic})
		}
		t := &v.Topics[len(v.Topics)-1]
		t.Partitions = append(t.Partitions, p.Partition)
	}
	return v.AppendTo(nil)
}

// decodeRecord returns the transactional id of a record, and its status or nil for a tombstone. A record of another kind has no id.
func decodeRecord(key, value []byte) (id string, s *status, err error) {
	if len(key) < 2 || binary.BigEndian.Uint16(key) != keyVersion {
		return "", nil, nil
	}
	var k kmsg.TxnMetadataKey
	if err := k.ReadFrom(key); err != nil {
		return "", nil, fmt.Errorf("decode key of a transactional id: %w: %w", statelog.ErrCorruptRecord, err)
	}
	if value == nil {
		return k.TransactionalID, nil, nil
	}
	if len(value) < 2 || binary.BigEndian.Uint16(value) > valueVersion {
		return "", nil, fmt.Errorf("decode state of %q: %w", k.TransactionalID, statelog.ErrCorruptRecord)
	}
	v := kmsg.NewTxnMetadataValue()
	if err := v.ReadFrom(value); err != nil || int(v.State) >= len(stateNames) || v.State < 0 {
		return "", nil, fmt.Errorf("decode state of %q: %w: %w", k.TransactionalID, statelog.ErrCorruptRecord, err)
	}
	s = &status{producer: v.ProducerID, epoch: v.ProducerEpoch, previousEpoch: noEpoch, previous: v.PreviousProducerID, next: v.NextProducerID,
		timeoutMs: v.TimeoutMillis, state: State(v.State), startedMs: v.StartTimestamp, updatedMs: v.LastUpdateTimestamp, v2: v.ClientTransactionVersion >= clientV2}
	v.UnknownTags.Each(func(tag uint32, b []byte) {
		if tag == tagPreviousEpoch && len(b) == 2 {
			s.previousEpoch = int16(binary.BigEndian.Uint16(b))
		}
		if tag == tagOwed {
			s.owed, err = decodeOwed(b)
		}
	})
	if err != nil {
		return "", nil, fmt.Errorf("decode state of %q: %w", k.TransactionalID, err)
	}
	for _, t := range v.Topics {
		for _, n := range t.Partitions {
			s.partitions = append(s.partitions, Partition{t.Topic, n})
		}
	}
	slices.SortFunc(s.partitions, comparePartitions)
	return k.TransactionalID, s, nil
}
