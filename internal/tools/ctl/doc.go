// Package ctl implements chronikctl, the command line for operating a Chronik cluster and for reading and writing records.
//
// Why it exists: during an incident an operator needs one tool that shows what is wrong, why, and which command to run next.
//
// Invariants:
//  1. Commands consist of a noun and a verb, and help only lists finished ones. `chronikctl status` is an alias of `cluster status`.
//  2. Commands return errors with exit codes (internal/tools/cli). They never exit, and never use os.Stdin, os.Stdout or the clock directly.
//  3. Deleting shows what will be deleted and asks for the cluster's name. Creating needs no confirmation, because it can be undone.
//  4. If some of several items fail, the others are still processed, the output contains every item, and the exit code is 5.
//
// Concurrency: each command runs in one goroutine. The acknowledgements of produce arrive on the client's goroutines and share one mutex.
//
// Files: root.go assembles the command tree from one subpackage for each subject: cluster, topic, group, txn, records, settings, security,
// history, manifest, mirror and profile. What they share is in command, and servertool assembles the part that chronik-server has too.
// kafkatools answers to the names of Kafka's tools. The tests here run whole command lines; unit tests are with their subjects.
package ctl
