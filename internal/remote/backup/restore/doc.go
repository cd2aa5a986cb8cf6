// Package restore fills an empty cluster from a backup, or a running one with single topics (S17 in internal/remote/tier/README.md). The
// decisions are in package steps and in the events of metadata; this package runs them.
//
// A restore has three phases, which the metadata records:
//
//	topics   the controller restores users, ACLs, quotas and settings of groups, and creates the topics, read-only
//	records  each leader copies and downloads its partitions, and reports them
//	offsets  the controller has the coordinators store the offsets; one event then makes all partitions writable
//
// A restore of topics has the same phases, but touches only its topics.
//
// Replicas treat a restored partition like one of a mirror, whose cut-over (X15) is the end of the restore.
//
// Concurrency: Director.Run and Filler.Run each own one goroutine, which sleeps while no restore runs. The Filler has one more for each of
// at most maxJobs partitions.
//
// Files: director.go (the controller's loop), answer.go and answer_topics.go (requests of tools), filler.go (the leaders' loop), log.go (a replica as a
// steps.Log), window.go (how much the store copies at once), calls.go (between nodes), groups.go (offsets on their way to coordinators).
package restore
