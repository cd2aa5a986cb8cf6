// Package kafkaenv translates the variables, properties files and volumes of Kafka's container images into Chronik's settings, so
// that a container of Kafka can be replaced by changing its image.
//
// Invariants:
//  1. A setting that was given by a flag, a CHRONIK_ variable or the file is never replaced.
//  2. Every KAFKA_ variable with a value is translated, named in a note, or refused. Notes and refusals contain no secrets.
//  3. No port is reachable from more addresses, or with less protection, than the variables ask for. A security setting that cannot be
//     honoured is refused.
//  4. Nodes with the same quorum voters get the same peers.
//  5. Without a variable for the data directory, existing data of Chronik is never passed over for an empty directory.
//
// Concurrency: the package has no state, and only reads files.
//
// Files: translate.go (the steps, and what they share), variables.go (names, and variables that are no settings), settings.go (identity,
// data directory, replication and all plain settings), listeners.go (listeners for clients), cluster.go (voters, roles, ZooKeeper, and the ports
// between nodes), security.go (TLS, SASL and refusals), files.go (what Kafka has left in the file system), properties.go (server.properties),
// volumes.go (the choice of the data directory), images.go (Bitnami, Debezium and wurstmeister), topics.go (KAFKA_CREATE_TOPICS).
package kafkaenv
