// Package session tracks which brokers are alive. On the node that leads the metadata log it handles their
// heartbeats, and asks the controller to fence them and to put them back into service. On every broker it
// bounds how long the response to a heartbeat confirms the broker's leaderships.
//
// # Invariants
//
//  1. A broker is not fenced for silence while its confirmation holds (R18).
//  2. A pause of this process does not count as silence of the brokers.
//  3. If half of the brokers or more are silent, none is fenced for it: this node hands its leadership over.
//
// # Concurrency
//
// Sessions and Confirmation are safe for concurrent use. The state machine reads no clock and does no I/O; the
// lock of Sessions protects it. Proposals run on their own goroutines.
//
// # Files
//
//	session.go       the pure state machine of the brokers' sessions: when brokers are fenced
//	sessions.go      Sessions, which runs it
//	applied.go       the metadata offset that each broker has applied
//	confirmation.go  how long a broker can be sure that it still leads
package session
