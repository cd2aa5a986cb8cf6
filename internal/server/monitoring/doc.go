// Package monitoring makes a node observable: metrics, health and profiles over HTTP.
//
// Invariants:
//  1. The port answers before the node serves, so that a long recovery can be observed.
//  2. Every value is read from the component that owns it when the metrics are collected; nothing is counted twice.
//  3. docs/reference/metrics.md lists every metric.
//  4. Every set of labels is bounded, and a scrape waits for other nodes and the disk no longer than lagWithin.
//
// Concurrency: everything may be called from any goroutine.
//
// Files: http.go (the port), sync.go (the probe for rolling restarts), metrics.go (the list of metrics), descriptions.go,
// partitions.go (unhealthy partitions), certificates.go (expiry), failures.go (errors and logins), topics.go (traffic), lag.go and lag_share.go (measuring the lag
// of groups), shares.go (share consumers), mirrors.go, store.go, groups.go (reporting it), names.go (labels and their limits), disk.go (duration of syncs).
package monitoring
