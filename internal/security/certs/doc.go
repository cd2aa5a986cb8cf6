// Package certs creates the certificates of a cluster and provides the current ones to its connections.
//
// The authority that this package creates signs certificates for nodes, which contain the node's id and addresses, and for clients, which
// contain a name. Any other authority can take its place, and the listeners for clients can have a certificate and authorities of their own.
//
// Invariants:
//  1. A certificate belongs to a node only if it has the URI chronik://node/ID and is from an authority in Files.CA. The authorities of
//     clients admit no node.
//  2. Private keys are created with mode 0600, and a key that every user of the machine can read is refused.
//  3. Authorities, revocation lists and certificates are reloaded separately. A part that is broken, or that would take the node out of its
//     cluster, is not used: the previous one stays, and State says so.
//  4. A certificate is refused if it or one of its authorities is revoked or removed, and the connections that use it end.
//  5. No block of a PEM file is passed over without a message.
//  6. A file is replaced as a whole, never written in place.
//
// Concurrency: a Source is safe for concurrent use. Run owns the reloading.
//
// Files: authority.go (creating certificates), revocation.go (revoking them), identity.go (whose certificate it is), pem.go (reading files),
// source.go (loading and reloading), pair.go (the node's own certificates), trust.go (whose certificates are accepted), lists.go (revocation
// lists), state.go (expiry and problems), nodes.go (connections between nodes).
package certs
