// Package bench implements chronik-bench, which measures a Kafka-compatible cluster and verifies that it kept what it acknowledged.
//
// Why it exists: a figure is only as good as its method. Other tools do not state their load model, do not measure latency from the
// intended start, drop samples, do not detect a saturated client, or do not verify that the records exist. This one does all of that, and
// runs against Kafka too, so that both are measured in the same way.
//
// Invariants:
//  1. The report states its load model first: closed loop (N records outstanding), open loop (a rate; latency from the intended start) or
//     async (as much as the client accepts; only the throughput is meaningful).
//  2. No sample is dropped. Records that end in the warm-up are counted as discarded, latencies beyond the histogram as overflow.
//  3. Every payload contains (run, producer, sequence, CRC). An acknowledgement without an offset, or with a lower one than before, is a
//     failure.
//  4. --verify reads everything back. If an acknowledged record is lost, duplicated, reordered or corrupt, the exit code is 1, whatever
//     the speed.
//  5. The measuring path has no locks, and no allocations except for the client library's. One goroutine per client finishes its records
//     and owns its histograms. The sampler takes them over by exchanging pointers. The members of a group are the exception: they share one
//     check and one recorder, and take its lock once per response.
//  6. Ctrl-C ends the load, waits for outstanding records, and reports.
//  7. compare refuses runs whose figures mean different things, and says what limits its conclusions.
//  8. A run with a group uses a new one and deletes it. It changes no setting of a group.
//  9. No topic has one of the run's own names when it starts. So "already exists" for such a name is the answer to a repeated request.
//
// Concurrency: recorder.go describes the exchange of histograms, ring.go the queue of free records in the open loop.
//
// Files: options.go and command.go (flags), run.go (phases), topic.go, names.go (the run's own topics), limit.go, end.go (runs whose cluster is gone).
// Load: produce.go (closed loop), pump.go (open loop, async), consume.go, endtoend.go, transactions.go, operations.go and alter.go (metadata),
// mixed.go, failover.go.
// Groups: group.go (flags, cleaning up), group_join.go, group_read.go (members that read; mode queue), group_backlog.go (mode consume), and for
// mode rebalance: rebalance.go, rebalance_view.go (what the members see together), member.go, member_classic.go.
// Measurements: recorder.go, ring.go, sampler.go, histogramlog.go, environment.go, usage.go, system_*.go, machine*.go (steal time and other
// load). Integrity: payload.go, integrity.go (the check), verify.go (reading back), compacted.go.
// Results: report.go, report_text.go, output.go (formats), output_bench.go, page.go and chart.go (HTML), resultset.go (saved reports), compare.go,
// compare_text.go, sweep.go. The package stats has the significance test.
package bench
