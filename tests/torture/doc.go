// Package torture injects faults into three real server processes, their network and their disks while producers and consumers run. It
// then verifies that the cluster has kept all of its guarantees.
//
// The simulator (internal/testkit/sim) covers the replication protocol. This package tests the guarantees of three real processes together.
//
// The load consists of idempotent producers and a non-idempotent one, all with acks=all and unique values; automatically created topics;
// bursts of large records, which are placed, to topics that are deleted afterwards; consumers that follow the log, and others that restart at old offsets;
// increasing group offsets; a consumer group (KIP-848) and a share group (KIP-932) whose members come and go; and instances of an application
// that copies records in transactions with its offsets, is restarted at random, and changes between the classic and the consumer protocol.
// The checks:
//
//  1. Every acknowledged record is present at its offset. Every consumer of an offset receives the same record, from any node.
//  2. Records of idempotent producers occur once. Every producer's records are in order in each partition. There are no gaps.
//  3. A committed group offset is never lower than one that was acknowledged before the request.
//  4. At rest all replicas are in sync again within a time limit, and the data directories of the stopped nodes hold identical bytes
//     below the high watermark of each partition.
//  5. A compacted topic has the final value of each key and no deleted key, and its replicas hold the same records.
//  6. Operations end: when the cluster is whole again, nothing is stuck.
//  7. After each fault all partitions acknowledge records again within a time limit.
//  8. Transactions copy each record exactly once and in order. Consumers of committed records, also those that read from followers, receive all
//     of a transaction or nothing, and nothing of one that was aborted. At rest they reach the end within a time limit.
//  9. While a single fault lasts in a cluster that was whole, all partitions acknowledge records again, and the status names the node or
//     link. The limit for the outage is 10 s with CHRONIK_SPEED=1, and a minute otherwise.
//  10. No partition of the consumer group has two owners. No member is fenced before its session can have ended, whatever happens to the
//     coordinator, and no epoch goes back. At rest the group converges within a time limit.
//  11. No record of the share group is delivered to a request that was sent after its acceptance or rejection was confirmed. At rest the group
//     passes all records within a time limit, and none that no member has accepted or rejected.
//
// The faults of check 9 are called "alone". They include disks that hang or crawl, one-way firewalls, a leader that reaches only the
// controller, long round trips, new addresses, and founders that are replaced by new machines. Each ends as soon as the check is met. The
// report has the longest outage for each kind of damage, as tables for the manual.
//
// Flipped bits and disks that stay full also hit a cluster that is whole, with and without kills. The test does not undo them: it runs the
// commands that the status names, and the cluster must then be healthy, with equal replicas. Only a batch that is damaged on all nodes may be lost.
//
// During each other fault the cluster is also changed: a fourth node joins and leaves, founders are removed and added again, any node gets
// another disk, replicas and leaderships move, and operations are cancelled.
//
// TestTortureWithStore gives the cluster an S3 server that has outages, hangs, delays, loses and repeats requests, and loses answers, at times
// of its own. The main topic and the output of the transactions are tiered and keep about two seconds on disk. Backups and sweeps run every few
// seconds. It adds these checks:
//
//  12. Consumers that start again at the beginning get the same records from the store, and are never reset. No node reports a lost object or
//     another owner.
//  13. Every backup that was kept is intact at the end.
//  14. At rest a sweep leaves only the objects that a backup or a head refers to.
//  15. A complete backup from the time of the load restores, from a faulty store, into a new cluster. That has a prefix of each log with all
//     records that were acknowledged before the backup, and the output for all input below the offsets of the transactions.
//
// TestIsolatedLeaders examines one fault in detail: the node that leads most partitions is isolated from the other nodes, but not from
// clients. All nodes are continuously asked for the offsets and epochs that clients use to move their positions. No answer may be older
// than what was acknowledged before the request.
//
// TestDamageStaysInItsPartition flips one bit at a time in a cluster with little load. A kind of fault is named "topic, site, moment":
//
//   - The topic is replicated, single, tiered, mirrored, compacted-3 or compacted-1. The first and the fifth have three replicas, the
//     others one. The store has all records of the tiered topic, and a fourth process is the mirror's source. Backups may
//     have some records of the mirrored topic, and have none of the others.
//   - The site is a segment, or a WAL record, WAL state, WAL history (any record, also an obsolete one), WAL frame header or WAL commit header.
//     The last commit is spared, because recovery cannot tell damage there from a torn write.
//   - The moment is while running, after a start, before or after a stop or a kill, or before recycling: then another topic is written until
//     the WAL has freed the slot.
//
// After a flip the test reads the topic, runs the commands that the status names until it is HEALTHY, and restarts the node. It checks:
//
//  16. The node starts, the status is HEALTHY again, and the replicas are equal. Damage that a command has ended does not return.
//  17. Every acknowledged record of every topic can be read, unless a discard named its offset or compaction has a later value.
//  18. A discard takes nothing that another replica, the store or the mirror's source has, and nothing for a header in the WAL. For a bit in a
//     batch it takes only that batch; for a batch header in a segment, at most that segment.
//  19. Each node has a bystander: an intact topic with one replica, written without retries. It refuses no record from its first one after a
//     start until the node gets a signal. A bystander with three replicas is written by an ordinary producer, and fails no record.
//
// A failure names a directory with the logs and the data of the nodes, which is kept.
//
// A seed determines the faults, their order and their durations. The targets "leader" and "controller" are resolved when the fault occurs.
//
// Environment: CHRONIK_TORTURE_FAULTS (number of faults), CHRONIK_TORTURE_TIME (duration, instead of a number), CHRONIK_SEED,
// CHRONIK_TORTURE_KINDS (a regular expression for the kinds of faults), and CHRONIK_ISOLATIONS (number of partition leaders to isolate).
// Full disks require the permission to mount; failing and slow disks require strace. Without them these kinds are skipped, and the report
// says so. With -short, faults that are alone or need a remedy occur only if CHRONIK_TORTURE_KINDS is set.
//
// Files: fault.go (faults and their schedule), do.go (fault injection), disk.go (full disks), load_test.go (producers), burst_test.go,
// consume_test.go (consumers, commits), table_test.go (a compacted topic), transfer_test.go (transactions), tally_test.go
// (their checks), member_test.go (check 10), queue_test.go (share consumers), delivery_test.go (check 11),
// change_test.go (changes to the cluster), replace_test.go (nodes and disks that are replaced),
// alone_test.go (check 9), move_test.go (new addresses), outage_test.go (the tables), isolate_test.go,
// remedy_test.go (following the status), flip_test.go (flipped bits), store_test.go (the store and its faults), backup_test.go (checks 13 and 14),
// restore_test.go (check 15), settle_test.go (checks at rest), torture_test.go (the run). For checks 16 to 19: damage_test.go (the run),
// damage_kinds_test.go (what is flipped), damage_cluster_test.go (nodes and topics), walfile_test.go (records in WAL files),
// history_test.go (check 17), bystander_test.go (check 19).
package torture
