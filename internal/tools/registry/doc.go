// Package registry decodes and encodes keys and values as Confluent's serializers write them, with the schemas of a registry that has Confluent's API.
//
// Why it exists: Avro and Protobuf records cannot be read without their schemas. The libraries for them are large, and only chronikctl
// and chronik-top link this package.
//
// Invariants:
//  1. A result is the whole record. Bytes that the schema does not explain are an error, as is a record that two messages
//     would print differently, unless the caller has chosen one.
//  2. An *Undecodable error concerns one record or schema. Any other error concerns the registry, and has an exit code.
//  3. Responses, references, the cache and the memory for one record are bounded by limits.go.
//  4. No error contains the password.
//  5. Encoding what was decoded gives the same value. A value that is invalid for its type, or that has two readings, is an error.
//
// Concurrency: a Decoder with its Encoders belongs to one goroutine.
//
// Files: decoder.go (the wire format and the cache), encoder.go, client.go (requests),
// avro.go, avro_logical.go and avro_json.go (decoding), avro_encode.go, avro_union.go and avro_logical_encode.go (encoding),
// avro_types.go (names and defaults), json_input.go, protobuf.go (records), protobuf_any.go (unknown types in an Any),
// protobuf_schema.go (compiling), protobuf_check.go (unknown fields and size), limits.go.
package registry
