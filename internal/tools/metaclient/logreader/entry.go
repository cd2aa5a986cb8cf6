package logreader

import (
	"encoding/hex"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// Entry is an entry of the metadata log as a client reads it.
type Entry struct {
	Offset int64
	Epoch  int32
	// Time is zero if the entry has none.
	Time time.Time
	// Key identifies the entity, such as topic/orders.
	Key string
	// Kind is the kind of the entry in the log (event, epoch-start, ...), or "" if it was not sent.
	Kind string
	// Type is the type of the event (TopicCreated), or the kind of an entry that is not an event (epoch-start).
	Type string
	// Hash is the entry's chain hash in hex, or "" if it was not sent.
	Hash  string
	Value []byte
	// Event is nil if the entry is not an event, or if it cannot be decoded. Err is set in the second case.
	Event metadata.Event
	Err   error
	// Author is who caused the change. It is the zero value for changes by the cluster itself, and below metadata.version 2.
	Author metadata.Author
}

// TypeImageHash is the type of an entry that contains the hash of the image before it.
const TypeImageHash = "image-hash"

// typeUnknown is the type of an event that cannot be decoded.
const typeUnknown = "unknown"

// EntryTypes returns all types of log entries: events first, then those that the log itself writes.
func EntryTypes() []string {
	return append(metadata.EventTypes(), "epoch-start", TypeImageHash, "noop", typeUnknown)
}

// decodeEntry decodes a record of the log. The kind of an entry that is not an event is in a header.
func decodeEntry(r *kgo.Record) Entry {
	var at time.Time
	if r.Timestamp.UnixMilli() > 0 {
		at = r.Timestamp
	}
	kind, hash := "", ""
	for _, h := range r.Headers {
		switch h.Key {
		case "hash":
			hash = headerHash(h.Value)
		case "type":
			kind = string(h.Value)
		}
	}
	return RebuildEntry(r.Offset, r.LeaderEpoch, at, string(r.Key), kind, hash, r.Value)
}

// RebuildEntry returns an entry built from its parts, for callers that have stored them. It contains no secrets of users.
func RebuildEntry(offset int64, epoch int32, at time.Time, key, kind, hash string, value []byte) Entry {
	value = metadata.RedactEvent(value)
	e := Entry{Offset: offset, Epoch: epoch, Time: at, Key: key, Kind: kind, Hash: hash, Value: value}
	if kind != "" && kind != "event" && kind != "voters" {
		e.Type = kind
		return e
	}
	ev, atMs, by, err := metadata.DecodeEventAt(value)
	if err != nil {
		e.Type, e.Err = typeUnknown, fmt.Errorf("entry %d: %w", offset, err)
		return e
	}
	e.Event, e.Type, e.Author = ev, ev.Type(), by
	if e.Time.IsZero() && atMs > 0 {
		e.Time = time.UnixMilli(atMs)
	}
	if e.Key == "" {
		e.Key = ev.Key()
	}
	if ms := EventTimeMs(ev); ms > 0 && e.Time.IsZero() {
		e.Time = time.UnixMilli(ms)
	}
	return e
}

// EventTimeMs returns the timestamp of an event, or 0 if it has none.
func EventTimeMs(ev metadata.Event) int64 {
	switch ev := ev.(type) {
	case *metadata.ClusterFounded:
		return ev.TimestampMs
	case *metadata.TopicCreated:
		return ev.TimestampMs
	case *metadata.TopicDeleted:
		return ev.TimestampMs
	}
	return 0
}

// headerHash returns a hash in hex. The header contains it as bytes or in hex.
func headerHash(v []byte) string {
	if len(v) == 2*16 || len(v) == 2*32 {
		if _, err := hex.DecodeString(string(v)); err == nil {
			return strings.ToLower(string(v))
		}
	}
	return hex.EncodeToString(v)
}
