// Package teststore gives the nodes of a test a store.
//
// Nodes are processes, so they get their store as variables for testcluster.Options.Env. Dir is a directory. Serve puts any
// objstore.Store behind an S3 server in the test's own process, where an objstore.Faulty can inject faults and count calls.
//
// Concurrency: a Server may be used from any goroutine.
//
// Files: env.go (the variables), server.go (the S3 server), list.go (its listings).
package teststore
