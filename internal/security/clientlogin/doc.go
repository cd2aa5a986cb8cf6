// Package clientlogin turns the settings of a Kafka client into its TLS configuration and SASL mechanisms. The tools connect with them to
// a cluster, and a node to the source of a mirror. The settings have the names of -X; clientconfig reads them from a properties file.
//
// Invariants:
//  1. No error contains a password, a key or a token.
//  2. PLAIN is not offered without TLS, unless the settings ask for it.
//
// Concurrency: the results are safe for concurrent use.
//
// Files: protocol.go (which layers are used), tls.go, tls_errors.go, sasl.go, tokens.go (OAUTHBEARER), aws.go (AWS_MSK_IAM).
package clientlogin
