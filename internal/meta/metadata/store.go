package metadata

import (
	"errors"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/uuid"
)

// Store is the object store of a cluster. The cluster has one from the moment at which the object owner was created (S6).
type Store struct {
	// URL is store.url of the controller that created owner. It contains no credentials.
	URL       string `json:"url"`
	CreatedMs int64  `json:"createdMs"`
	// LastBackup is the highest number that a backup has had.
	LastBackup int64 `json:"lastBackup,omitempty"`
	// ClaimedMs is the time of the last claim, and ClaimedOffset the offset of its event; 0 for none.
	ClaimedMs     int64 `json:"claimedMs,omitempty"`
	ClaimedOffset int64 `json:"claimedOffset,omitempty"`
	// Doubts is nil if there are none; see Image.StoreDoubts.
	Doubts *StoreDoubts `json:"doubts,omitempty"`

	hash Hash
}

// Sweep is the outcome of a sweep of the store (S9).
type Sweep struct {
	TimestampMs int64 `json:"timestampMs"`
	// Objects and Bytes count what it deleted, and Skipped the topics and partitions that it could not judge.
	Objects int64 `json:"objects"`
	Bytes   int64 `json:"bytes"`
	Skipped int64 `json:"skipped"`
}

// sweepEntity is the last sweep as an image keeps it.
type sweepEntity struct {
	Sweep
	hash Hash
}

// Store returns the cluster's store, or nil if it has none.
func (im *Image) Store() *Store { return im.store }

// LastSweep returns the last sweep; its time is 0 if there was none.
func (im *Image) LastSweep() Sweep {
	if im.sweep == nil {
		return Sweep{}
	}
	return im.sweep.Sweep
}

// StoreCreated records that the object owner was created. From then on it is never created again (S6).
type StoreCreated struct {
	URL         string `json:"url"`
	TimestampMs int64  `json:"timestampMs"`
}

// MaxSweptTopics bounds StoreSwept.Cleared.
const MaxSweptTopics = 50_000

// StoreSwept records a sweep (S9).
type StoreSwept struct {
	Sweep Sweep `json:"sweep"`
	// Cleared are deleted topics that have no objects left, so that their tombstones may expire (S10). Ids without a tombstone are ignored.
	Cleared []uuid.UUID `json:"cleared,omitempty"`
}

const (
	keyStore = "store"
	keySweep = "sweep"
	keyHeads = "heads"
)

// maxStoreText bounds URLs and other texts in the events of the store, in bytes.
const maxStoreText = 4096

// checkStoreText rejects a text that is too long or would not print as text.
func checkStoreText(what, s string) error {
	if len(s) > maxStoreText || !utf8.ValidString(s) || strings.ContainsFunc(s, unicode.IsControl) {
		return fmt.Errorf("%s is not a text of at most %d bytes", what, maxStoreText)
	}
	return nil
}

// CheckStoreURL returns an error for a URL that must not be in the log, which is not secret. The error does not contain the URL.
func CheckStoreURL(url string) error {
	if _, rest, ok := strings.Cut(url, "://"); ok {
		if host, _, _ := strings.Cut(rest, "/"); strings.Contains(host, "@") {
			return errors.New("the URL of the store contains credentials")
		}
	}
	if url == "" {
		return errors.New("the URL of the store is empty")
	}
	return checkStoreText("the URL of the store", url)
}

func (e *StoreCreated) apply(b *Batch) error {
	if b.next.store != nil {
		return errors.New("the cluster already has a store")
	}
	if err := CheckStoreURL(e.URL); err != nil {
		return err
	}
	b.setStore(Store{URL: e.URL, CreatedMs: e.TimestampMs})
	return nil
}

func (e *StoreSwept) apply(b *Batch) error {
	if b.next.store == nil || len(e.Cleared) > MaxSweptTopics {
		return fmt.Errorf("the cluster has no store, or more than %d topics are listed", MaxSweptTopics)
	}
	for _, id := range e.Cleared {
		b.clearStored(id)
	}
	if old := b.next.sweep; old != nil {
		b.exchange(old.hash, Hash{})
	}
	s := &sweepEntity{Sweep: e.Sweep}
	s.hash = s.entity().hash()
	b.exchange(Hash{}, s.hash)
	b.next.sweep, b.storeChanged = s, true
	return nil
}

// clearStored lets the tombstone of a topic expire, if there is one (S10).
func (b *Batch) clearStored(id uuid.UUID) {
	if old, ok := b.tombstones.get(idIndex(id)); ok && old.Stored {
		tomb := *old
		tomb.Stored, tomb.StoredBytes = false, 0
		tomb.hash = tomb.entity().hash()
		b.exchange(old.hash, tomb.hash)
		b.tombstones.put(idIndex(id), &tomb)
	}
}

func (s *Store) entity() record       { return taggedRecord(keyStore, s) }
func (s *sweepEntity) entity() record { return taggedRecord(keySweep, s) }

// setStore replaces the state of the store.
func (b *Batch) setStore(s Store) {
	if old := b.next.store; old != nil {
		b.exchange(old.hash, Hash{})
	}
	s.hash = s.entity().hash()
	b.exchange(Hash{}, s.hash)
	b.next.store, b.storeChanged = &s, true
}

// StorePolicy is what a topic's settings ask of the store (S15). It is zero without a store, and for internal topics.
type StorePolicy struct {
	// BackedUp is set if backups contain the topic: backup.enable is true, and the topic is not in the trash.
	BackedUp bool
	// Tiered is remote.storage.enable. A log is tiered only while its head says so; see Head.Tiered.
	Tiered bool
	// Frozen is remote.log.copy.disable: no further records are uploaded. What is stored stays, and retention still applies to it.
	Frozen bool
	// LocalRetentionMs and LocalRetentionBytes limit what the disks keep of a tiered log; -1 for no limit. They never exceed the topic's
	// retention, and equal it unless the topic is tiered and not frozen.
	LocalRetentionMs, LocalRetentionBytes int64
}

// Uploads reports whether leaders upload new records.
func (p StorePolicy) Uploads() bool { return (p.BackedUp || p.Tiered) && !p.Frozen }

// StorePolicy returns the effective policy of a topic. l are the sources of a broker's settings; the topic's own are taken from the image. Only
// the local retention depends on l, so a caller that does not need it may pass the zero value.
func (im *Image) StorePolicy(t *Topic, l config.Layers) StorePolicy {
	if im.store == nil || t.Internal {
		return StorePolicy{}
	}
	l.Topic = im.Config(ResourceTopic, t.Name)
	p := StorePolicy{BackedUp: config.TopicBool(config.BackupEnable, l) && !t.InTrash(), Tiered: config.TopicBool(config.RemoteStorageEnable, l),
		Frozen: config.TopicBool(config.RemoteCopyDisable, l)}
	p.LocalRetentionMs, p.LocalRetentionBytes = config.LocalRetention(l)
	return p
}
