// Package statelogtest holds logs in memory for the tests and simulations of coordinators.
//
// Files: log.go (for a statelog.Host; safe for concurrent use), sink.go (for a machine alone; no goroutines and no clock).
package statelogtest
