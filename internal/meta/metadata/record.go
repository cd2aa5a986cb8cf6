package metadata

import (
	"strconv"
	"strings"
)

// record is the canonical form of an entity, which is stored in snapshots and hashed.
type record struct {
	key   string
	value []byte
}

func (r record) hash() Hash {
	if strings.HasPrefix(r.key, userPrefix) {
		return entityHash(r.key, withoutSecrets(r.value))
	}
	return entityHash(r.key, r.value)
}

func newRecord(key string, fields func(w *jsonWriter)) record {
	w := jsonWriter{buf: make([]byte, 0, 256)}
	w.buf = append(w.buf, '{')
	fields(&w)
	return record{key, append(w.buf, '}')}
}

func (c *Cluster) entity() record {
	return newRecord(keyCluster, func(w *jsonWriter) {
		w.str("id", c.ID)
		w.int("foundedMs", c.FoundedMs)
		w.int("metadataVersion", int64(c.MetadataVersion))
		w.levelMap("features", c.Features)
		objects(w, "founders", c.Founders, appendVoter)
		if c.HiddenBefore != 0 {
			w.int("hiddenBefore", c.HiddenBefore)
		}
		if c.Restore != nil {
			w.object("restore", func(w *jsonWriter) { w.tagged(c.Restore) })
		}
	})
}

func (v *voterSet) entity() record {
	return newRecord(keyVoters, func(w *jsonWriter) { objects(w, "voters", v.Voters, appendVoter) })
}

func (p *producerIDs) entity() record {
	return newRecord(keyProducerIDs, func(w *jsonWriter) { w.int("next", p.Next) })
}

func (b *Broker) entity() record {
	return newRecord(brokerKey(b.ID), func(w *jsonWriter) {
		w.int("id", int64(b.ID))
		w.int("epoch", b.Epoch)
		w.uuid("incarnation", b.Incarnation)
		w.uuid("diskId", b.DiskID)
		objects(w, "endpoints", b.Endpoints, appendEndpoint)
		w.str("rack", b.Rack)
		w.bool("fenced", b.Fenced)
		if b.Stopping { // omitted if false, like in builds that did not have the field, so that all builds compute equal hashes
			w.bool("stopping", true)
		}
	})
}

func (t *Topic) entity() record {
	return newRecord(topicKey(t.Name), func(w *jsonWriter) {
		w.str("name", t.Name)
		w.uuid("id", t.ID)
		w.bool("internal", t.Internal)
		w.int("createdMs", t.CreatedMs)
		if t.InTrash() { // these fields are omitted if zero, for the same reason as Broker.Stopping
			w.str("formerName", t.FormerName)
			w.int("trashedMs", t.TrashedMs)
			w.int("trashedOffset", t.TrashedOffset)
		}
		if t.RestoredMs != 0 {
			w.int("restoredMs", t.RestoredMs)
			w.int("pausedMs", t.PausedMs)
		}
		if len(t.EarlierNames) > 0 {
			w.strings("earlierNames", t.EarlierNames)
			w.int("forgottenMs", t.ForgottenMs)
		}
		if t.Mirror != nil {
			w.object("mirror", t.Mirror.appendFields)
		}
	})
}

func (t *Tombstone) entity() record {
	return newRecord(tombstoneKey(t.ID), func(w *jsonWriter) {
		w.uuid("id", t.ID)
		w.str("name", t.Name)
		w.int("deletedMs", t.DeletedMs)
		if t.Stored {
			w.bool("stored", true)
			w.int("storedBytes", t.StoredBytes)
		}
	})
}

func (c *configResource) entity() record {
	return newRecord(c.Key(), func(w *jsonWriter) {
		w.str("resource", string(c.Type))
		w.str("name", c.Name)
		w.stringMap("values", c.values)
	})
}

// entity returns the partition's record. The partition itself does not contain the topic's name.
func (p *Partition) entity(topic string, n int32) record {
	w := jsonWriter{buf: make([]byte, 0, 160)}
	w.buf = append(w.buf, '{')
	w.str("topic", topic)
	w.int("partition", int64(n))
	w.ints("replicas", p.Replicas)
	w.ints("isr", p.ISR)
	w.ints("elr", p.ELR)
	w.ints("adding", p.Adding)
	w.ints("removing", p.Removing)
	w.int("leader", int64(p.Leader))
	w.int("leaderEpoch", int64(p.LeaderEpoch))
	w.int("partitionEpoch", int64(p.PartitionEpoch))
	if p.UncleanEpoch != 0 { // omitted if 0, for the same reason as Broker.Stopping
		w.int("unclean", int64(p.UncleanEpoch))
	}
	if len(p.Original) > 0 {
		w.ints("original", p.Original)
	}
	if len(p.Added) > 0 {
		w.ints("added", p.Added)
	}
	if p.Planned {
		w.bool("planned", true)
	}
	if p.Mirror != nil {
		w.buf = p.Mirror.appendTo(w.buf)
	}
	if p.Restore != nil {
		w.buf = p.Restore.appendTo(w.buf)
	}
	key := make([]byte, 0, 32)
	key = append(append(append(key, "partition/"...), topic...), '/')
	return record{string(strconv.AppendInt(key, int64(n), 10)), append(w.buf, '}')}
}

// records yields all entities of an image, except those that were never set.
func (im *Image) records(yield func(record) bool) {
	if im.cluster.ID != "" && !yield(im.cluster.entity()) {
		return
	}
	if len(im.voters.Voters) > 0 && !yield(im.voters.entity()) {
		return
	}
	if im.producerIDs.Next > 0 && !yield(im.producerIDs.entity()) {
		return
	}
	for _, o := range im.operations {
		if !yield(o.entity()) {
			return
		}
	}
	for b := range im.Brokers() {
		if !yield(b.entity()) {
			return
		}
	}
	for n := range walk(im.nodes) {
		if !yield(n.entity()) {
			return
		}
	}
	for c := range walk(im.configs) {
		if !yield(c.entity()) {
			return
		}
	}
	for a := range im.ACLs() {
		if !yield(a.entity()) {
			return
		}
	}
	for u := range im.Users() {
		if !yield(u.entity()) {
			return
		}
	}
	if !im.mirrorRecords(yield) || !im.storeRecords(yield) {
		return
	}
	for t := range im.Tombstones() {
		if !yield(t.entity()) {
			return
		}
	}
	for t := range im.Topics() {
		if !yield(t.entity()) {
			return
		}
		for n, p := range t.Partitions {
			if !yield(p.entity(t.Name, int32(n))) {
				return
			}
		}
	}
}

// mirrorRecords yields the mirrors and their marks. It returns false if yield does.
func (im *Image) mirrorRecords(yield func(record) bool) bool {
	for _, m := range im.mirrors {
		if !yield(m.entity()) {
			return false
		}
	}
	for m := range walk(im.marks) {
		if !yield(m.entity()) {
			return false
		}
	}
	return true
}
