package metadata

import (
	"errors"
	"fmt"
	"math"
	"slices"
)

// The events of `store claim` (S6), in their order.

func init() {
	register[StoreClaimed]()
	register[BackupsClaimed]()
	register[HeadsClaimed]()
}

// StoreClaimed begins a claim. It sets the URL, also of a cluster without a store, and skips the producer ids that another copy may have used.
type StoreClaimed struct {
	URL         string `json:"url"`
	TimestampMs int64  `json:"timestampMs"`
}

// BackupsClaimed replaces all backups by those that the store has.
type BackupsClaimed struct {
	// Backups are sorted by number. One that the image has already is not kept for a shorter time than there.
	Backups []Backup `json:"backups"`
	// Last is the highest number that any copy has used.
	Last int64 `json:"last"`
}

// HeadsClaimed replaces heads, also of partitions that their topic does not have yet. DecideClaim builds it.
type HeadsClaimed struct {
	Heads []PartitionHead `json:"heads"`
}

// ClaimedHead is the head that a claim has chosen for a partition.
type ClaimedHead struct {
	PartitionHead
	// StoredEpoch is the highest leader epoch in the names of its objects.
	StoredEpoch int32
	// Conflict makes S11 reset the log.
	Conflict bool
	// Unclean makes the leader the only member of the ISR, because its log may change below the high watermark (S11).
	Unclean bool
}

const (
	// MaxClaimedHeads keeps the events of DecideClaim within one proposal.
	MaxClaimedHeads = 1000
	// claimedProducerIDs is how many producer ids a claim skips.
	claimedProducerIDs = 1 << 40
)

// DecideClaim returns the events that commit at most MaxClaimedHeads heads, and begin a leader epoch above all stored ones in their partitions.
func DecideClaim(im *Image, heads []ClaimedHead) ([]Event, error) {
	claimed := &HeadsClaimed{}
	events := []Event{claimed}
	for _, h := range heads {
		t, p := im.Partition(h.TopicID, h.Partition)
		if t == nil {
			continue
		}
		if p != nil {
			highest := max(h.StoredEpoch, p.LeaderEpoch, h.EndEpoch)
			if highest > math.MaxInt32-1<<20 {
				return nil, fmt.Errorf("partition %d of topic %s has objects of leader epoch %d, which is too high", h.Partition, t.Label(), highest)
			}
			if h.Conflict {
				h.EndEpoch = highest + 1 // no log has this epoch, whereas the stored one may have been used again
			}
			set := &SetLeader{Name: t.Name, TopicID: t.ID, Partition: h.Partition, Leader: p.Leader, LeaderEpoch: highest + 2,
				PartitionEpoch: p.PartitionEpoch + 1, ISR: p.ISR, ELR: p.ELR}
			if h.Unclean {
				if p.Leader == NoLeader {
					return nil, fmt.Errorf("partition %d of topic %s has lost its leader", h.Partition, t.Label())
				}
				set.Unclean, set.ISR, set.ELR = true, []int32{p.Leader}, nil
			}
			events = append(events, set)
		}
		claimed.Heads = append(claimed.Heads, h.PartitionHead)
	}
	if len(claimed.Heads) == 0 {
		return nil, nil
	}
	return events, nil
}

func (e *StoreClaimed) apply(b *Batch) error {
	if err := CheckStoreURL(e.URL); err != nil {
		return err
	}
	old := b.next.producerIDs
	if old.Next > math.MaxInt64-2*claimedProducerIDs {
		return errors.New("no producer ids are left")
	}
	ids := &producerIDs{Next: old.Next + claimedProducerIDs}
	ids.hash = ids.entity().hash()
	b.exchange(old.hash, ids.hash)
	b.next.producerIDs, b.producerIDs = ids, true

	s := Store{CreatedMs: e.TimestampMs}
	if b.next.store != nil {
		s = *b.next.store
	}
	s.URL, s.ClaimedMs, s.ClaimedOffset = e.URL, e.TimestampMs, b.offset
	b.setStore(s)
	return nil
}

func (e *BackupsClaimed) apply(b *Batch) error {
	if b.next.store == nil || len(e.Backups) > MaxBackups {
		return fmt.Errorf("the cluster has no store, or more than %d backups are listed", MaxBackups)
	}
	backups := slices.Clone(e.Backups)
	for i := range backups {
		next := &backups[i]
		if err := next.check(); err != nil {
			return err
		}
		if next.Number > e.Last || i > 0 && next.Number <= backups[i-1].Number {
			return fmt.Errorf("backup %d is out of order", next.Number)
		}
		if old := b.next.Backup(next.Number); old != nil && old.Random == next.Random {
			next.KeptUntilMs = max(next.KeptUntilMs, old.KeptUntilMs)
			next.Damage = old.Damage
		}
	}
	b.removeBackups(func(*Backup) bool { return true })
	for _, next := range backups {
		b.putBackup(next)
	}
	s := *b.next.store
	s.LastBackup = max(s.LastBackup, e.Last)
	b.setStore(s)
	return nil
}

func (e *HeadsClaimed) apply(b *Batch) error {
	if b.next.store == nil || len(e.Heads) == 0 || len(e.Heads) > MaxClaimedHeads {
		return fmt.Errorf("the cluster has no store, or not 1 to %d heads are listed", MaxClaimedHeads)
	}
	for _, h := range e.Heads {
		t, err := b.topicByID(h.TopicID), h.check()
		if old := b.head(h.TopicID, h.Partition); t == nil || t.Internal || h.Partition < 0 {
			err = ErrHeadUnknown
		} else if old != nil && old.Sequence >= h.Sequence {
			err = ErrHeadSequence
		}
		if err != nil {
			return fmt.Errorf("%s: %w", headKey(h.TopicID, h.Partition), err)
		}
	}
	for _, h := range e.Heads {
		if old := b.head(h.TopicID, h.Partition); old.IsTiered() { // DeleteRecords works during a claim (S8)
			h.LogStart = max(h.LogStart, old.LogStart)
		}
		h.Offset = b.offset
		b.setHead(h.TopicID, h.Partition, h.Head)
	}
	return nil
}

func (*StoreClaimed) Type() string   { return "StoreClaimed" }
func (*BackupsClaimed) Type() string { return "BackupsClaimed" }
func (*HeadsClaimed) Type() string   { return "HeadsClaimed" }

func (*StoreClaimed) Version() int   { return 1 }
func (*BackupsClaimed) Version() int { return 1 }
func (*HeadsClaimed) Version() int   { return 1 }

func (*StoreClaimed) Key() string   { return keyStore }
func (*BackupsClaimed) Key() string { return keyBackups }
func (*HeadsClaimed) Key() string   { return keyHeads }

func (*StoreClaimed) since() int32   { return StoreVersion }
func (*BackupsClaimed) since() int32 { return StoreVersion }
func (*HeadsClaimed) since() int32   { return StoreVersion }

func (e *StoreClaimed) appendFields(w *jsonWriter)   { w.tagged(e) }
func (e *BackupsClaimed) appendFields(w *jsonWriter) { w.tagged(e) }
func (e *HeadsClaimed) appendFields(w *jsonWriter)   { w.tagged(e) }
