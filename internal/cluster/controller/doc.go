// Package controller turns requests of administrators, clients and nodes into metadata events.
//
// It is the single place that decides whether a topic may be created, a setting changed or a leader elected,
// based on the latest image and the rules of Apache Kafka 4.3. Every operation is one proposal to the
// metadata log. Its closure reads the working image, which includes all earlier proposals, and returns events
// or a refusal. Two requests can therefore never both create the same topic, and no lock is needed.
//
// Controller has the operations on topics, settings, users, brokers and nodes, and the background work. Healing, Mirrors, Store, Restores and
// Rollbacks have those of one feature each; a new feature gets such a type. None of them sees the Controller. They share the proposer,
// and the decisions of settingRules and topicRules.
//
// # Invariants
//
//  1. A nil error for an item of a request means that its events are committed and applied on this node.
//  2. A refused item changes nothing; the other items of its request are executed.
//  3. No operation depends on the state that an earlier call saw: each closure decides on the image that it
//     receives, and may run again.
//  4. Users never create, alter or delete the cluster's own topics.
//  5. Requests that the cluster cannot honour are refused, such as compaction below its metadata.version, or more partitions than
//     Limits allows.
//  6. Clients add no metadata that a node lacks the memory for. Internal topics, deletions, the trash and operations are exempt.
//
// # Concurrency
//
// All methods are safe for concurrent use. They block until the log has committed and applied the events.
// Closures run on the log's owner goroutine, one at a time.
//
// # Files
//
//	controller.go     Controller, its options and its parts
//	proposer.go       drafts, and how they are proposed
//	errors.go         refusals
//	layers.go         settingRules, and where the value of a setting comes from
//	create_topics.go  topicRules, CreateTopics and automatic creation
//	delete_topics.go  DeleteTopics and the removal of tombstones
//	trash.go          deleted topics that can be restored, and when they are deleted permanently (topic.delete.delay.ms)
//	trash_space.go    which topics leave the trash early, and the forecast of that
//	trash_requests.go what users do with the trash; trash_operations.go: what operations do not wait for
//	partitions.go     CreatePartitions and checks of manual assignments
//	capacity.go       the memory limits of the nodes, and what they refuse; capacity_charge.go: what this node uses
//	rollback.go       undoing changes; rollback_scope.go, rollback_steps.go
//	apply.go          a described state, reached in one proposal; apply_steps.go: the differences; apply_plan.go: their risks
//	configs.go        IncrementalAlterConfigs and AlterConfigs
//	group_configs.go  what the settings of groups must satisfy
//	setting_warnings.go  log lines about settings that have no effect, or get one
//	elect.go          ElectLeaders
//	elect_unclean.go  the plan of an unclean election: which replica leads, and what the others lose
//	elect_outages.go  unclean.leader.election.enable
//	run.go            the controller's background work
//	isr.go            changes of the ISR that leaders propose; ChangeISR
//	handover.go       planned changes of leader: leaders are asked to hand over, and propose the next one
//	yield.go          whether a leader that is cut off from its followers may yield
//	reassign.go       AlterPartitionReassignments, and the loop that ends reassignments
//	reassign_decide.go  how a reassignment starts, changes its target and ends: pure decisions
//	operations.go     operations: how they are planned, started and cancelled
//	reconcile.go      the next step of the running operations: a pure decision, and the loop that takes it
//	kept_plans.go     plans that are kept between the steps, and when they are made again
//	heal.go           when the replicas of a dead node are rebuilt; heal_attendance.go: since when nodes are down; heal_step.go: the steps
//	progress.go       how far operations are, and what makes no progress
//	drain.go          leaderships that move off nodes that are drained or leave
//	fitness.go        which brokers can serve a partition, and hand-overs by the others; conditions.go: what their heartbeats say
//	usage.go          the sizes of disks and replicas, and the planner's input
//	failover.go       changes of ISRs and leaders when a broker registers, fails or stops: pure decisions
//	successors.go     which replica leads next
//	many_partitions.go  proposals that change thousands of partitions
//	rebalance.go      when leaderships move back to preferred leaders
//	nodes.go          nodes that join and leave, and disks that are replaced
//	only_copies.go    the guard against losing partitions with a disk
//	finalize.go       the metadata.version after an upgrade
//	abandon.go        partitions that only a removed node has; lost_disks.go is for several nodes at once
//	estimate.go       how long an operation takes
//	voters.go         which nodes vote on the metadata log; voters_racks.go: how they are spread over racks
//	restore.go        the phases of the restore of a backup; restore_topics.go, restore_access.go: what it creates
//	mirrors.go        mirrors that are created and deleted; mirror_guards.go: what users may not do to their topics and names
//	mirror_topics.go  the topics and partitions that a mirror creates; mirror_settings.go, mirror_acls.go: what else it copies
//	mirror_halts.go   halts, pause and resume; mirror_progress.go: the hourly record
//	mirror_cut_over.go  steps 1 and 3 of a cut-over
//	store.go          heads, backups and sweeps; store_settings.go: what tiering requires; store_tombstones.go: tombstones that wait for a sweep
//	brokers.go        registration, fencing, producer id blocks
package controller
