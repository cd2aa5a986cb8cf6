// Package steps holds the decisions of a restore (S17) as sequential functions, which the nodes and the simulation run.
//
// Invariants:
//
//  1. The old cluster's objects are only read.
//  2. The metadata says what is left to do. Any step may be interrupted, and repeated by another controller or leader.
//  3. No topic exists before every node in service refuses groups, and no client is served before all offsets are durable.
//  4. A loss or a cut is in the metadata before the log reflects it, so that every later leader continues the same log.
//
// Concurrency: none. Time, random numbers and parallel work are passed in.
//
// Files: choose.go and choose_topics.go (which backup), saved.go (reading it), plan.go (what will differ), plan_records.go (cuts, losses
// and disk space), plan_topics.go (what only a plan of topics says), direct.go (the controller's steps), offsets.go,
// fill.go (a leader's steps for one partition), copy.go (into the own prefix), download.go (into the log), source.go (reading one
// saved log), gaps.go (cuts and gaps), survey.go (finding them for the plan), salvage.go (the intact batches of a damaged block).
package steps
