// Package membership runs hashicorp/raft, which Chronik uses for two things only: to choose the node that should try to lead,
// and to store the members of the cluster with their addresses.
//
// The safety of the metadata log must not depend on Raft being correct: it has known bugs, and its reads and terms guarantee
// less than they seem to. This package therefore isolates Raft, hardens it where possible, and only ever reports a hint: "the
// claim of this process was committed in term T". Safety comes from the metadata log's own ballots and voter records.
//
// Invariants, each pinned by a test:
//  1. Heartbeats go through Raft's main loop: the transport ignores SetHeartbeatHandler.
//  2. Nothing is pipelined: one request in flight per connection.
//  3. Term and candidate of a vote are written in one transaction, and so are the first term and the first configuration.
//  4. A failed write, or one that takes 10 s on the leader or 5 minutes elsewhere, ends the process. No write is retried on a store in an unknown state.
//  5. Leadership is learned from LeaderCh as a hint. Only a committed claim with this process's boot nonce is reported, with
//     the term of its log entry. VerifyLeader, NotifyCh and CurrentTerm are not used.
//  6. A connection starts with the cluster id and the id of the target server. A mismatch is refused before Raft sees it.
//  7. Removing a server does not stop its process.
//  8. Votes are requested on a connection to the running process: dead pooled connections are skipped.
//  9. A candidate has no leader: one that it learned of during its own campaign is cleared before the next vote request.
//  10. A banned member (Ban) neither votes nor leads here: no connection to it is opened or kept.
//  11. A member that returns receives the entries that it lacks with the next dial, without Raft's backoff.
//  12. A commit index that a member has accepted is repeated once a second. No entry and no new commit index waits for that.
//
// Concurrency: all methods of Membership are safe for concurrent use. OnClaim runs on Raft's FSM goroutine and must return quickly.
//
// Files: membership.go (open, claim, close), lead.go (immediate elections, leadership transfer), align.go and follow.go (members that join and leave),
// fsm.go (members and claim), store.go (bbolt), found.go (its first entry), check.go (its damage), reserve_*.go (its space on a full disk),
// entry.go (its encoding), transport.go (the wrapper), redial.go (replication to a member that is down),
// probes.go (repeated commit indexes), stream.go (connections and their
// handshake), bans.go (banned members), recover.go (a stopped member continues alone), logger.go (Raft's log lines).
package membership
