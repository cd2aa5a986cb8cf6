// Package sim runs the protocol of the metadata log, with the same core.Consensus as in production, on simulated machines under faults. It
// checks the protocol's invariants with a complete view of all nodes.
//
// Consensus bugs hide in rare orders of events that tests with real processes do not reach. In the simulator a seed determines the whole
// run: there is one scheduler, one source of randomness and no clock. A million runs take minutes, and one command replays a failure:
//
//	CHRONIK_SEED=4711 go test ./internal/testkit/sim -run TestSeeds -v
//
// The simulated faults are: an election oracle that names leaders as badly as possible (two in a term, stale terms, members that do not
// vote); messages that are lost, repeated, reordered and delayed, and links cut in one direction; process crashes and power failures;
// commits that are torn, or that survive a process crash only in the page cache; damage to old commits, detected at the next start; wiped
// disks, with the member removed and added again; disks restored to an older state; voters added and removed; images, their installation,
// and recycled logs. Event weights are drawn per seed, so that some seeds concentrate on a single kind of event.
//
// "No violation" proves nothing unless the simulator can fail. Every rule of the protocol therefore has a mutation that leaves it out
// (internal/meta/metalog/core/testdata/mutations; disk bugs are in this package), and TestScorecard requires that each is found within its
// budget of seeds. To replay one:
//
//	CHRONIK_BUG=late-ack CHRONIK_SEED=13 go test ./internal/testkit/sim -run TestScorecard -v
//
// # Invariants of the simulator
//
//  1. A run depends only on its seed and options: not on map order, time or goroutines.
//  2. A core acts only through its Output. The simulator never changes a core's state.
//
// # Concurrency
//
// A run uses one goroutine. Many runs may execute concurrently.
//
// # Files
//
//	world.go    nodes, scheduler, event weights
//	disk.go     commits, what survives a crash, recovery
//	faults.go   crashes, damage, wipes, restored disks, cut links
//	actions.go  claims, proposals, changes of voters, images
//	check.go    the invariants
//	liveness.go the end of a run: faults stop, and the log must make progress
//	bugs.go     the scorecard
//
// # The data plane
//
// A plane is a second world: machines with replicas of one or two partitions, driven by package replica/core, and the real
// controller.Controller, which decides on metadata images. The plane replaces the goroutines and streams of package replica: frames with
// sequences, cumulative acks, refusals, readiness, connections whose two ends detect a break at different times, and a WAL with one commit
// being written. Metadata is either one history that machines see with a delay (TestPlaneSeeds), or the log of a World with its own
// faults, in which deposed controllers continue to decide (TestEndToEndSeeds). To replay a seed: CHRONIK_SEED=n go test ./internal/testkit/sim
// -run '^TestPlaneSeeds$' -v.
//
//	plane.go          machines, event weights, crashes, wipes, lost commits
//	plane_events.go   the scheduler
//	plane_log.go      the WAL and the logs of a machine
//	plane_replica.go  roles, received pushes, high watermarks
//	plane_stream.go   streams: frames, acks, refusals, readiness
//	plane_produce.go  clients
//	plane_meta.go     the history of metadata, and the controllers' log
//	plane_control.go  registration, fencing, ISR proposals, elections
//	plane_unclean.go  unclean elections, by command and by setting
//	plane_confirm.go  heartbeats, and clients that request the end offset of a log
//	plane_ends.go     consumers that have read all that a replica serves
//	plane_full.go     the metadata log of a World, which replaces the history
//	plane_handover.go planned leader changes, and records with acks=1
//	plane_yield.go    leaders that are cut off or resign, and followers that count as slow
//	plane_trials.go   single faults of that kind, and the times of their remedies
//	plane_moves.go    reassignments, and the logs of replicas that are added and removed
//	plane_clean.go    log compaction, and consumers that build a table
//	plane_space.go    followers whose disks are full
//	plane_check.go    the invariants
//	plane_live.go     the end of a run
//	plane_bugs.go     the scorecard: mutations of replica/core, and bugs in the code around it
//
// Transactions have their own simulation, in package txnsim, damaged ranges in package repairsim, and the admission of
// heavy writers in package flowsim. Package seeds runs all simulators and lists their variables, and package events is the queue of those with a clock.
package sim
