// Package realkafka runs Apache Kafka for tests, as processes on free loopback ports with directories of their own.
//
// Why it exists: what a mirror does with Kafka's batches, cleaner, coordinators and authorizer can only be shown with Kafka itself.
// Releases before 4.0 run with ZooKeeper, as most of their clusters do.
//
// The jars come from Maven Central, through scripts/need-jars.sh. CHRONIK_CLIENTS_DIR keeps them (default .venv/clients).
//
// Invariants:
//  1. Each process is killed when its test ends, and the end of its log is printed if the test failed.
//  2. A broker keeps its ports and its directory across restarts.
//
// Concurrency: only one goroutine may use a Cluster.
//
// Files: cluster.go (brokers and their settings), process.go (one Java process), jars.go.
package realkafka
