// Package heads commits the heads and log starts that the leaders on this node propose (S1). The S rules are in ../README.md.
//
// Invariants:
//
//  1. A change is sent unchanged until its outcome is known: the controller has refused it, or this node's replica shows it, a later head or
//     a later leader epoch. Success is reported only when the replica shows the head.
//  2. The local start is frozen from before the change that begins tiering is sent until its outcome is known, even if the caller stops
//     waiting. The change contains that start (S8).
//  3. The change that ends tiering is sent only when all replicas that may be elected have the head's log start.
//
// Concurrency: Client is safe for concurrent use. A call that begins tiering has a goroutine, which Close waits for.
//
// Files: propose.go (the protocol, as a sequential function), client.go (the protocol on a node, and the beginning and end of tiering).
// Package controllerclient has both ends of the peer method.
package heads
