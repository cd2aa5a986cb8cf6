// Package source reads the source of a mirror: a Kafka cluster from version 3.0 on, or another Chronik cluster. It is the only package
// that talks to one. It sends raw requests to single brokers, so that every retry and every connection is visible here.
//
// Invariants:
//  1. Nothing is written to a source. No request creates a topic, and FindCoordinator, which would create __consumer_offsets, is not sent.
//  2. No answer is returned from a new connection before its address has named the pinned cluster id (X7).
//  3. A listing that failed in part is an error, never a shorter list.
//  4. Every error is an *Error, or that of a cancelled context. Its text is printable and bounded, and contains no secret.
//  5. A login is used only with the addresses in its own file, and with the brokers that these name (X16).
//
// Concurrency: Pool and Client are safe for concurrent use. A Fetcher belongs to one goroutine. The package starts no background work:
// a login file is read again when its client is used.
//
// Files: pool.go (the clients of a node), login.go and login_file.go (X16), client.go and conn.go (connections), errors.go. The requests
// are in topics.go, offsets.go, fetch.go with fetch_session.go, settings.go, acls.go, groups.go, share_groups.go and inventory.go (sizes and users).
package source
