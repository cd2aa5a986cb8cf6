// Package kafkatools lets chronikctl answer to the names of Kafka's command-line tools.
//
// Why it exists: the health checks and init services of Compose files call kafka-topics and others inside the broker's image.
//
// Invariants:
//  1. Standard output has the layout of Kafka's tools, and every failure has exit code 1.
//  2. A flag or property that has no translation is refused, and the error names the command of chronikctl.
//  3. A tool waits for a broker, as Kafka's do: init services rely on it.
//
// Concurrency: a tool runs in one goroutine.
//
// Files: tools.go (names, flags, connecting), topics.go, console.go (producer and consumer), groups.go, cluster.go (the other tools).
package kafkatools
