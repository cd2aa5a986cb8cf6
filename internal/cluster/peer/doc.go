// Package peer carries all messages between nodes on the wal port, except Raft's.
//
// Metadata, heartbeats, forwarded requests and bulk replication share one port and one handshake, but must not delay each other.
// Therefore connections have one of three classes, a control connection has lanes by priority, and every queue is bounded. What does not
// fit is dropped or rejected at the sender, which can decide whether to retry.
//
// Invariants:
//  1. No frame reaches a handler before both sides have accepted the other's Hello: protocol version, cluster, genesis, node and disk.
//  2. A process that has not adopted a genesis (Hello.Founding) can call and serve only the founding methods.
//  3. A connection belongs to one process of the other node. After a restart there is a new connection with a new nonce.
//  4. Frames are delivered complete, with a valid checksum and in the order of their lane; otherwise the connection is closed.
//  5. Call fails with ErrUnreachable or ErrBusy only if the handler did not run. If that is unknown, it fails with ErrUnknown.
//  6. The dialer reconnects. Each direction between two nodes has its own connection, so that a one-way network failure is visible.
//  7. A refused dial proves the end of a process only at the IP address and port where that process was reached.
//
// Concurrency: all methods of Mesh are safe for concurrent use. Each control connection has a reader and a writer goroutine. Cast handlers
// run on the reader and must not block; call handlers run on their own goroutines, bounded per connection. Watchers are called one at a
// time, in order, on a goroutine of the mesh.
//
// Files: mesh.go (options, listener, peers to dial), hello.go (identity, handshake), refusal.go (errors), frame.go (frame format),
// queue.go (lanes of a connection), link.go (dialing), address.go (where to dial),
// conn.go (control connections), rpc.go (calls), typed.go (calls in JSON), stream.go (live and catch-up),
// status.go (events, state), inspect.go (who listens at an address), metalog.go (messages of the metadata log).
package peer
