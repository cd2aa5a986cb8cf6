// Package certs creates the certificates of a cluster and provides the current ones to its connections.
//
// A cluster has one certificate authority, whose key stays off the servers. It signs certificates for nodes, which contain the node's id and
// addresses, and for clients, which contain a name.
//
// Invariants:
//  1. A certificate belongs to a node only if it has the URI chronik://node/ID. Those of clients never have it.
//  2. Private keys are created with mode 0600, and a key that every user of the machine can read is refused.
//  3. A new certificate, key or authority is used only if they fit together. Otherwise the previous ones stay in use.
//  4. A revoked certificate is refused, and the connections that use it end.
//  5. A file is replaced as a whole, never written in place.
//
// Concurrency: a Source is safe for concurrent use. Run owns the reloading.
//
// Files: authority.go (creating certificates), identity.go (whose certificate it is), source.go (loading and reloading), revocation.go
// (revoked certificates), nodes.go (connections between nodes).
package certs
