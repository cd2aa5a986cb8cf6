// Package metaclient is the metadata client of chronikctl, chronik-bench and chronik-top. It reads the state of a cluster through the Kafka
// protocol.
//
// Why it exists: three tools that find, connect to and read a cluster in different ways would disagree when something is wrong. This
// package is the only implementation of finding the cluster (flags, profile, environment, a node's config file), connecting to it, and
// explaining errors. Two packages build on it: logreader reads the metadata log, and replicacheck compares replicas.
// It builds on clientconfig and clientlogin in internal/security, which read the files of Kafka clients and set up TLS and SASL.
//
// Invariants:
//  1. All requests use the Kafka protocol on the Kafka port. On other Kafka-compatible clusters, functions that need a missing API return
//     an error (ErrNoMetadataLog), and the others work.
//  2. The client software name starts with "chronik", because brokers advertise their private APIs to such clients only.
//  3. No connection is opened before Reach or the first request. If no broker can be reached, the error contains every address and its
//     cause.
//  4. Secrets come from settings, profiles or files and are never printed.
//
// Concurrency: a Client is safe for concurrent use.
//
// Files: target.go and profiles.go (find the cluster), command_config.go (--command-config),
// settings.go (-X), tokens.go (OAUTHBEARER, IAM), client.go, ask.go and tls.go (connections), contact.go (detects
// silent clusters), retry.go (temporary errors), explain.go (errors), status*.go (read the facts for internal/tools/health), extents.go and
// metadatalog.go (start and end of logs), offset.go (offsets and times in arguments). Each other file has the requests about its subject.
// Groups: groups.go, group_types.go (listing), group_describe.go, lag.go (in records), lag_age.go (in time), lag_fetch.go (the same
// from brokers without RecordTimes), share_offsets.go, share_starts.go; share_reader.go, share_member.go and
// share_batch.go read as a member of a share group.
// other_cluster.go finds the source of a mirror. store.go reads the state of the object store.
// permissions.go finds out whether the user may run a suggested command.
// visibility.go finds out what lists leave out. toml.go reads the files of profiles and nodes, marked_password.go password files with a byte order mark.
package metaclient
