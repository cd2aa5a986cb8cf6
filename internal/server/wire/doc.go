// Package wire validates and reads the bodies of Kafka requests. It does no I/O.
//
// Invariants:
//
//  1. WalkRequest allocates nothing, and takes time in proportion to the size of the body.
//  2. A body that WalkRequest accepts can be decoded, in bounded time and memory. No other body may be given to DecodeRequest.
//
// Concurrency: compiled schemas do not change and may be shared. A BodyReader belongs to one goroutine.
//
// Files: schema.go (compiles the fields of a request for one version), schema_gen.go (the fields, written by schemagen), walk.go
// (validation and its limits), decode.go (decoding with kmsg), body_reader.go (reading in place), tags.go (tagged fields and varints).
package wire
