package catalog

import (
	"context"
	"encoding/json"
	"errors"
	"iter"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/uuid"
)

// Topic is a topic that clients could see when the backup ended. Internal topics and those in the trash are not saved.
type Topic struct {
	Name       string    `json:"name"`
	ID         uuid.UUID `json:"id"`
	Partitions int32     `json:"partitions"`
	// Settings has the effective value of every topic setting. The image says which of them the topic has set itself.
	Settings map[string]string `json:"settings"`
	// Excluded is set for backup.enable=false. The backup has no heads for the topic, and offsets in it mean nothing.
	Excluded bool `json:"excluded,omitempty"`
	// Frozen is set for remote.log.copy.disable=true. Its heads may be much older than the backup, and than the offsets in it.
	Frozen bool `json:"frozen,omitempty"`
}

// Head is what a backup has of a partition. A partition of a Topic that has no Head is empty, and begins at offset 0.
type Head struct {
	Topic     uuid.UUID `json:"topic"`
	Partition int32     `json:"partition"`
	// Head is nil if nothing is stored. Gap is then set.
	Head *metadata.Head `json:"head,omitempty"`
	// Gap says why the head is older than S16 asks for; it is empty if it is not.
	Gap string `json:"gap,omitempty"`
}

// ReadTopics yields the topics, sorted by name. It ends after an error.
func (d *Descriptor) ReadTopics(ctx context.Context, s objstore.Store) iter.Seq2[Topic, error] {
	return records(sectionReader{ctx: ctx, store: s, d: d, name: sectionTopics, parts: d.Parts.Topics}, decodeTopic)
}

// ReadHeads yields the heads, sorted by the text of the topic id, and then by partition. It ends after an error.
func (d *Descriptor) ReadHeads(ctx context.Context, s objstore.Store) iter.Seq2[Head, error] {
	return records(sectionReader{ctx: ctx, store: s, d: d, name: sectionHeads, parts: d.Parts.Heads}, decodeHead)
}

func decodeTopic(data []byte) (t Topic, err error) {
	if err = json.Unmarshal(data, &t); err == nil && (t.Name == "" || t.ID.IsZero() || t.Partitions < 1) {
		err = errors.New("a topic lacks its name, id or partitions")
	}
	return t, err
}

func decodeHead(data []byte) (h Head, err error) {
	if err = json.Unmarshal(data, &h); err == nil && (h.Topic.IsZero() || h.Partition < 0) {
		err = errors.New("a head lacks its topic or partition")
	}
	return h, err
}
