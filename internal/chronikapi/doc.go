// Package chronikapi defines Chronik's own requests, which have no equivalent in Kafka's protocol: the state of a node (NodeInfo), its
// counters (NodeStats), the metadata at an offset (GetImage), the content of a node's replica of a partition (PartitionChecksum), nodes that
// join or get no new replicas (AddNode, CordonNode), operations, which are changes to the cluster that take time (StartOperation,
// DescribeOperations, CancelOperation), deleted topics (DescribeTrash, RestoreTopic, PurgeTopics), changes to the metadata that are undone
// (Rollback), who needs permissions (ChangeSecurity), unclean elections with a plan (ElectUnclean), mirrors (CreateMirror, DescribeMirrors,
// ChangeMirror, CutOverMirror), backups (DescribeBackups, ManageBackup, RestoreBackup), the object store (ClaimStore, DescribeStore),
// damaged records that are given up (DiscardDamage), the load of each client (ListClients), a described state that is reached (Apply),
// and the timestamps of the records at many offsets (RecordTimes).
// DeleteIdleGroups deletes abandoned groups by pattern and age, and DeleteTransactionalIDs does so for transactional ids.
//
// The tools use only Kafka's protocol on the kafka port, so that one port, one authentication and one set of permissions are enough.
// These requests therefore use the same protocol, with API keys far above Kafka's. A broker advertises them only to clients whose software
// name starts with "chronik", because other clients infer the broker's release from the set of its keys.
//
// Invariants:
//
//  1. Keys are never changed or reused. New fields are added at the end of a struct in a new version of the request, or as tagged
//     fields, which older readers skip. No field is ever removed.
//  2. One function per struct lists its fields for both encoding and decoding, so that the two cannot differ.
//  3. Decoding never panics, and never allocates more than a small multiple of the received bytes.
//  4. No message contains secrets: images are redacted before they are encoded.
//
// Concurrency: all types are plain values without shared state.
//
// Files: keys.go (the table of APIs), keys_gen.go (generated from it by keys_test.go), wire.go (encoding and decoding of fields),
// reason.go (why a change was made), all_mechanisms.go (a tag for changes of users), node_info.go, certificates.go, outline.go and trouble*.go (parts of it),
// visibility.go (what lists leave out), commit_age.go (a tag for offsets), replication_factor.go (one for topics),
// node_stats.go, latency.go, get_image.go,
// partition_checksum.go, add_node.go, cordon_node.go, start_operation.go, describe_operations.go, healing.go, cancel_operation.go,
// describe_trash.go, restore_topic.go, purge_topics.go, rollback.go, change_security.go, elect_unclean.go, create_mirror.go,
// describe_mirrors.go, mirror_status.go (its parts), change_mirror.go, cut_over_mirror.go, describe_backups.go, manage_backup.go,
// restore_backup.go, claim_store.go, describe_store.go, store_status.go (its parts), discard_damage.go, list_clients.go, apply.go,
// record_times.go, delete_idle_groups.go, delete_transactional_ids.go.
package chronikapi
