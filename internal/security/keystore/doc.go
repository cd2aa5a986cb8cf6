// Package keystore reads the trust stores and key stores of Kafka clients: JKS, PKCS #12 and PEM, recognized by their content.
//
// Invariants:
//  1. A store is used whole or refused. No certificate is trusted that Java would not trust.
//  2. No error contains a password or a key.
//
// Concurrency: the package has no state.
//
// Files: keystore.go (recognizes a store), jks.go, pkcs12.go, pem.go.
package keystore
