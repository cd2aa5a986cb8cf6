// Package metadata holds the metadata of a Chronik cluster as an immutable value: brokers, topics, partitions, settings, producer id
// blocks, voters and the ids of deleted topics.
//
// The metadata log is a list of events, and every node, tool and test must derive the same state from the same list. This package is the
// one pure function that does so: an Image plus an Event is the next Image. It uses no clock, no randomness, no I/O and no map iteration
// order; identifiers and timestamps are part of the events.
//
// # Invariants
//
//  1. An Image is immutable, and so is every pointer, slice and map reached from it.
//  2. Apply is atomic: it applies the whole event, or returns an error and leaves the image unchanged.
//  3. Epochs only increase: the broker epoch with each registration, the leader epoch with each new leader (and with
//     some events of mirrors, which keep the leader), and the partition epoch by
//     exactly one with each change of the partition.
//  4. In each partition the in-sync replicas (ISR) are replicas, the leader is in the ISR or is -1, and the eligible leader replicas
//     (ELR) are replicas outside the ISR.
//  5. A topic id is never reused: a deleted topic leaves a tombstone that blocks it.
//  6. Images with equal content have equal hashes, whatever their history; the hash is the sum of the hashes of the entities.
//  7. From metadata.version 1 on, only nodes register as brokers, with the disk that they were admitted with. A disk that was removed or
//     replaced is refused permanently.
//  8. A topic in the trash has a name that no client can use. What answers clients uses ClientTopic, ClientTopicByID and ClientTopics;
//     everything that cares for replicas uses all topics (B7, B9).
//  9. An event or entity whose type or version this build does not support is an error. The reader must stop, never skip it.
//
// # Versions
//
// A cluster runs for a while with two builds while it is upgraded. The finalized metadata.version (Cluster.MetadataVersion) says what the
// log may contain: a new event has a method since, and a batch refuses it with ErrVersion below that version. New fields of entities come
// into being only through such events, and are omitted from the entity's record while they are zero, so that all builds compute equal
// hashes. VersionFinalized raises the version when all members support it.
//
//	0  the first builds
//	1  VersionFinalized, reassignment of replicas, nodes that join and leave, operations
//	2  the trash, authors of changes, compacted topics, transactions, reassignments that belong to operations
//	3  users, access control lists (ACLs), client quotas
//	4  settings that earlier builds ignore or refuse, random digests of credentials, failover from nodes that make no progress,
//	   changes that are forwarded in batches, bulk that is written straight to segments, groups of the consumer protocol,
//	   share groups, settings of groups, mirrors, backups and tiered topics
//	5  repairing and discarding damaged ranges, former names of restored topics, more rollbacks that must allow data loss, healing,
//	   deleting backups, giving up the store, mirrors that tier their copies, losses and growth of mirrors
//	6  placeholders for damaged batches in the WAL, mirrors count discarded offsets apart from other losses,
//	   marks on damaged backups, and doubts about the store
//
// # Concurrency
//
// Images, topics, partitions and deltas may be read by any number of goroutines. A Batch belongs to one goroutine.
//
// # Files
//
//	image.go      Image and its accessors
//	tree.go       the sorted maps in an image
//	entity.go     the entities in an image
//	isr.go        changes of ISRs, as leaders propose them, and what leaders and controller both derive from an image
//	node.go       the members of the cluster, which are founders or were added
//	settings.go   which table describes the settings of a resource
//	only_copy.go  the partitions that are lost with the disk of a node
//	event.go      the events and the table of their types
//	author.go     who caused a change
//	codec.go      events and entities as JSON
//	batch.go      Batch, which applies events, and Delta
//	replayer.go   Replayer, which applies the entries of a long log without copying topics
//	apply_*.go    the preconditions and the effect of each event
//	trash.go      deleted topics that can be restored
//	acl.go        access control lists; internal/security/authz decides with them
//	acl_set.go    changes and hashes of the ACLs of a pattern, and the index by principal; acl_filter.go: searches
//	footprint.go  the memory that an image takes, and the number of replicas on each broker
//	user.go       users and their credentials; user_digest.go keeps digests and hashes from exposing passwords
//	quota.go      whom client quotas limit; they are settings
//	mirror.go     mirrors; mirror_topic.go: their topics and partitions; mirror_mark.go: deleted topics; mirror_acl.go: copied ACLs
//	mirror_events.go  the events of mirrors; mirror_codec.go
//	store.go      the object store, its sweeps, and what a topic's settings ask of it; store_events.go, store_image.go, store_forget.go
//	head.go       what the store has of a partition; head_change.go: how leaders change that; head_codec.go
//	backup.go     backups and when they expire; store_damage.go: what checks have found in the store
//	restore.go    the restore of a backup; restore_events.go, restore_apply.go, restore_gaps.go
//	operation.go  operations: changes to the cluster that take time
//	version.go    metadata.version: what the log may contain
//	snapshot.go   the file format of an image: sorted keyed records
//	diff.go       the differences between two images
//	undo.go       how changes are undone; undo_fields.go, undo_class.go, undo_mirror.go
package metadata
