package membership

import (
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"
)

var (
	bucketEntries = []byte("entries")
	bucketValues  = []byte("values")
	keyVoteTerm   = []byte("LastVoteTerm")
	keyVoteFor    = []byte("LastVoteCand")
)

// stuckAfter is how long a write may take before the process ends. Otherwise a leader whose disk hangs would suppress elections
// with its heartbeats indefinitely.
const stuckAfter = 10 * time.Second

// followerPatience multiplies stuckAfter while this node does not lead. It then holds nobody up, and must survive the election that replaces
// it (H4). The limit remains, because the requests of other members pile up behind the write.
const followerPatience = 30

// reservedBytes is more than the store ever needs, with its last few hundred entries.
const reservedBytes = 1 << 20

// store is Raft's log and stable store in one bbolt file.
type store struct {
	db      *bbolt.DB
	onFatal func(error)
	stuck   time.Duration
	leads   atomic.Pointer[func() bool] // nil until Raft runs

	mu       sync.Mutex // guards voteTerm
	voteTerm []byte     // term of a vote whose candidate is not known yet; neither durable nor visible to reads
}

var (
	_ raft.LogStore    = (*store)(nil)
	_ raft.StableStore = (*store)(nil)
)

func openStore(path string, onFatal func(error)) (*store, error) {
	if err := checkStore(path); err != nil {
		return nil, err
	}
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{Timeout: time.Second, NoFreelistSync: true})
	if err != nil {
		return nil, fmt.Errorf("open raft store %s: %w", path, err)
	}
	if err := reserve(path, reservedBytes); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	s := &store{db: db, onFatal: onFatal, stuck: stuckAfter}
	if s.ready() {
		return s, nil
	}
	err = db.Update(func(tx *bbolt.Tx) error {
		for _, name := range [][]byte{bucketEntries, bucketValues} {
			if _, err := tx.CreateBucketIfNotExists(name); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return nil, errors.Join(fmt.Errorf("create raft store %s: %w", path, err), db.Close())
	}
	return s, nil
}

// ready reports whether the buckets exist, which saves a write at every start except the first.
func (s *store) ready() bool {
	ok := false
	_ = s.db.View(func(tx *bbolt.Tx) error { // cannot fail
		ok = tx.Bucket(bucketEntries) != nil && tx.Bucket(bucketValues) != nil
		return nil
	})
	return ok
}

// update runs one transaction. An error is fatal, because memory and file may differ after it.
func (s *store) update(what string, fn func(*bbolt.Tx) error) error {
	done := make(chan struct{})
	defer close(done)
	go s.watch(what, done)
	if err := s.db.Update(fn); err != nil {
		err = fmt.Errorf("%s: %w: %v", what, ErrStore, err)
		s.onFatal(err)
		return err
	}
	return nil
}

// watch ends the process unless a write is done in time.
func (s *store) watch(what string, done <-chan struct{}) {
	for round := 1; ; round++ {
		select {
		case <-done:
			return
		case <-time.After(s.stuck):
		}
		if leads := s.leads.Load(); leads == nil || (*leads)() || round == followerPatience {
			s.onFatal(fmt.Errorf("%s: %w: not written within %v", what, ErrStore, time.Duration(round)*s.stuck))
			return
		}
	}
}

// Close closes the file.
func (s *store) Close() error {
	if err := s.db.Close(); err != nil {
		return fmt.Errorf("close raft store: %w", err)
	}
	return nil
}

// Set stores a value. The candidate of a vote is written in one transaction with its term. With two transactions, a crash between
// them would leave the new term with the old candidate, who would then receive the vote as if it had been granted before.
func (s *store) Set(key, value []byte) error {
	if string(key) != string(keyVoteFor) {
		return s.put("write raft value", pair{key, value})
	}
	s.mu.Lock()
	term := s.voteTerm
	s.voteTerm = nil
	s.mu.Unlock()
	if term == nil {
		return s.put("write raft vote", pair{keyVoteFor, value})
	}
	return s.put("write raft vote", pair{keyVoteTerm, term}, pair{keyVoteFor, value})
}

// SetUint64 stores a number. The term of a vote is kept in memory until Set is called with its candidate.
func (s *store) SetUint64(key []byte, n uint64) error {
	value := binary.BigEndian.AppendUint64(nil, n)
	if string(key) != string(keyVoteTerm) {
		return s.put("write raft value", pair{key, value})
	}
	s.mu.Lock()
	s.voteTerm = value
	s.mu.Unlock()
	return nil
}

type pair struct{ key, value []byte }

func (s *store) put(what string, pairs ...pair) error {
	return s.update(what, func(tx *bbolt.Tx) error {
		b := tx.Bucket(bucketValues)
		for _, p := range pairs {
			if err := b.Put(p.key, p.value); err != nil {
				return err
			}
		}
		return nil
	})
}

// Get returns a durable value, or an empty one if there is none.
func (s *store) Get(key []byte) ([]byte, error) {
	value := []byte{}
	err := s.db.View(func(tx *bbolt.Tx) error {
		value = append(value, tx.Bucket(bucketValues).Get(key)...)
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("read raft value %s: %w", key, err)
	}
	return value, nil
}

// GetUint64 returns a durable number, or 0 if there is none.
func (s *store) GetUint64(key []byte) (uint64, error) {
	value, err := s.Get(key)
	if err != nil || len(value) == 0 {
		return 0, err
	}
	if len(value) != 8 {
		return 0, fmt.Errorf("read raft value %s: %w: %d bytes", key, ErrCorrupt, len(value))
	}
	return binary.BigEndian.Uint64(value), nil
}

// FirstIndex returns the index of the oldest entry, or 0 if there is none.
func (s *store) FirstIndex() (uint64, error) {
	return s.edge(func(c *bbolt.Cursor) []byte { k, _ := c.First(); return k })
}

// LastIndex returns the index of the newest entry, or 0 if there is none.
func (s *store) LastIndex() (uint64, error) {
	return s.edge(func(c *bbolt.Cursor) []byte { k, _ := c.Last(); return k })
}

func (s *store) edge(pick func(*bbolt.Cursor) []byte) (index uint64, err error) {
	err = s.db.View(func(tx *bbolt.Tx) error {
		if k := pick(tx.Bucket(bucketEntries).Cursor()); len(k) == 8 {
			index = binary.BigEndian.Uint64(k)
		}
		return nil
	})
	if err != nil {
		return 0, fmt.Errorf("read raft log bounds: %w", err)
	}
	return index, nil
}

// GetLog reads one entry.
func (s *store) GetLog(index uint64, l *raft.Log) error {
	return s.db.View(func(tx *bbolt.Tx) error {
		b := tx.Bucket(bucketEntries).Get(indexKey(index))
		if b == nil {
			return raft.ErrLogNotFound
		}
		return decodeEntry(index, b, l)
	})
}

// StoreLog writes one entry.
func (s *store) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }

// StoreLogs writes entries in one transaction.
func (s *store) StoreLogs(logs []*raft.Log) error {
	return s.update("write raft entries", func(tx *bbolt.Tx) error {
		b := tx.Bucket(bucketEntries)
		for _, l := range logs {
			if err := b.Put(indexKey(l.Index), encodeEntry(l)); err != nil {
				return err
			}
		}
		return nil
	})
}

// DeleteRange removes the entries from lowest to highest, inclusive.
func (s *store) DeleteRange(lowest, highest uint64) error {
	return s.update("delete raft entries", func(tx *bbolt.Tx) error {
		c := tx.Bucket(bucketEntries).Cursor()
		for k, _ := c.Seek(indexKey(lowest)); k != nil && binary.BigEndian.Uint64(k) <= highest; k, _ = c.Next() {
			if err := c.Delete(); err != nil {
				return err
			}
		}
		return nil
	})
}

func indexKey(index uint64) []byte { return binary.BigEndian.AppendUint64(nil, index) }
