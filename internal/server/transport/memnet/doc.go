// Package memnet is a network in memory for tests. The clock of testing/synctest advances while goroutines wait for it, which is not so
// for sockets.
//
// Its connections implement both net.Conn and transport.Transport. Like sockets, and unlike net.Pipe, they buffer a limited number of
// bytes. They have no resets, half-closes or edge-triggered events: tests of those need sockets.
//
// Each end of a connection allows one reader and one writer at a time.
//
// Files: network.go (listening and dialing), conn.go (connections).
package memnet
