package metadata

import (
	"maps"
	"slices"
)

// Estimates of the live heap, in bytes. TestFootprintCoversTheHeap fails if one is too low.
const (
	topicBytes     = 1800 // with its places in the trees by name, by id and of collisions
	partitionBytes = 300
	replicaIDBytes = 16   // a replica in the lists of its partition
	tombstoneBytes = 1000 // also for a mirror's mark of a deleted topic
	headBytes      = 800
	settingsBytes  = 1000 // a resource that has settings
	settingBytes   = 96
	aclBytes       = 1600 // as if each ACL had a pattern of its own
	userBytes      = 700
	secretBytes    = 320

	// nameCopies is how often a name is stored at most: in its entity, and in the keys of trees.
	nameCopies = 4
)

// Footprint estimates the memory that an image takes on every node, in bytes.
type Footprint struct {
	// Topics covers topics with their partitions, settings and heads, the trash, and tombstones.
	Topics int64
	// Access covers ACLs, users, quotas, and all settings other than those of topics.
	Access int64
}

// Plus returns the sum of two footprints.
func (f Footprint) Plus(o Footprint) Footprint {
	return Footprint{Topics: f.Topics + o.Topics, Access: f.Access + o.Access}
}

// Minus returns the difference of two footprints.
func (f Footprint) Minus(o Footprint) Footprint {
	return Footprint{Topics: f.Topics - o.Topics, Access: f.Access - o.Access}
}

// Footprint returns the footprint of the whole image. It takes constant time.
func (im *Image) Footprint() Footprint {
	return im.tally.bytes.Plus(Footprint{Topics: im.DeletedTopicBytes() + im.HeadBytes()})
}

// DeletedTopicBytes returns the part of the footprint that permanently deleted topics still take.
func (im *Image) DeletedTopicBytes() int64 {
	return int64(im.tombstones.Len()+im.marks.Len()) * tombstoneBytes
}

// HeadBytes returns the part of the footprint that heads take.
func (im *Image) HeadBytes() int64 { return int64(im.heads.Len()) * headBytes }

// ReplicaCount returns the number of replicas on a broker, including those in the trash. It takes
// constant time.
func (im *Image) ReplicaCount(broker int32) int { return im.tally.replicas[broker] }

// TopicBytes returns the footprint of a topic without its partitions and settings.
func TopicBytes(name string) int64 { return topicBytes + nameCopies*int64(len(name)) }

// PartitionBytes returns the footprint of a partition with this number of replicas.
func PartitionBytes(replicas int) int64 { return partitionBytes + replicaIDBytes*int64(replicas) }

// SettingsFootprint returns the footprint of the settings of a resource.
func SettingsFootprint(r Resource, values map[string]string) Footprint {
	if len(values) == 0 {
		return Footprint{}
	}
	n := settingsBytes + nameCopies*int64(len(r.Name))
	for name, value := range values {
		n += settingBytes + allocated(len(name)+len(value))
	}
	if r.Type == ResourceTopic {
		return Footprint{Topics: n}
	}
	return Footprint{Access: n}
}

// Bytes returns the footprint of the ACL.
func (a *ACL) Bytes() int64 {
	return aclBytes + nameCopies*int64(len(a.Name)+len(a.Principal)) + allocated(len(a.Host))
}

// Bytes returns by how much the event increases the footprint. It is negative for a decrease.
func (e *ACLsChanged) Bytes() (n int64) {
	for _, x := range e.Add {
		n += (&ACL{e.ACLPattern, x}).Bytes()
	}
	for _, x := range e.Remove {
		n -= (&ACL{e.ACLPattern, x}).Bytes()
	}
	return n
}

// Bytes returns the footprint of the user. It is 0 for nil, and for a user without credentials.
func (u *User) Bytes() int64 {
	if u == nil || len(u.Credentials) == 0 {
		return 0
	}
	n := userBytes + nameCopies*int64(len(u.Name)) + secretBytes*int64(len(u.Credentials))
	for _, s := range u.Secrets {
		n += allocated(len(s.Salt))
	}
	return n
}

// allocated returns the size of n bytes on the heap, which rounds sizes up by as much as a quarter.
func allocated(n int) int64 { return int64(n + n/4) }

// tally keeps the footprint and the numbers of replicas current while entities change.
type tally struct {
	bytes    Footprint
	replicas map[int32]int // by broker, without zeros
	private  bool          // no image shares replicas
}

// countTopic adds a topic with its partitions if sign is 1, and subtracts it if sign is -1.
func (t *tally) countTopic(topic *Topic, sign int) {
	t.bytes.Topics += int64(sign) * TopicBytes(topic.Name)
	for _, p := range topic.Partitions {
		t.countPartition(p, sign)
	}
}

// replacePartition counts the change of a partition. old is nil for a new one.
func (t *tally) replacePartition(old, cur *Partition) {
	if old != nil && slices.Equal(old.Replicas, cur.Replicas) {
		return
	}
	if old != nil {
		t.countPartition(old, -1)
	}
	t.countPartition(cur, 1)
}

func (t *tally) countPartition(p *Partition, sign int) {
	if !t.private {
		shared := t.replicas
		t.replicas = make(map[int32]int, len(shared))
		t.private = true
		maps.Copy(t.replicas, shared)
	}
	t.bytes.Topics += int64(sign) * PartitionBytes(len(p.Replicas))
	for _, id := range p.Replicas {
		t.replicas[id] += sign
		if t.replicas[id] == 0 {
			delete(t.replicas, id)
		}
	}
}

// countSettings adds the settings of a resource if sign is 1, and subtracts them if sign is -1.
func (t *tally) countSettings(r Resource, values map[string]string, sign int64) {
	f := SettingsFootprint(r, values)
	t.bytes.Topics += sign * f.Topics
	t.bytes.Access += sign * f.Access
}

// share returns the tally for an image. Later changes of t do not affect the result.
func (t *tally) share() tally {
	t.private = false
	return *t
}
