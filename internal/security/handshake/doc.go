// Package handshake bounds the concurrent inbound handshakes on the ports for nodes. Anyone can
// open a connection, so at the limit an unfinished handshake is closed in favor of the new one.
//
// Invariants:
//
//  1. No more handshakes than the limit are in progress.
//  2. A connection is never closed after its handshake was reported as done.
//
// One goroutine per port calls Limiter.Begin. limiter.go selects the connection to close, and
// socket_linux.go detects silent ones.
package handshake
