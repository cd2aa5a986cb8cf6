// Package kafkaserver serves the Kafka protocol to clients: connections, framing, limits, response order, and one file per API key
// (00_produce.go, 01_fetch.go, ...), so that a directory listing shows what is served.
//
// Invariants:
//
//  1. Responses leave a connection strictly in the order of its requests.
//  2. No input makes the server exceed its memory bounds, loop forever, or panic: sizes are checked before reading, and bodies are
//     validated before they are decoded.
//  3. A produce request with acks=all succeeds only when the partition's high watermark has passed its records.
//  4. Only keys and versions that are served are advertised, with the version ranges of Kafka 4.3.
//  5. Kafka error codes exist only in this package, and an unknown error is never mapped to success.
//  6. With an authorizer, no request is executed before its check in access_table.go, which every API has.
//  7. No response is built before the memory that size_table.go declares for it is reserved. Small ones need no reservation.
//
// Concurrency: each connection has one goroutine, which reads, decodes and runs handlers, one request at a time; Produce does not block it.
// Any goroutine may complete a response in the connection's slots. The goroutine that completes the slot at the head writes without
// blocking; a second goroutine of the connection sends what the socket did not accept. A large fetch response is streamed by the
// connection's own goroutine while its slot is at the head.
//
// Memory is bounded by Limits: read buffers by three budgets (ChunkBytes, FrameBytes, LargeFrameBytes), decoded requests and responses by
// FetchBytes, fetch sessions by budget.FetchSessions. A response is reserved before it is built (reserve.go). When a budget runs short,
// memory is reclaimed from clients that make no progress. Clients that make progress are never disconnected by a time limit.
//
// Files: server.go (listeners, limits, Shutdown), handlers.go (the types that serve the APIs), view.go (what all of them know),
// not_ready.go (clients that connect before the node serves), conn.go (the reader), slot.go
// (ordered responses, the writer), janitor.go (timeouts), evict.go (idle connections at the limit), frame.go (input checks; those of
// bodies are in package wire), login*.go (authentication with SASL), pending.go (connections that have not authenticated),
// principal.go (the names of a client with a certificate),
// access.go (what a client may do), access_table.go (what
// each API requires) with the other access_*.go, visibility.go (what lists leave out), audit.go (who did what), loggers.go (the log level),
// dispatch.go (registration), response.go (encoding), budget.go,
// buffer.go, limits*.go and reclaim.go (memory), errors*.go (error codes),
// reserve.go (memory for a response), size_table.go (how much each API needs) with the other size_*.go,
// fetch_session.go, fetch_session_budget.go (which sessions are kept), fetch_stream.go,
// fetch_idle.go (partitions of a session that a fetch need not visit),
// fetch_shared.go (records that consumers share), fetch_stored.go (records of tiered topics), metadata_topic.go (the metadata log as a topic),
// share_response.go (what ShareFetch and ShareAcknowledge have in common), share_coordinator.go (the topic of share state),
// mirror_requests.go (what the requests about mirrors have in common), topics.go (lookups), read_only.go (partitions of mirrors), admin_call.go and forward*.go (requests to the controller),
// quota.go and quota_mutations.go (quotas), stats*.go, latency.go, mentions.go (repeated names), outline.go (a part of NodeInfo), survey.go (the same facts for other nodes),
// and NN_*.go, one per API key.
//
// To add an API: write NN_name.go with a handler `handleX(r *request, req *kmsg.XRequest) kmsg.Response` on the type in handlers.go that
// has its subject, register it in its init function as register shows, run go generate in package wire, say in access_table.go what it
// requires and in size_table.go how large its response can be, and map new domain errors with mapErrors.
//
// To add an API that the controller answers (one that changes metadata): write the operation as a method of controller.Controller, or of
// the component that executes it, and NN_name.go with two methods of adminAPIs or operatorAPIs that registerAdmin combines. One calls the
// operation and returns its results; it runs on the controller. The other one builds the response from the results or the error.
// Forwarding, retries, timeouts and unknown outcomes need no code.
package kafkaserver
