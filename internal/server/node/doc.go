// Package node is the composition root: it builds a server from the other packages, starts them in order, and stops them in reverse order.
//
// Durability depends on this order: identity before files, recovery before the network, the broker's new incarnation before its
// leadership, and everything before the first client. One function defines the order and reads from top to bottom.
//
// Invariants:
//  1. The lock of the data directory is taken, and its identity is verified, before anything else is read or written there.
//  2. The boot counter is durable before any message that carries it is sent.
//  3. The Kafka port answers only when every recovered partition can be led.
//  4. A disk failure or a violated invariant ends the process immediately, with an error and without further writes. An embedded
//     node reports it through Options.Exit instead.
//
// Concurrency: one goroutine calls Start and Stop. All other concurrency is inside the packages.
//
// Files: node.go (start and stop order), build.go, mirrors.go, store*.go and share_*.go (creating the components), cluster.go (joining and leaving a cluster), register.go (what this
// node registers as), identity.go (whose directory it is), clock.go (reading clocks), listen.go (ports), addresses.go (what it advertises and dials),
// settings.go (settings that change while it runs, and those without effect), damage.go (advice), health_socket.go (the probe without http), findings.go (the verdict in the metrics),
// embedded.go (a node in another program's process).
package node
