// Package transport moves the bytes of a client's connection, with or without TLS. It knows nothing of the Kafka protocol.
//
// Invariants:
//
//  1. A connection that waits for data holds no read buffer of the server.
//  2. A write that waits can be interrupted and repeated, without losing or repeating bytes.
//
// Concurrency: the package starts no goroutines. Transport says who may call which method.
//
// Files: transport.go (the interface, and connections without encryption), transport_tls.go (TLS), hangup.go (closing at shutdown),
// sockets*.go (system calls). The tests are in package kafkaserver, because they need a server. Package memnet has connections in
// memory for them.
package transport
