// Package controllerclient is how everything on a node reaches the controller, the node that leads the metadata log. The controller may be
// this node: then a request runs here. Otherwise it is sent to the controller's node.
//
// # Invariants
//
//  1. A request runs only on a node that leads the metadata log. It never runs here just because the controller is not reachable.
//  2. NothingDone(err) is true only if the request changed nothing. If a change may have been appended, the error is
//     metalog.ErrUnknownOutcome, and only requests that can be repeated without harm are sent again.
//  3. No call outlives its context, and none waits for more than maxWait. A call also ends when another node takes over.
//  4. The changes of a Stream take effect in the order of Submit, by the rules of package ordering.
//
// # To add a request
//
// A request of Kafka's protocol, or of Chronik's own API keys, needs nothing here: write a method of the component that executes it and one
// file in internal/server/kafkaserver, which explains how. For a request between nodes, add a method of Client and its handler to one file here, as
// in isr.go, and register the handler in Serve.
//
// # Concurrency
//
// All methods are safe for concurrent use. Each batch in flight has a goroutine, which also ends its changes.
//
// # Files
//
//	client.go     Client; do, which chooses the controller, repeats, and decides whether the outcome is known
//	broker.go     registration, heartbeats, applied metadata offsets
//	isr.go        ISR changes, among them hand-overs, that leaders propose
//	resign.go     the resignation of a node that stops
//	mirror.go     halts and cut-over offsets that the leaders of mirror partitions report
//	heads.go      heads and log starts of stored partitions, which their leaders propose
//	catchup.go    waiting for the metadata that the controller has
//	admin.go      requests of clients, which the Kafka server forwards
//	pipeline.go   streams: the changes of clients that wait for a batch or for its response
//	batch.go      sending and executing a batch
//	gate.go       tickets, and the controller's gates that check them
//
// Each file contains both sides of its requests, so that a format has one place. Formats are shared with the previous release: during an
// upgrade, the controller may run either.
package controllerclient
