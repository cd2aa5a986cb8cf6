// Package chroniktest runs a real Chronik cluster inside a Go test, for any Kafka client.
//
//	cluster := chroniktest.Start(t, chroniktest.Topic("orders", 3))
//	client, err := kgo.NewClient(kgo.SeedBrokers(cluster.Addrs()...))
//
// The nodes listen on free loopback ports, keep their data in a temporary directory, and stop when the test ends. Tests may run in parallel.
//
// Invariants:
//  1. Nodes leave signals, the garbage collector, resource limits and the default loggers alone, and ignore the CHRONIK_ variables.
//  2. A fatal error of a node, such as a failed write to its disk, fails the test and stops that node. The process continues.
//  3. The log of the nodes is printed only if the test fails.
//  4. A node keeps its addresses until the test ends, also while it is stopped.
//
// The package needs Linux or macOS. Its dependencies import net/http/pprof and expvar, which add handlers to http.DefaultServeMux.
//
// Concurrency: Start, StopNode and StartNode may call t.Fatal, so they belong on the goroutine of the test that they get. Calls of StopNode
// and StartNode for one cluster must not overlap.
//
// Files: cluster.go (the API), options.go, member.go (one node), port.go (reserving ports), log.go (the log of the nodes).
package chroniktest
