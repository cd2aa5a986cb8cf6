// Package clientconfig translates the properties file of a Kafka client, as --command-config names it or a mirror has it, into the
// settings of -X.
//
// Invariants:
//  1. A security setting is honoured or refused, never dropped. Settings of a layer that the protocol does not use have no effect, as in Kafka.
//  2. Other settings are ignored, because such files are shared with producers and consumers.
//  3. No error contains a value of the file. A damaged line can turn a secret into a key, so errors name only keys that look like settings.
//
// Concurrency: the package has no state.
//
// Files: file.go (the syntax), settings.go (the meaning of the keys), jaas.go (sasl.jaas.config), address.go (HOST:PORT).
package clientconfig
