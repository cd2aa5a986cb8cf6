// Package registry decodes and encodes keys and values as Confluent's serializers write them, with the schemas of a registry that has Confluent's API.
//
// Why it exists: Avro and Protobuf records cannot be read without their schemas. The libraries for them are large, and only chronikctl
// and chronik-top link this package.
//
// Invariants:
//  1. A result is the whole record. Bytes that the schema does not explain are an error, as is a record that two messages could explain.
//  2. An *Undecodable error concerns one record or schema. Any other error concerns the registry, and has an exit code.
//  3. Responses, references, the cache and the memory for one record are bounded by limits.go.
//  4. No error contains the password.
//
// Concurrency: a Decoder with its Encoders belongs to one goroutine.
//
// Files: decoder.go (the wire format and the cache), encoder.go, client.go (requests),
// avro.go, avro_encode.go, avro_logical.go and avro_json.go, protobuf.go (records),
// protobuf_schema.go (compiling), protobuf_check.go (unknown fields and size), limits.go.
package registry
