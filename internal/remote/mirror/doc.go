// Package mirror is the director of a cluster's mirrors. It runs while its node is the controller: it schedules the work of each mirror,
// gathers the progress from the leaders, and answers the requests of chronikapi. README.md has the rules and the other packages.
//
// Invariants:
//  1. Without a mirror nothing runs here, and nothing is asked of other nodes.
//  2. Only Create, a promotion, its plan and the guard of X21 wait for a source. Describe and a failover never do, and no mirror waits for another.
//  3. All that must outlast the controller is in the metadata. The rest is read again from the leaders and the source.
//  4. The controller checks every change against the metadata when it is proposed, so none of them can pass a cut-over.
//  5. A number that is not known is chronikapi.None, never 0.
//
// Concurrency: all methods may be called from any goroutine. Each mirror has a watch with goroutines of its own.
//
// Files: director.go (the watches of a term), watch.go (the periodic work of one mirror), watch_source.go (growth and deletions on the
// source), alarms.go (reporting, storing and accepting losses, growth and differences), progress.go (what the leaders report),
// measure.go (states, lag and rates), select.go (the topics of a request), and one for each request: create.go, describe.go with describe_*.go,
// change.go, cut_over.go with promote.go and left_behind.go. gauges.go has the numbers for the metrics.
// readiness.go and readiness_access.go judge whether clients can move (X22), and damage.go adds damaged copies.
//
// Three parts state their own invariants, in their first file:
//
//   - The check of a source: check.go (the order), check_report.go, check_nodes.go (every node tries every broker), check_topics.go,
//     check_batches.go (first batches), check_space.go, check_groups.go, check_access.go (ACLs, users, and what the login cannot see),
//     check_hosted.go (Amazon MSK and Confluent Cloud).
//   - Topics, settings and ACLs: reconciler.go (a pass), reconciler_read.go.
//   - Rounds and promotions: runner.go, runner_rounds.go, runner_promote.go, runner_local.go (this cluster's partitions), runner_groups.go
//     (the source's groups), runner_activity.go (when they last committed), runner_source.go (the source's client), share_groups.go (X24).
package mirror
