// Package config holds the server's settings: their names, defaults, sources and validation, and the tables of the
// settings of Kafka.
//
// A wrong setting must stop the server before it opens a file or a port, with a message that names the line and suggests the
// nearest known key. Every other package receives a Config that is already validated.
//
// Invariants:
//  1. All keys have the same precedence: flag > environment > file > default. Source returns the origin of a value.
//  2. An unknown key is an error, never ignored. So are different values for a key that has two names. A setting of Kafka's that has
//     no effect causes a warning, or an error if it is unsafe to ignore.
//  3. A non-loopback listener needs TLS and authentication, or its name in `insecure`.
//  4. A Config is immutable after Load, and contains no secrets.
//
// Concurrency: Load is a pure function of its Options, the file and the environment. A Config may be shared by all goroutines.
//
// Files: config.go (types), keys.go (the table of keys), file.go (TOML with line numbers), load.go (precedence), fallback.go (settings below all others), peers.go, store.go (the object store), environment.go (host name, variables of Kubernetes), validate.go
// (contradictions, addresses, security), nearest.go (spelling), size.go and units.go (units), kafka_*.go (the tables of Kafka's
// broker, topic and group settings, those that are not supported, and warnings about values without effect), kafka_deletion.go (the settings that every copy of a topic gets),
// group.go (the effective settings
// of a group, and their limits), offset_reset.go (where share groups start), principal_rules.go (names of clients with certificates).
package config
