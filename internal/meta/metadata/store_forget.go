package metadata

import (
	"errors"
	"slices"

	"github.com/chronik-io/chronik/internal/config"
)

func init() { register[StoreForgotten]() }

// StoreForgotten gives up the store (S19). It removes all heads and backups, and turns tiering off. The cluster may then set up another one.
type StoreForgotten struct {
	URL string `json:"url"`
}

func (e *StoreForgotten) apply(b *Batch) error {
	if s := b.next.store; s == nil || s.URL != e.URL || b.next.Restore() != nil {
		return errors.New("the cluster has another store or none, or a restore is running")
	}
	for _, t := range slices.Collect(walkFrom[*Topic](b.topics.root(), nil)) {
		for n := range int32(len(t.Partitions)) {
			if old := b.head(t.ID, n); old != nil {
				b.noteOldHead(t.ID, n, old)
			}
		}
		b.removeHeads(t)
		if own := b.config(Resource{ResourceTopic, t.Name}); own[config.RemoteStorageEnable] == "true" {
			// Tiering has fixed the policy (S5). The default of the brokers could compact the topic.
			off := ConfigChanged{Resource: ResourceTopic, Name: t.Name, Set: map[string]string{config.CleanupPolicy: "delete"},
				Remove: []string{config.RemoteStorageEnable}}
			if err := off.apply(b); err != nil {
				return err
			}
		}
	}
	for _, tomb := range slices.Collect(walkFrom[*Tombstone](b.tombstones.root(), nil)) {
		b.clearStored(tomb.ID)
	}
	b.removeBackups(func(*Backup) bool { return true })
	if old := b.next.sweep; old != nil {
		b.exchange(old.hash, Hash{})
	}
	b.exchange(b.next.store.hash, Hash{})
	b.next.store, b.next.sweep, b.storeChanged = nil, nil, true
	return nil
}

func (*StoreForgotten) Type() string                 { return "StoreForgotten" }
func (*StoreForgotten) Version() int                 { return 1 }
func (*StoreForgotten) Key() string                  { return keyStore }
func (*StoreForgotten) since() int32                 { return ForgetVersion }
func (e *StoreForgotten) appendFields(w *jsonWriter) { w.tagged(e) }
