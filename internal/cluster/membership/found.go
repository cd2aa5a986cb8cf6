package membership

import (
	"encoding/binary"
	"fmt"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"
)

// keyCurrentTerm is the key under which Raft stores its term.
var keyCurrentTerm = []byte("CurrentTerm")

// founded reports whether the store has a configuration. Unlike for raft.HasExistingState, a term alone does not count: earlier builds wrote
// it before the configuration, and could be killed in between.
func (s *store) founded(snapshots raft.SnapshotStore) (bool, error) {
	last, err := s.LastIndex()
	if err != nil || last > 0 {
		return last > 0, err
	}
	all, err := snapshots.List()
	if err != nil {
		return false, fmt.Errorf("list raft snapshots: %w", err)
	}
	return len(all) > 0, nil
}

// found writes what raft.BootstrapCluster does, but in one transaction. A higher term and a vote are kept. That is safe, because the first
// entry is the same on every founder, so that a leader could have sent it as well.
func (s *store) found(config *raft.Config, transport raft.Transport, first raft.Configuration) error {
	draft := raft.NewInmemStore()
	if err := raft.BootstrapCluster(config, draft, draft, raft.NewInmemSnapshotStore(), transport, first); err != nil {
		return err
	}
	var entry raft.Log
	if err := draft.GetLog(1, &entry); err != nil {
		return err
	}
	term, err := s.GetUint64(keyCurrentTerm)
	if err != nil {
		return err
	}
	return s.update("write the first raft configuration", func(tx *bbolt.Tx) error {
		if err := tx.Bucket(bucketValues).Put(keyCurrentTerm, binary.BigEndian.AppendUint64(nil, max(term, entry.Term))); err != nil {
			return err
		}
		return tx.Bucket(bucketEntries).Put(indexKey(entry.Index), encodeEntry(&entry))
	})
}
