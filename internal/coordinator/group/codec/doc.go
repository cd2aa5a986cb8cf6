// Package codec reads and writes the parts that the records of consumer groups and share groups have in common: keys, and the strings,
// arrays and tagged fields of Kafka's flexible encoding. Unlike generated decoders, it does work in proportion to its input, whatever
// lengths the input claims, and it copies what it returns.
//
// The package has no state.
//
// Files: append.go (encoding), reader.go (decoding).
package codec
