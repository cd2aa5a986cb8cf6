// Package session tracks which brokers are alive. On the node that leads the metadata log it handles their
// heartbeats, and asks the controller to fence them and to put them back into service. On every broker it
// bounds how long the response to a heartbeat confirms the broker's leaderships.
//
// # Invariants
//
//  1. A broker is not fenced for silence or a stall while its confirmation holds (R18).
//  2. A pause of this process does not count as silence of the brokers.
//  3. If two brokers, or half of them, are silent, only those that are silent to a majority of the voters are
//     fenced. If there are none, this node hands its leadership over (H9).
//  4. A broker is fenced for a stall only while a majority of the voters makes progress (H8).
//
// # Concurrency
//
// Sessions, Confirmation and Standing are safe for concurrent use. The state machine reads no clock and does no I/O; the
// lock of Sessions protects it. Proposals run on their own goroutines.
//
// # Files
//
//	session.go       the pure state machine of the brokers' sessions: when brokers are fenced
//	progress.go      its rules for stalled brokers, whose disk hangs or whose metadata does not advance
//	probation.go     its rules for their return
//	outage.go        its rules for the silence of several brokers
//	verdict.go       what the controller reports about a stalled broker, and what the broker makes of it
//	sessions.go      Sessions, which runs it
//	liveness.go      what the controller asks before a leader may yield
//	applied.go       the metadata offset that each broker has applied
//	confirmation.go  how long a broker can be sure that it still leads
//
// The tests sim_test.go and sim_world_test.go simulate clusters with hung disks, firewalls and pauses. To replay
// a seed: CHRONIK_SEED=n go test ./internal/cluster/session -run TestSeeds.
package session
